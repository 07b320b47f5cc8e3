import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  hashOf,
  inputOf,
  type MemberOptions,
  observedOf,
  startMs,
  streamOf,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { doing, formed, settled } from '../../../../test/support/operator/reconcile-rows.ts';
import {
  backupOf,
  historyOf,
  scheduleWith,
} from '../../../../test/support/operator/stored-backups.ts';
import { formatLogHole, logHoleField } from '../../../base/reports/exit-reason.ts';
import { readEtcdBackup } from '../../api/backup/etcd-backup.ts';
import { readEtcdBackupSchedule } from '../../api/backup/etcd-backup-schedule.ts';
import { acceptLossAnnotation, recoverAnnotation } from '../../api/cluster/recovery.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import type { ObservedBackups } from '../../core/observed/backup.ts';
import type { ReconcileResult } from '../../core/pass.ts';
import { reconcile } from '../../reconcile.ts';

/** Tests for a permanently lost quorum: its status, and the recovery once a user confirms it. */

const lost: MemberOptions = {
  volume: false,
  report: false,
  pod: { isReady: false, container: { state: 'waiting', reason: 'Unschedulable' } },
};
const stopped: MemberOptions = { ...lost, workload: false, pod: false };
const isolated: MemberOptions = { pod: { isReady: false } };
const two = { 'main-0': lost, 'main-1': isolated, 'main-2': lost };

type Given = {
  readonly cluster?: EtcdCluster;
  readonly before?: ReconcileResult;
  readonly annotations?: Readonly<Record<string, string>>;
  readonly laterMs?: number;
  readonly lastIndex?: number;
  readonly isConfirmed?: boolean;
  readonly backups?: ObservedBackups | undefined;
  readonly isListingBackups?: true;
};

/** Runs one pass, starting from the status of `given.before`. */
function pass(members: Readonly<Record<string, MemberOptions>>, given: Given = {}) {
  const { before, annotations = {}, laterMs = 0, lastIndex = 700, isConfirmed = false } = given;
  const plain = given.cluster ?? clusterOf({ size: 3 }, formed);
  const metadata = { ...plain.metadata, annotations };
  const cluster = { ...plain, metadata, status: before?.status ?? plain.status };
  const leader = isConfirmed ? undefined : 0n;
  const observed = observedOf(cluster, members, {
    isConfirmed,
    ...(leader !== undefined && { leader }),
    objects: settled(cluster, 3),
    streams: Object.keys(members).map((name, at) =>
      streamOf(name, BigInt(at + 1), 0n, { lastIndex }),
    ),
  });
  const { backups, isListingBackups = false } = given;
  const seen = { ...observed, backups, isListingBackups };
  return reconcile(inputOf(cluster, seen, startMs + laterMs));
}

function wordOf({ status }: ReconcileResult): string {
  return status.recovery?.quorumLoss?.confirmation ?? '';
}

function messageOf({ status }: ReconcileResult, type: string): string {
  return status.conditions.find((one) => one.type === type)?.message ?? '';
}

test('a lost quorum waits for a person, and the status has the command to type', () => {
  const result = pass(two);
  assert.match(doing(result), /^wait: no quorum of members answers/);
  assert.equal(result.status.phase, 'QuorumLost');
  const command =
    'kubectl annotate --overwrite etcdcluster -n db main ' +
    `etcd-ts.dev/recover-quorum=${wordOf(result)}`;
  assert.match(wordOf(result), /^[0-9a-f]{10}$/);
  for (const type of ['Available', 'QuorumLost']) {
    const message = messageOf(result, type);
    assert.match(message, /the data of main-0, main-2 is gone/);
    assert.ok(message.endsWith(command), message);
  }
});

const clusterID = formed.status.clusterID;
/** The survivor's revision, and the end of its log if it has applied all. */
const [survived, applied] = [50, 100];

function streamed(...histories: Parameters<typeof scheduleWith>[0]): ObservedBackups {
  return { backups: [], schedules: [readEtcdBackupSchedule(scheduleWith(histories))] };
}

const ahead = { backups: streamed(historyOf(1, clusterID, survived + 20)), lastIndex: applied };
const copiesIn = ({ status }: ReconcileResult) =>
  status.recovery?.quorumLoss?.copies?.map(({ name }) => name);
const phaseIn = ({ status }: ReconcileResult) => status.recovery?.quorumLoss?.phase;

test('a backup that is ahead of the survivor is recommended, and the older copy needs a choice', () => {
  const first = pass(two, ahead);
  assert.deepEqual(copiesIn(first), ['EtcdBackupSchedule nightly', 'main-1']);
  assert.deepEqual(
    first.status.remedies?.map(({ command }) => command.replace(/.*=/, '')),
    ['kubectl etcd restore -n db main --latest', `${wordOf(first)}-older`],
  );
  const confirmed = (code: string, more: Given = {}) =>
    phaseIn(
      pass(two, { ...ahead, before: first, annotations: { [recoverAnnotation]: code }, ...more }),
    );
  assert.equal(confirmed(wordOf(first)), 'WaitingForConfirmation');
  assert.equal(confirmed(wordOf(first), { backups: undefined }), 'WaitingForConfirmation');
  assert.equal(confirmed(`${wordOf(first)}-older`), 'Recovering');
});

test("a backup's late report does not stop a recovery that has begun", () => {
  const annotations = { [recoverAnnotation]: wordOf(pass(two, { lastIndex: applied })) };
  const before = pass(two, { annotations, lastIndex: applied });
  const later = pass(two, { ...ahead, before, annotations });
  assert.deepEqual([phaseIn(later), copiesIn(later)?.length], ['Recovering', 2]);
});

test('an automatic recovery goes ahead, and then names the writes that the backup holds', () => {
  const cluster = clusterOf({ size: 3, recovery: { quorumLoss: { policy: 'Automatic' } } }, formed);
  const first = pass(two, { ...ahead, cluster });
  const before = pass(two, { ...ahead, cluster, before: first, laterMs: 200_000 });
  assert.equal(phaseIn(before), 'Recovering');
  const alone = { 'main-1': { workload: { recovery: wordOf(before) } } };
  const message = messageOf(
    pass(alone, { cluster, before, isConfirmed: true }),
    'DataLossPossible',
  );
  assert.match(message, new RegExp(`backups still hold .* --to-revision ${survived + 20},`));
  assert.doesNotMatch(message, /may have been none/);
});

const further = historyOf(1, clusterID, survived + 20);
for (const [what, given] of [
  ['is level with the survivor', { backups: streamed(historyOf(1, clusterID, survived)) }],
  ["may end within the survivor's log", { ...ahead, lastIndex: applied + 20 }],
  ['is of another cluster', { backups: streamed(historyOf(1, 'dd', survived + 20)) }],
  [
    'is of an earlier history, as before volumes were reverted',
    {
      backups: {
        ...streamed(further, historyOf(2, clusterID, survived)),
        backups: [readEtcdBackup(backupOf('old', further))],
      },
    },
  ],
] as const) {
  test(`a backup that ${what} leaves the recovery as it is`, () => {
    const first = pass(two, { lastIndex: applied, ...given });
    const annotations = { [recoverAnnotation]: wordOf(first) };
    const result = pass(two, { lastIndex: applied, ...given, annotations });
    assert.deepEqual([copiesIn(first)?.[0], phaseIn(result)], ['main-1', 'Recovering']);
  });
}

test('a learner is restarted as the survivor only with the log that was confirmed', () => {
  const learner = { ...isolated, listed: { isLearner: true }, report: { memberList: undefined } };
  const members = { 'main-0': lost, 'main-1': learner, 'main-2': isolated };
  const annotations = { [recoverAnnotation]: wordOf(pass(members)) };
  const given = { before: pass(members, { annotations }), annotations };
  const alone = { 'main-0': stopped, 'main-1': learner, 'main-2': stopped };
  assert.equal(doing(pass(alone, given)), 'ensure-member main-1');
  assert.match(doing(pass(alone, { ...given, lastIndex: 699 })), /^wait: /);
});

test('a survivor whose list is guessed is restarted although the status has dropped the lost', () => {
  const annotations = { [recoverAnnotation]: wordOf(pass(two)) };
  const given = { before: pass(two, { annotations }), annotations };
  const members = [{ id: 2n, name: 'main-1', peerUrls: [], isLearner: false }];
  const alone = (source: 'status' | 'metrics') => ({
    'main-0': stopped,
    'main-1': { ...isolated, report: { memberList: { isConfirmed: false, members, source } } },
  });
  assert.equal(doing(pass(alone('status'), given)), 'ensure-member main-1');
  assert.match(doing(pass(alone('status'), { ...given, lastIndex: 701 })), /^wait: /);
  assert.match(doing(pass(alone('metrics'), given)), /^wait: /, 'its own list shows no loss');
});

test('a confirmed recovery stops the others, keeps their volumes and restarts the survivor', () => {
  const five = { ...two, 'main-3': lost, 'main-4': isolated };
  const first = pass(five);
  const annotations = { [recoverAnnotation]: wordOf(first) };
  const stopping = pass(five, { before: first, annotations });
  assert.equal(
    doing(stopping),
    'delete-member main-0, delete-member main-2, delete-member main-3, delete-member main-4',
  );
  assert.equal(stopping.status.recovery?.quorumLoss?.phase, 'Recovering');
  assert.deepEqual(stopping.status.recovery.quorumLoss.keptVolumes, ['data-main-4-0']);

  const rest = { 'main-0': stopped, 'main-1': isolated, 'main-2': stopped, 'main-3': stopped };
  const ending: MemberOptions = { workload: false, report: false };
  const waiting = pass({ ...rest, 'main-4': ending }, { before: stopping, annotations });
  assert.match(doing(waiting), /^wait: waiting for a member to stop: main-4/);
  const keeping = pass(
    { ...rest, 'main-4': { ...ending, pod: false } },
    { before: waiting, annotations },
  );
  assert.equal(doing(keeping), 'retain-volume main-4');
  const onDeadNode = { ...ending, pod: { isBeingDeleted: true, endsByMs: 0 } };
  const overdue = pass({ ...rest, 'main-4': onDeadNode }, { before: waiting, annotations });
  assert.equal(doing(overdue), 'retain-volume main-4');

  const alone = { ...rest, 'main-4': stopped };
  const going = pass(alone, { before: keeping, annotations });
  assert.equal(doing(going), 'ensure-member main-1');
  const plan = going.outcome.then === 'act' ? going.outcome.actions[0] : undefined;
  assert.ok(plan?.kind === 'ensure-member');
  assert.equal(plan.member.recovery, wordOf(first));
});

for (const [sentence, isReady, expected] of [
  ['a silent survivor that is not ready gets a new template', false, /^ensure-member main-1$/],
  ['a silent survivor that is ready is not restarted for a new template', true, /^wait: main-1/],
] as const) {
  test(sentence, () => {
    const first = pass(two);
    const annotations = { [recoverAnnotation]: wordOf(first) };
    const before = pass(two, { before: first, annotations });
    const workload = { recovery: wordOf(first), templateHash: 'old' };
    const pod = { isReady, templateHash: 'old' };
    const survivor = { 'main-1': { id: 2n, workload, pod, report: false } } as const;
    assert.match(doing(pass(survivor, { before, annotations })), expected);
  });
}

test('the status reports the possible data loss until a user accepts it', () => {
  const first = pass(two);
  const annotations = { [recoverAnnotation]: wordOf(first) };
  const before = pass(two, { before: first, annotations });
  const recovery = wordOf(first);
  const hash = hashOf(clusterOf({ size: 3 }, formed));
  const survivor = { 'main-1': { id: 2n, workload: { recovery, templateHash: hash } } };
  // The survivor confirms its list before it reports that it leads.
  const leaderless = { 'main-1': { ...survivor['main-1'], report: { leader: 0n } } };
  const early = pass(leaderless, { before, annotations, isConfirmed: true });
  const back = pass(survivor, { before: early, annotations, isConfirmed: true });
  const { quorumLoss, dataLoss } = back.status.recovery ?? {};
  assert.equal(quorumLoss, undefined);
  assert.deepEqual([dataLoss?.survivor, dataLoss?.raftIndex], ['main-1', 700]);
  assert.match(
    messageOf(back, 'DataLossPossible'),
    /only main-0 or main-2 had.*may have been none/,
  );
  assert.match(messageOf(back, 'DataLossPossible'), /accept-data-loss=[0-9a-f]{10}$/);
  const events = back.actions.flatMap((one) => (one.kind === 'emit-event' ? [one.reason] : []));
  assert.ok(events.includes('QuorumRecovered'));

  const accepted = pass(survivor, {
    before: back,
    isConfirmed: true,
    annotations: { [acceptLossAnnotation]: recovery },
  });
  const isPossible = ({ status }: ReconcileResult): string | undefined =>
    status.conditions.find(({ type }) => type === 'DataLossPossible')?.status;
  assert.deepEqual([isPossible(back), isPossible(accepted)], ['True', 'False']);
  const later = pass(survivor, { before: accepted, isConfirmed: true });
  assert.equal(isPossible(later), 'False', 'once accepted it stays so');
});

test('an old confirmation does not apply to a later loss', () => {
  const annotations = { [recoverAnnotation]: wordOf(pass(two)) };
  const later = pass(two, { annotations, lastIndex: 701 });
  assert.match(doing(later), /^wait: no quorum/);
  assert.match(messageOf(later, 'QuorumLost'), /The code in the annotation does not match main-1/);
  assert.ok(messageOf(later, 'QuorumLost').endsWith(`=${wordOf(later)}`));
  assert.doesNotMatch(messageOf(pass(two), 'QuorumLost'), /code in the annotation/);
});

test('the policy starts a recovery after the grace window, or disables it', () => {
  const withPolicy = (policy: string) =>
    clusterOf({ size: 3, recovery: { quorumLoss: { policy, graceWindow: '2m' } } }, formed);
  const cluster = withPolicy('Automatic');
  const before = pass(two, { cluster });
  assert.match(doing(pass(two, { cluster, before, laterMs: 119_000 })), /^wait/);
  const due = pass(two, { cluster, before, laterMs: 120_000 });
  assert.equal(doing(due), 'delete-member main-0, delete-member main-2');
  const annotations = { [recoverAnnotation]: wordOf(before) };
  const never = pass(two, { cluster: withPolicy('Disabled'), before, annotations });
  assert.match(doing(never), /^wait/);
  assert.match(messageOf(never, 'Available'), /Disabled/);
});

test('the last member with data is not restarted if its claim has been deleted', () => {
  const leaving = { ...two, 'main-1': { ...isolated, volume: { state: 'deleting' } } } as const;
  const before = pass(leaving);
  const annotations = { [recoverAnnotation]: wordOf(before) };
  assert.match(doing(pass(leaving, { before, annotations })), /^wait: no quorum/);
  assert.match(
    messageOf(before, 'QuorumLost'),
    /main-1 loses its own .*--member main-1 -- snapshot save/,
  );
});

test('a silent member with data blocks recovery, and the status says how to set it aside', () => {
  const silent = {
    ...two,
    'main-3': lost,
    'main-4': { report: false, pod: { isReady: false } },
  };
  const result = pass(silent as Record<string, MemberOptions>);
  assert.equal(result.status.recovery, undefined);
  assert.match(
    messageOf(result, 'Available'),
    /main-4 may have .*kubectl label pvc -n db data-main-4-0 etcd-ts\.dev\/retained=true$/,
  );
});

test('a dead member is not shown as joining, although no quorum confirms the list', () => {
  const dead = { ...isolated, report: false } as const;
  const { members } = pass({ 'main-0': dead, 'main-1': isolated, 'main-2': dead }).status;
  assert.deepEqual(new Set(members.map(({ phase }) => phase)), new Set(['Unhealthy']));
});

test('an operator that has not listed the backups yet begins no recovery', () => {
  const before = pass(two);
  const annotations = { [recoverAnnotation]: wordOf(before) };
  const phases = [{ isListingBackups: true } as const, {}].map(
    (more) => pass(two, { before, annotations, ...more }).status.recovery?.quorumLoss?.phase,
  );
  assert.deepEqual(phases, ['WaitingForConfirmation', 'Recovering']);
});

function withHoleAfter(index: number, restartCount = 5): MemberOptions {
  const hole = formatLogHole({ term: 2, index, appliedIndex: 600, revision: 40 });
  const lastOutput = JSON.stringify({ [logHoleField]: hole, 'exit-reason': 'DamagedData' });
  const container = { state: 'terminated', reason: 'Error', exitCode: 1 } as const;
  return { report: false, pod: { isReady: false, restartCount, lastOutput, container } };
}

const holes = { 'main-0': withHoleAfter(650), 'main-1': withHoleAfter(690), 'main-2': lost };

test('of the logs with a hole the longest is offered, and is cut only after a confirmation', () => {
  const recovery = { quorumLoss: { policy: 'Automatic' } };
  const cluster = clusterOf({ size: 3, recovery }, formed);
  const before = pass(holes, { cluster, before: pass(holes, { cluster }), laterMs: 3_600_000 });
  const { survivor, phase, copies = [] } = before.status.recovery?.quorumLoss ?? {};
  assert.deepEqual(
    [survivor, phase, copies.map(({ name }) => name)],
    ['main-1', 'WaitingForConfirmation', ['main-1', 'main-0']],
  );
  assert.match(messageOf(before, 'QuorumLost'), /has a hole.*revision 40 or later/);
  const given = { cluster, annotations: { [recoverAnnotation]: wordOf(before) } };
  const confirmed = pass(holes, { ...given, before });
  const kept = {
    workload: false,
    pod: false,
    report: false,
    volume: { isRetained: true },
  } as const;
  const alone = { ...holes, 'main-0': kept, 'main-2': stopped };
  const { actions } = pass(alone, { ...given, before: confirmed });
  const plan = actions.find((action) => action.kind === 'ensure-member')?.member;
  assert.deepEqual([plan?.name, plan?.recovery, plan?.cutsLog], ['main-1', wordOf(before), true]);
});

test('a member that answers is preferred to a hole in a log that is no longer', () => {
  const survivorOf = (index: number) => {
    const { status } = pass({ ...two, 'main-0': withHoleAfter(index) });
    const { survivor, hasLogHole, copies } = status.recovery?.quorumLoss ?? {};
    return [survivor, hasLogHole, copies?.length];
  };
  assert.deepEqual(survivorOf(700), ['main-1', undefined, 2]);
  assert.deepEqual(survivorOf(701), ['main-0', true, 2]);
});

test('no hole is offered beside a quorum or a silent member, after one exit, or if disabled', () => {
  const disabled = clusterOf({ size: 3, recovery: { quorumLoss: { policy: 'Disabled' } } }, formed);
  const results = [
    pass({ 'main-0': withHoleAfter(650), 'main-1': {}, 'main-2': {} }, { isConfirmed: true }),
    pass({ ...holes, 'main-2': { ...isolated, report: false } }),
    pass({ 'main-0': withHoleAfter(650, 0), 'main-1': lost, 'main-2': lost }),
    pass(holes, { cluster: disabled }),
  ];
  assert.deepEqual(results.map(wordOf), ['', '', '', '']);
});

test('a backup that is ahead of all that a cut could keep comes first', () => {
  const firstOf = (revision: number) => {
    const schedules = [readEtcdBackupSchedule(scheduleWith([historyOf(1, 'c1', revision)]))];
    const { status } = pass(holes, { backups: { backups: [], schedules } });
    return status.recovery?.quorumLoss?.copies?.[0]?.restore !== undefined;
  };
  assert.deepEqual([130, 131].map(firstOf), [false, true]);
});
