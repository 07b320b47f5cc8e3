import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../test/support/manual-clock.ts';
import { clientOf } from '../telemetry/calls/client.ts';
import { FairGate } from './fair-gate.ts';
import { Job } from './job.ts';
import { unmetered } from './meter.ts';

function setUp() {
  const clock = new ManualClock();
  const gate = new FairGate('logins', { insideMax: 1, waitingMax: 3 }, { clock, meter: unmetered });
  const story: string[] = [];
  const ask = (user: string, label: string): Job => {
    const job = new Job(clientOf(user), () => label);
    Promise.resolve(gate.enter(job, 1)).then(
      async (release) => {
        await turns(1);
        story.push(label);
        clock.advance(50);
        release();
      },
      ({ name }: Error) => story.push(`${label} ${name}`),
    );
    return job;
  };
  return { ask, story };
}

test('a full queue refuses the newest request of the greediest, and serves the other first', async () => {
  const { ask, story } = setUp();
  for (const label of ['a1', 'a2', 'a3', 'a4', 'a5']) ask('ann', label);
  ask('bob', 'b1');
  await turns();
  const refused = ['a5 RequestTooManyRequests', 'a4 RequestTooManyRequests'];
  assert.deepEqual(story, [...refused, 'a1', 'b1', 'a2', 'a3']);
});

test('an abandoned request leaves the queue at once, and frees its place', async () => {
  const { ask, story } = setUp();
  const jobs = ['1', '2', '3', '4'].map((label) => ask('ann', label));
  jobs[2]?.cancel();
  ask('ann', '5');
  await turns();
  assert.deepEqual(story, ['3 Canceled', '1', '2', '4', '5']);
});

test('where work may wait for readers inside, each host can have one piece there', async () => {
  const bounds = { insideMax: 1, waitingMax: 10, admitsFirstOfHost: true };
  const gate = new FairGate('writes', bounds, { clock: new ManualClock(), meter: unmetered });
  const enter = (host: string) => gate.enter(new Job(clientOf('', `${host}:1`), () => 'work'), 1);
  const entries = ['slow', 'slow', 'other', 'other'].map(enter);
  const waits = entries.map((entry) => entry instanceof Promise);
  assert.deepEqual(waits, [false, true, false, true]);
  (await entries[2])?.();
  await entries[3];
});
