import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { ManualClock } from '../../../test/support/manual-clock.ts';
import { emptyBytes } from '../../base/bytes.ts';
import { systemTurns } from '../../base/end-of-turn.ts';
import { EtcdError } from '../../proto/errors.ts';
import type { ConfChange } from '../../proto/generated/raftpb.ts';
import { unshared } from '../scheduling/sharing.ts';
import type { AppliedEntry, Applier } from '../state/apply/applier.ts';
import type { Change } from '../state/mvcc/store.ts';
import type { OpenState } from '../state/open-state.ts';
import { untimed } from '../telemetry/timing/timing.ts';
import { ApplyPipeline } from './apply-pipeline.ts';
import { callAsPromise } from './caller.ts';
import type { Answer } from './consensus.ts';
import { Proposals } from './proposals.ts';

const change = (main: number): Change =>
  ({ type: 0, main, sub: 0, key: emptyBytes, keyValue: emptyBytes, isCreate: true }) as Change;

function applied(entry: Partial<AppliedEntry>): AppliedEntry {
  return {
    index: 1,
    term: 1,
    requestId: 0n,
    outcome: { kind: 'none' },
    changes: [],
    leaderNoop: false,
    alarmsChanged: false,
    membersChanged: false,
    clusterVersionChanged: false,
    ...entry,
  } as AppliedEntry;
}

function setUp(results: readonly AppliedEntry[] | Error, alarmRaised = Promise.resolve()) {
  const clock = new ManualClock();
  const done: string[] = [];
  const proposals = new Proposals({
    memberId: 1n,
    clock,
    timeoutMs: 7_000,
    pendingMax: 10,
    pendingBytesMax: 10,
  });
  const applier = {
    appliedIndex: 9,
    applyBatch: () => {
      if (results instanceof Error) throw results;
      return results;
    },
  } as unknown as Applier;
  const pipeline = new ApplyPipeline({
    owner: {
      revisionBumped: () => {},
      confChangeApplied: ({ nodeId }) => void done.push(`conf change ${nodeId}`),
      leaderEntryApplied: (term) => void done.push(`leader entry ${term}`),
      compactionStarted: ({ revision }) => void done.push(`compaction ${revision}`),
      raiseAlarm: () => {
        done.push('alarm');
        return alarmRaised;
      },
    },
    state: { loading: undefined, current: { applier, store: { currentRevision: 4 } } as OpenState },
    proposals,
    hub: {
      followRights: () => {},
      restored: () => {},
      prepare: () => {},
      publishPrepared: () => {},
      publish: (changes) => void done.push(`publish ${changes.map(({ main }) => main).join()}`),
    },
    policy: { applied: () => {}, bumped: () => {} },
    clock,
    timing: untimed,
    turns: systemTurns,
    scheduler: unshared().scheduler,
    sliceKeysMax: 10,
  });
  /** Registers a caller that records its outcome at once, so that `done` shows the true order. */
  const addCaller = (id: bigint): void =>
    void proposals.wait(id, {
      answered: () => void done.push(`answered ${id}`),
      failed: () => void done.push(`failed ${id}`),
      waitsFor: () => {},
    });
  return { pipeline, proposals, done, addCaller };
}

test('callers get their entry’s outcome, and entries without a caller are ignored', async () => {
  const { pipeline, proposals } = setUp([
    applied({ requestId: 1n, outcome: { kind: 'answer', body: emptyBytes, revision: 5 } }),
    applied({ requestId: 2n, outcome: { kind: 'error', error: new EtcdError('NoSpace') } }),
    applied({ requestId: 3n, outcome: { kind: 'answer', body: emptyBytes, revision: 6 } }),
  ]);
  const wait = (id: bigint): Promise<Answer> =>
    callAsPromise(undefined, (caller) => void proposals.wait(id, caller));
  const answered = wait(1n);
  const refused = wait(2n);
  assert.equal(pipeline.apply([]), 9);
  assert.equal((await answered).revision, 5);
  await assert.rejects(refused, { name: 'NoSpace' });
});

test('changes of a batch are published once, in order, after its callers were answered', () => {
  const outcome = { kind: 'answer', body: emptyBytes, revision: 4 } as const;
  const { pipeline, done, addCaller } = setUp([
    applied({ leaderNoop: true, term: 4 }),
    applied({ requestId: 1n, outcome, changes: [change(2)] }),
    applied({ requestId: 2n, outcome, changes: [change(3), change(4)] }),
  ]);
  addCaller(1n);
  addCaller(2n);
  assert.equal(pipeline.apply([]), 9);
  assert.deepEqual(done, ['leader entry 4', 'answered 1', 'answered 2', 'publish 2,3,4']);
});

test('a batch without changes publishes nothing', () => {
  const { pipeline, done } = setUp([applied({})]);
  assert.equal(pipeline.apply([]), 9);
  assert.deepEqual(done, []);
});

test('membership changes, compactions and alarms reach the pipeline’s owner', () => {
  const confChange = { change: { nodeId: 7n } as ConfChange, members: [] };
  const compaction = { revision: 3, done: Promise.resolve() };
  const alarmToRaise = {} as NonNullable<AppliedEntry['alarmToRaise']>;
  const { pipeline, done } = setUp([
    applied({ confChange }),
    applied({ compaction }),
    applied({ alarmToRaise }),
  ]);
  assert.equal(pipeline.apply([]), 9);
  assert.deepEqual(done.slice(0, 3), ['conf change 7', 'compaction 3', 'alarm']);
});

test('a no-space error is returned only after the alarm is raised', async () => {
  const alarmToRaise = {} as NonNullable<AppliedEntry['alarmToRaise']>;
  const error = new EtcdError('NoSpace');
  const alarm = Promise.withResolvers<void>();
  const { pipeline, done, addCaller } = setUp(
    [applied({ requestId: 1n, alarmToRaise, outcome: { kind: 'error', error } })],
    alarm.promise,
  );
  addCaller(1n);
  assert.equal(pipeline.apply([]), 9);
  await setImmediate();
  assert.deepEqual(done, ['alarm']);
  alarm.resolve();
  await setImmediate();
  assert.deepEqual(done, ['alarm', 'failed 1']);
});

test('an exception in the applier propagates, and no caller is answered', () => {
  const { pipeline, proposals, done, addCaller } = setUp(new Error('the state is wrong'));
  addCaller(1n);
  assert.throws(() => pipeline.apply([]), /the state is wrong/);
  assert.deepEqual(done, []);
  assert.ok(proposals.isAwaited(1n));
});
