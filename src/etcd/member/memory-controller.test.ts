/** The rules run together here, as they do in a member. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../test/support/manual-clock.ts';
import { silentLog } from '../../base/log.ts';
import { MemoryController } from './memory-controller.ts';
import type { MemoryAction } from './memory-rules.ts';

const MIB = 1024 * 1024;

/** A busy process, with sizes in MiB. No action frees anything. */
function controlled(limit?: number) {
  const clock = new ManualClock();
  const now = { anonymous: 100, mapped: 30, heap: 20, buffers: 10, limit, unmapSteps: 1 };
  const perSecond = { activeMs: 500, allocated: 10 };
  const total = { activeMs: 0, allocated: 0, samples: 0 };
  let [sampledMs, collectsUntilMs, unmapped] = [clock.monotonicMs(), 0, 0];
  const activity = () => {
    const nowMs = clock.monotonicMs();
    total.activeMs += (perSecond.activeMs * (nowMs - sampledMs)) / 1_000;
    total.allocated += (perSecond.allocated * (nowMs - sampledMs)) / 1_000;
    sampledMs = nowMs;
    return { nowMs, activeMs: total.activeMs, limitBytes: now.limit && now.limit * MIB };
  };
  const sample = () => {
    total.samples += 1;
    return {
      ...activity(),
      anonymousBytes: now.anonymous * MIB,
      mappedBytes: now.mapped * MIB,
      heapBytes: now.heap * MIB,
      oldBytes: now.heap * MIB,
      bufferBytes: now.buffers * MIB,
      allocatedBytes: total.allocated * MIB,
      isCollecting: clock.monotonicMs() < collectsUntilMs,
      isUnmapping: unmapped % now.unmapSteps !== 0,
    };
  };
  const [actions, warnings]: [string[], unknown[]] = [[], []];
  const perform = (action: MemoryAction): void => {
    actions.push(action);
    if (action === 'collect-in-background') collectsUntilMs = clock.monotonicMs() + 1_500;
    if (action === 'unmap-store') unmapped += 1;
  };
  const memory = { sample, activity, perform, tuneCollector: () => void actions.push('tune') };
  const log = { ...silentLog, warn: (_: string, fields: unknown) => void warnings.push(fields) };
  const controller = new MemoryController(memory, clock, log);
  const within = (seconds: number): string[] => {
    clock.advance(seconds * 1_000);
    return actions.splice(0);
  };
  const samplesWithin = (seconds: number): number => {
    const before = total.samples;
    within(seconds);
    return total.samples - before;
  };
  return { controller, clock, now, perSecond, warnings, within, samplesWithin };
}

function started(limit?: number) {
  const process = controlled(limit);
  process.controller.memberStarted();
  assert.deepEqual(process.within(0), ['tune', 'hold-young', 'shrink-heap']);
  return process;
}

test('memory is released once after a load, and never during it', () => {
  const { now, perSecond, within } = started();
  assert.deepEqual(within(60), []);
  perSecond.activeMs = 0;
  assert.deepEqual(within(60), ['collect-in-background', 'trim']);
  now.anonymous += 10;
  assert.deepEqual(within(60), []);
  now.anonymous += 20;
  assert.deepEqual(within(60), ['collect-in-background', 'trim']);
});

test('a member that has become idle is not paused, which would cost a leader its term', () => {
  for (const limit of [256, 512, undefined]) {
    const { now, perSecond, within } = started(limit);
    now.anonymous += 100;
    perSecond.activeMs = 0;
    assert.deepEqual(new Set(within(60)), new Set(['collect-in-background', 'trim']));
  }
});

test('a light load causes collections and trims only in a small container or near the limit', () => {
  const all = ['collect-young', 'trim', 'collect-in-background'];
  for (const [limit, anonymous, expected] of [
    [undefined, 900, []],
    [512, 127, []],
    [512, 128, all],
    [511, 110, all],
  ] as const) {
    const { now, perSecond, within } = started(limit);
    perSecond.activeMs = 100;
    within(2);
    Object.assign(now, { anonymous, buffers: 30 });
    assert.deepEqual(new Set(within(60)), new Set(expected));
  }
});

test('a large heap is left to V8, at the start, under load and when idle', () => {
  const { controller, now, perSecond, within } = controlled();
  now.heap = 150;
  controller.memberStarted();
  now.heap += 20;
  assert.deepEqual(within(60), ['tune', 'hold-young']);
  perSecond.activeMs = 0;
  assert.deepEqual(within(60), ['trim']);
});

test('the young generation may grow only while a heavy load lasts', () => {
  const { perSecond, within } = started();
  const at = (mibPerSecond: number, seconds: number): string[] => {
    perSecond.allocated = mibPerSecond;
    return within(seconds);
  };
  assert.deepEqual([...at(10, 60), ...at(200, 2), ...at(10, 60)], []);
  assert.deepEqual(at(200, 60), ['let-young-grow']);
  assert.deepEqual(at(10, 60), ['hold-young']);
});

test('growing buffers are collected young, and watched closely only while they grow', () => {
  const { now, within } = controlled();
  now.buffers += 3;
  assert.deepEqual(within(1), []);
  now.buffers += 3;
  assert.deepEqual(within(0.1), ['collect-young']);
  now.buffers += 5;
  assert.deepEqual(within(0.01), ['collect-young']);
  assert.deepEqual(within(1), [], 'buffers that stay alive are not collected again');
  now.buffers += 5;
  assert.deepEqual(within(0.01), []);
  assert.deepEqual(within(0.1), ['collect-young']);
});

test('buffers that grow along with the heap are left to its own collections', () => {
  const { now, within } = controlled();
  now.buffers += 7;
  now.heap += 4;
  assert.deepEqual(within(1), []);
  now.buffers += 8;
  assert.deepEqual(within(1), ['collect-young']);
});

test('free memory is returned after growth, and not for as long as the size stays', () => {
  const { now, within } = started(256);
  now.anonymous += 10;
  assert.deepEqual(within(60), ['trim', 'trim']);
});

test('growth that stays in use costs two collections, five seconds apart', () => {
  const { now, within } = started(256);
  const once = ['collect-in-background', 'trim'];
  now.heap += 5;
  assert.deepEqual(within(10), []);
  now.heap += 20;
  assert.deepEqual(within(2), ['collect-in-background'], 'the trim waits for its end');
  assert.deepEqual(within(4), ['trim']);
  assert.deepEqual(within(120), once);
  now.buffers += 7;
  assert.deepEqual(within(120), once);
});

test('the store is unmapped after growth, four times a second at most', () => {
  const { now, within } = started();
  now.mapped += 3;
  assert.deepEqual(within(1), []);
  now.mapped += 30;
  assert.deepEqual(within(10), ['unmap-store'], "what stays is the program's own pages");
  now.unmapSteps = 100;
  now.mapped += 30;
  assert.equal(within(1).length, 4);
  now.mapped -= 30;
  assert.equal(within(60).length, 95, 'it goes on to the end of the store');
});

test('growing buffers force one collection, only in a small container that is half full', () => {
  for (const [limit, anonymous, expected] of [
    [256, 200, ['collect', 'trim']],
    [256, 100, []],
    [512, 500, []],
    [undefined, 500, []],
  ] as const) {
    const { now, within } = controlled(limit);
    Object.assign(now, { anonymous, buffers: 60, heap: 60, mapped: 100 });
    assert.deepEqual(within(10), expected);
  }
});

test('a limit that is lowered in place is reported once, and obeyed', () => {
  const { now, warnings, within } = controlled(1_024);
  Object.assign(now, { anonymous: 200, buffers: 60, heap: 60 });
  assert.deepEqual(within(10), []);
  now.limit = 256;
  assert.deepEqual(within(10), ['collect', 'trim']);
  assert.deepEqual(warnings, [
    { 'memory-limit-bytes': 256 * MIB, 'previous-limit-bytes': 1_024 * MIB },
  ]);
});

test('one timer samples rarely while idle, and most often under heavy load or pressure', () => {
  for (const [limit, activeMs, expected] of [
    [undefined, 0, 1],
    [undefined, 100, 10],
    [undefined, 500, 100],
    [256, 0, 10],
    [128, 0, 500],
  ] as const) {
    const { clock, perSecond, within, samplesWithin } = started(limit);
    perSecond.activeMs = activeMs;
    within(10);
    assert.equal(samplesWithin(10), expected);
    assert.equal(clock.timerCount, 1);
  }
});

test('an idle member notices a load and a new limit at the next step of its timer', () => {
  for (let restSeconds = 20; restSeconds < 30; restSeconds += 1) {
    const rested = (limit: number) => {
      const process = started(limit);
      process.perSecond.activeMs = 10;
      process.within(restSeconds);
      return process;
    };
    for (const [limit, stepSeconds] of [
      [4_096, 1],
      [256, 0.1],
    ] as const) {
      const { now, perSecond, within } = rested(limit);
      perSecond.activeMs = 300;
      now.buffers += 20;
      // The first sample of a roomy member finds the load heavy, and its second one acts.
      const actions = within(stepSeconds === 1 ? 1.1 : stepSeconds);
      assert.deepEqual(actions, ['collect-young']);
    }
    const { now, warnings, within } = rested(4_096);
    now.limit = 2_048;
    within(1);
    assert.equal(warnings.length, 1);
  }
});
