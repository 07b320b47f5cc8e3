import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { KubernetesObject } from '@kubernetes/client-node';
import { ManualClock } from '../../../test/support/manual-clock.ts';
import { clusterOf } from '../../../test/support/operator/operator-fixtures.ts';
import { silentLog } from '../../base/log.ts';
import { EventRecorder } from './event-recorder.ts';

type EventObject = KubernetesObject & { note?: string; regarding?: { uid?: string } };

class Bench {
  readonly created: EventObject[] = [];
  readonly counts: number[] = [];
  readonly clock = new ManualClock();
  isDown = false;
  readonly recorder = new EventRecorder(
    {
      create: async (_resource, event) => {
        if (this.isDown) throw new Error('down');
        this.created.push(event);
        return event;
      },
      mergePatch: async (_resource, _name, patch) => {
        this.counts.push((patch as { series: { count: number } }).series.count);
        return {};
      },
    },
    'operator-1',
    this.clock,
    silentLog,
  );
  readonly #cluster = clusterOf({});

  warn(message: string): Promise<void> {
    return this.recorder.record(this.#cluster, {
      type: 'Warning',
      reason: 'ActionFailed',
      message,
    });
  }
}

test('an event is about the cluster and has a name of its own', async () => {
  const bench = new Bench();
  await bench.warn('a');
  await bench.warn('b');
  assert.deepEqual(
    bench.created.map(({ note, regarding }) => `${note} ${regarding?.uid}`),
    ['a uid-main', 'b uid-main'],
  );
  assert.equal(new Set(bench.created.map(({ metadata }) => metadata?.name)).size, 2);
  // The API server refuses an event without it.
  assert.partialDeepStrictEqual(bench.created[0], { reportingInstance: 'operator-1' });
});

test('a repeated event becomes a count that is written periodically', async () => {
  const bench = new Bench();
  for (let i = 0; i < 30; i += 1) {
    await bench.warn('again');
    bench.clock.advance(1_000);
  }
  assert.equal(bench.created.length, 1);
  assert.deepEqual(bench.counts, [2, 12, 22]);
});

test('a repeat after a long pause is a new event', async () => {
  const bench = new Bench();
  await bench.warn('again');
  bench.clock.advance(600_000);
  await bench.warn('again');
  assert.equal(bench.created.length, 2);
});

test('a failed event write does not throw and is retried', async () => {
  const bench = new Bench();
  bench.isDown = true;
  await bench.warn('a');
  bench.isDown = false;
  await bench.warn('a');
  assert.equal(bench.created.length, 1);
});

test('a long message is cut to what the API server takes', async () => {
  const bench = new Bench();
  await bench.warn('x'.repeat(5_000));
  assert.equal(bench.created[0]?.note?.length, 1_024);
});

test('the API server counts the bytes of a message, not its characters', async () => {
  for (const message of ['ä'.repeat(600), 'путь к '.repeat(100), `x${'🙂'.repeat(300)}`]) {
    const bench = new Bench();
    await bench.warn(message);
    const note = bench.created[0]?.note ?? '';
    assert.ok(Buffer.byteLength(note) <= 1_024 && Buffer.byteLength(note) > 1_000, note);
    assert.ok(message.startsWith(note.replace(/ ?\.\.\.$/, '')));
  }
});
