import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { turns } from '../../../../test/support/manual-clock.ts';
import { type Sharing, unshared } from '../../scheduling/sharing.ts';
import { clientOf } from '../../telemetry/calls/client.ts';
import { JsonReader } from './json-reader.ts';

const MIB = 2 ** 20;
const opening = (bytes: number): string => `{"value":"${'v'.repeat(bytes)}`;

function read(sharing: Sharing, port = 1) {
  const body = new Readable({ read: () => {} });
  const seen: (number | string)[] = [];
  new JsonReader({
    body,
    sharing,
    bytesMax: 100 * MIB,
    client: () => clientOf('', `host:${port}`),
    onValue: (text) => seen.push(text.length) > 0,
    onEnd: () => seen.push('end'),
    onError: (error) => seen.push((error as Error).message),
  });
  return { body, seen };
}

test('long chunks wait for their turn, and the end waits for them', async () => {
  const due: (() => void)[] = [];
  let nowMs = 0;
  const clock = { monotonicMs: () => (nowMs += 10), every: () => () => {} };
  const sharing = unshared({ clock, atEndOfTurn: (run) => void due.push(run) });
  const { body, seen } = read(sharing);
  await turns();
  for (const chunk of [opening(100_000), '"}{}', null]) body.push(chunk);
  await turns();
  assert.deepEqual([seen, sharing.memory.heldBytes], [[], 100_010]);
  due.shift()?.();
  await turns();
  assert.deepEqual([seen, sharing.memory.heldBytes], [[100_012, 2, 'end'], 0]);
});

test('unfinished requests are refused beyond their share, and leave with their clients', async () => {
  const sharing = unshared({ capacityBytes: 33 * MIB });
  const readers = Array.from({ length: 30 }, (_, port) => read(sharing, port));
  for (const { body } of readers) body.push(opening(MIB));
  await turns();
  const refused = readers.flatMap(({ seen }) => seen);
  assert.deepEqual(refused, Array(6).fill('etcdserver: too many requests'));
  for (const { body } of readers) body.destroy();
  await turns();
  assert.equal(sharing.memory.heldBytes, 0);
});
