import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../test/support/manual-clock.ts';
import { limits } from '../config/limits.ts';
import type { Client } from '../telemetry/calls/client.ts';
import { clientOf } from '../telemetry/calls/client.ts';
import type { Job } from './job.ts';
import { internalClient, unrefusableJob } from './job.ts';
import { unmetered } from './meter.ts';
import { Scheduler } from './scheduler.ts';

function setUp() {
  const clock = new ManualClock();
  const due: (() => void)[] = [];
  const long: string[] = [];
  const meter = { ...unmetered, ranLong: (job: Job) => void long.push(job.describe()) };
  const scheduler = new Scheduler({ clock, meter, atEndOfTurn: (work) => void due.push(work) });
  const usedMs: Record<string, number> = {};
  /** Keeps one slice of `ms` queued for ever, each from the client that `next` returns. */
  const keepBusy = (name: string, ms: number, next: () => Client): void =>
    scheduler.later(unrefusableJob(name, next()), () => {
      clock.advance(ms);
      usedMs[name] = (usedMs[name] ?? 0) + ms;
      keepBusy(name, ms, next);
    });
  const turn = (count = 1): void => {
    for (let i = 0; i < count; i += 1) for (const work of due.splice(0)) work();
  };
  const shareOf = (name: string): number =>
    Math.round((20 * (usedMs[name] ?? 0)) / (clock.monotonicMs() - 1_000)) / 20;
  return { clock, scheduler, long, keepBusy, turn, shareOf };
}

test('clients get equal time whatever their slices and connections, and so do connections', () => {
  const { keepBusy, turn, shareOf } = setUp();
  for (let i = 0; i < 30; i += 1) keepBusy('ann', 7, () => clientOf('ann', `host${i}:1`));
  for (let i = 0; i < 30; i += 1) keepBusy('eager', 3, () => clientOf('', 'other:1'));
  keepBusy('modest', 1, () => clientOf('', 'other:2'));
  turn(2_000);
  assert.deepEqual(['ann', 'eager', 'modest'].map(shareOf), [0.5, 0.25, 0.25]);
});

test('a client that reconnects for each request starves no connection of its host', () => {
  const { keepBusy, turn, shareOf } = setUp();
  let port = 2;
  keepBusy('steady', 3, () => clientOf('', 'host:1'));
  keepBusy('restless', 3, () => clientOf('', `host:${port++}`));
  turn(1_000);
  assert.ok(shareOf('steady') >= 0.15, `${shareOf('steady')}`);
});

test('a newcomer runs within two turns, and time spent alone is no debt', () => {
  const { scheduler, keepBusy, turn } = setUp();
  const ran: string[] = [];
  for (let i = 0; i < 500; i += 1) keepBusy('busy', 3, () => clientOf('busy'));
  turn(1_000);
  for (let i = 0; i < 9; i += 1) keepBusy('late', 3, () => clientOf('late'));
  turn(4);
  for (const client of [clientOf('new'), clientOf('busy', 'host:2')]) {
    scheduler.later(unrefusableJob('', client), () => ran.push(client.user));
    turn(client.user === 'new' ? 2 : 4);
    assert.equal(ran.at(-1), client.user);
  }
});

test('a turn ends when its time is used, and a long slice is reported', () => {
  const { scheduler, clock, keepBusy, turn, long } = setUp();
  for (let i = 0; i < 100; i += 1) keepBusy('short', 1, () => internalClient);
  turn();
  assert.equal(clock.monotonicMs(), 1_000 + limits.sharing.turnMs);
  scheduler.now(unrefusableJob('a slow list'), () => clock.advance(51));
  assert.deepEqual([scheduler.hasTime, long], [false, ['a slow list']]);
  turn();
  assert.equal(scheduler.hasTime, true);
});
