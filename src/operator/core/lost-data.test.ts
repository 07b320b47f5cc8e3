import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type MemberOptions, startMs } from '../../../test/support/operator/operator-fixtures.ts';
import { Passes } from '../../../test/support/operator/reconcile-rows.ts';
import { readEtcdBackup } from '../api/backup/etcd-backup.ts';
import { conditionIn } from '../api/conditions.ts';
import type { DeletedClaim } from './observed/placement.ts';
import type { ReconcileResult } from './pass.ts';

const destination = { pvc: { claimName: 'backups' } };
const nightly = readEtcdBackup({
  metadata: { name: 'nightly' },
  spec: { clusterRef: 'main', destination },
  status: { phase: 'Completed', clusterID: 'c1', savedTime: '2026-10-01', location: 'pvc://b/n' },
});

const waiting = (reason: string) =>
  ({ isReady: false, container: { state: 'waiting', reason } }) as const;
const lost: MemberOptions = { volume: false, report: false, pod: waiting('Unschedulable') };
const alone = { restartCount: 3, lastOutput: '{"exit-reason":"NoPeer"}' };
const emptied: MemberOptions = {
  report: false,
  pod: { ...waiting('CrashLoopBackOff'), ...alone },
};
const differing: MemberOptions = { report: { leader: 0n, store: 'alone', alarms: ['CORRUPT'] } };
const learnerAt = (raftIndex: number): MemberOptions => ({
  report: { leader: 0n, isLearner: true, raftIndex },
});
const restarted = (agoMs: number): MemberOptions => ({
  report: false,
  pod: {
    ...alone,
    isReady: false,
    container: { state: 'running', startedMs: startMs - agoMs },
  },
});

/** A healthy cluster with a backup, whose members are then as given. */
function struck(...members: readonly MemberOptions[]) {
  const named = (all: readonly MemberOptions[]) =>
    Object.fromEntries(all.map((one, at) => [`main-${at}`, one]));
  const passes = new Passes({ size: members.length }, named(members.map(() => ({}))));
  passes.more = { backups: { backups: [nightly], schedules: [] } };
  passes.after(0);
  return { passes, result: passes.after(1, named(members)) };
}

function stallOf({ status }: ReconcileResult): string | undefined {
  const stalled = conditionIn(status, 'Stalled');
  return stalled?.status === 'True' ? stalled.reason : undefined;
}

const commandsOf = ({ status }: ReconcileResult) => status.remedies?.map(({ command }) => command);

for (const [what, ...members] of [
  ['three lost volumes', lost, lost, lost],
  ['the lost volume of the only member', lost],
  ['the emptied volume of the only member', emptied],
  ['lost and emptied volumes, also between two crashes', lost, emptied, restarted(0)],
  ['a lost volume beside a store that differs', differing, lost],
  ['lost volumes beside a learner with an empty log', lost, lost, learnerAt(0)],
] as const) {
  test(`a restore is the only advice, at once and after the deadline, for ${what}`, () => {
    const { passes, result } = struck(...members);
    const restore = ['kubectl etcd restore -n db main --backup nightly'];
    assert.deepEqual([stallOf(result), commandsOf(result)], ['NeedsRestore', restore]);
    const late = passes.after(601, members.length > 1 ? { 'main-2': lost } : {});
    assert.deepEqual([stallOf(late), commandsOf(late)], ['NeedsRestore', restore]);
    assert.ok(late.actions.every((one) => !('reason' in one) || one.reason !== 'QuorumLost'));
  });
}

for (const [what, last] of [
  ['is only silent', { pod: false }],
  ['is a learner with a log', learnerAt(7)],
  ['has run for a while since it found no data', restarted(60_000)],
  [
    'still runs on its deleted claim',
    { volume: { state: 'deleting' }, report: false, pod: { isReady: false } },
  ],
] as const) {
  test(`no restore is advised while a member ${what}`, () => {
    assert.equal(stallOf(struck(lost, lost, last).result), undefined);
  });
}

for (const [sentence, isLearner, expected] of [
  ['the unbound claim of a learner does not hold back the advice to restore', true, 'NeedsRestore'],
  ['the unbound claim of a voter does', false, undefined],
] as const) {
  test(sentence, () => {
    const joining = { listed: { isLearner } };
    const passes = new Passes({ size: 2 }, { 'main-0': {}, 'main-1': joining });
    passes.after(0);
    const unbound = { volume: { state: 'pending' }, workload: false, pod: false } as const;
    assert.equal(stallOf(passes.after(1, { 'main-0': lost, 'main-1': unbound })), expected);
  });
}

for (const [sentence, replaces, expected] of [
  ['the unbound claim of a withdrawn restore does not hold it back', 'c1', 'NeedsRestore'],
  ['the unbound claim of an earlier restore does', 'c0', undefined],
] as const) {
  test(sentence, () => {
    const unbound = {
      volume: { state: 'pending', replaces },
      workload: false,
      pod: false,
    } as const;
    assert.equal(stallOf(struck(unbound).result), expected);
  });
}

test('the advice names no EtcdBackup that does not exist', () => {
  const { passes } = struck(lost);
  passes.more = { backups: { backups: [], schedules: [] } };
  const deleted = passes.after(1);
  const never = new Passes({ size: 1 }, { 'main-0': lost }).after(0);
  for (const result of [deleted, never])
    assert.deepEqual(commandsOf(result), ['kubectl edit etcdcluster -n db main']);
  assert.match(deleted.status.remedies?.[0]?.action ?? '', /pvc:..b.n.*replaces: "c1"/);
  assert.match(never.status.remedies?.[0]?.action ?? '', /knows of no backup/);
});

test('a requested restore ends the stall', () => {
  const { passes } = struck(lost);
  passes.spec = { size: 1, restore: { destination, name: 'b', replaces: 'c1' } };
  assert.equal(stallOf(passes.after(1)), undefined);
});

test('retained volumes come before any backup, and a recreated claim is waited for', () => {
  const { passes } = struck(lost);
  const claimName = 'data-main-0-0';
  const after = (left: DeletedClaim) => {
    passes.more = { ...passes.more, deletedClaims: [left] };
    return passes.after(1);
  };
  const retained = after({ kind: 'retained', claimName, volumeName: 'pv-1' });
  assert.match(
    commandsOf(retained)?.join('\n') ?? '',
    /^kubectl patch pv pv-1 .*\nkubectl etcd restore/,
  );
  assert.equal(stallOf(after({ kind: 'recreated', claimName })), undefined);
});
