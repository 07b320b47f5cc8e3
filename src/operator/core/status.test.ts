import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  inputOf,
  type MemberOptions,
  observedOf,
  startMs,
  streamOf,
} from '../../../test/support/operator/operator-fixtures.ts';
import { Passes } from '../../../test/support/operator/reconcile-rows.ts';
import type { EtcdCluster, EtcdClusterStatus } from '../api/etcd-cluster.ts';
import type { FailoverRecord } from '../features/failover/rate-limit.ts';
import { readPod } from '../kubernetes-client/read-objects.ts';
import { operatorFeatures } from '../reconcile.ts';
import type { Observed } from './observed.ts';
import { planInputOf } from './pass.ts';
import { computeStatus } from './status.ts';
import type { StepInput, StepOutcome } from './step.ts';

const formed = { status: { clusterID: 'c1' } } as const;
const three = clusterOf({ size: 3 }, formed);
const healthy3 = { 'main-0': {}, 'main-1': {}, 'main-2': {} };
const stable: StepOutcome = { then: 'continue' };

function statusFor(
  cluster: EtcdCluster,
  members: Readonly<Record<string, MemberOptions>>,
  more: Partial<Observed> & { isConfirmed?: boolean; leader?: bigint } = {},
  outcome: StepOutcome = stable,
): EtcdClusterStatus {
  const input = inputOf(cluster, observedOf(cluster, members, more));
  return reported(input, outcome);
}

function condition(status: EtcdClusterStatus, type: string): string {
  const found = status.conditions.find((one) => one.type === type);
  return `${found?.status} ${found?.reason}`;
}

test('a healthy cluster says so in every field', () => {
  const status = statusFor(three, healthy3);
  assert.equal(status.phase, 'Healthy');
  assert.equal(status.ready, '3/3');
  assert.equal(status.currentReplicas, 3);
  assert.equal(status.memberCount, 3);
  assert.equal(status.updatedMembers, 3);
  assert.equal(status.currentVersion, '3.7.0');
  assert.equal(status.leaderID, '1');
  assert.equal(status.clusterID, 'c1');
  assert.equal(status.selector, 'etcd-ts.dev/cluster=main');
  assert.equal(status.endpoints.client, 'http://main.db.svc:2379');
  assert.equal(status.endpoints.members[0], 'http://main-0-0.main-peer.db.svc:2379');
  assert.equal(condition(status, 'Available'), 'True ClusterAvailable');
  assert.equal(condition(status, 'Progressing'), 'False ClusterStable');
  assert.equal(condition(status, 'Degraded'), 'False ClusterHealthy');
  assert.deepEqual(status.warnings, []);
});

test('the members table has a row for each member', () => {
  const { members } = statusFor(three, healthy3);
  assert.deepEqual(
    members.map(({ name, id, role, phase }) => `${name} ${id} ${role} ${phase}`),
    ['main-0 1 leader Ready', 'main-1 2 follower Ready', 'main-2 3 follower Ready'],
  );
  assert.equal(members[0]?.revision, 50);
  assert.equal(members[0]?.dbSize, 1_000);
  assert.equal(members[0]?.reason, '');
});

const phases: readonly [string, MemberOptions, string][] = [
  ['a learner', { listed: { isLearner: true } }, 'Learner learner '],
  [
    'a process that cannot start',
    { pod: { container: { state: 'waiting', reason: 'ErrImagePull' } }, report: false },
    'Pending unknown waiting: ErrImagePull',
  ],
  [
    'a process of `up` that failed, with its cause once',
    {
      pod: {
        container: { state: 'terminated', reason: 'exit code 1', exitCode: 1 },
        lastOutput: '{"msg":"failed to start etcd","error":"no space"}\n',
      },
      report: false,
    },
    'Unhealthy unknown ended: exit code 1: failed to start etcd: no space',
  ],
  [
    'a process of `up` that was killed',
    {
      pod: { container: { state: 'terminated', reason: 'SIGKILL', exitCode: 128 } },
      report: false,
    },
    'Unhealthy unknown ended: SIGKILL',
  ],
  ['a lost volume', { volume: false, report: false }, 'Replacing unknown its volume is lost'],
  [
    'a member that was removed',
    { listed: false, report: false },
    'Removing unknown not in the member list',
  ],
  [
    'a member that joins',
    { listed: { name: '', isLearner: true }, report: false },
    'Joining learner does not answer: connection refused',
  ],
  [
    'a member far behind',
    { report: { raftAppliedIndex: 0, raftIndex: 9_000 } },
    'Unhealthy follower 9000 entries behind the leader',
  ],
  [
    'a stranger at a member’s address',
    { report: 'foreign' },
    'Unhealthy unknown a stranger answers',
  ],
  ['a loading member', { report: { isLoading: true } }, 'Unhealthy follower is loading a snapshot'],
  ['a corrupt member', { report: { alarms: ['CORRUPT'] } }, 'Unhealthy follower alarm CORRUPT'],
];

for (const [what, options, expected] of phases) {
  test(`the members table shows ${what}`, () => {
    const status = statusFor(three, { 'main-0': {}, 'main-1': {}, 'main-2': options });
    const member = status.members.find(({ name }) => name === 'main-2');
    assert.equal(`${member?.phase} ${member?.role} ${member?.reason}`, expected);
  });
}

const cannotServe = 'cannot serve, because';
for (const [outage, options, cause, reason] of [
  ['LogStalled', {}, 'Disk', `${cannotServe} its log does not sync: check its disk`],
  ['LogStalled', { report: false }, 'Disk', `${cannotServe} its log does not sync: check its disk`],
  ['LogStalled', { report: { isLoading: true } }, undefined, 'is loading a snapshot'],
  ['NoLeader', { report: { leader: 0n } }, undefined, 'knows no leader'],
  [
    'Unheard',
    {},
    undefined,
    `${cannotServe} its leader does not hear it: check the network between the peer ports, in both directions`,
  ],
] as const) {
  test(`a member with the outage ${outage} and ${JSON.stringify(Object.keys(options))} says: ${reason}`, () => {
    const members = { ...healthy3, 'main-2': options };
    const streams = [streamOf('main-2', 3n, 1n, { outage })];
    const status = statusFor(three, members, { streams });
    const member = status.members.find(({ name }) => name === 'main-2');
    assert.deepEqual([member?.isHealthy, member?.cause, member?.reason], [false, cause, reason]);
    assert.equal(condition(status, 'Degraded'), 'True MembersUnhealthy');
  });
}

const imageMissing = {
  pod: {
    isReady: false,
    container: { state: 'waiting', reason: 'ImagePullBackOff' },
    message: 'Back-off pulling image "x:1"',
  },
  report: false,
} as const satisfies MemberOptions;
const messageOf = (status: EtcdClusterStatus, type: string): string =>
  status.conditions.find((one) => one.type === type)?.message ?? '';

test('a cluster that cannot form says which member is held up by what', () => {
  const members = { 'main-0': { ...imageMissing, listed: false as const } };
  const status = statusFor(clusterOf({ size: 1 }), members, { leader: 0n });
  assert.equal(status.phase, 'Creating');
  assert.equal(
    messageOf(status, 'Available'),
    'the cluster is being formed, but main-0: waiting: ImagePullBackOff: ' +
      'Back-off pulling image "x:1"',
  );
  assert.match(status.members[0]?.reason ?? '', /ImagePullBackOff/);
});

test('the status gives a reason for each member when there is no quorum', () => {
  const ended = { lastEnd: 'OOMKilled (exit code 137)', isReady: false };
  const status = statusFor(
    three,
    {
      'main-0': { ...imageMissing, listed: false },
      'main-1': { listed: false, report: false, pod: ended },
      'main-2': { listed: false, report: { leader: 0n } },
    },
    { isConfirmed: false, leader: 0n },
  );
  assert.equal(status.phase, 'QuorumLost');
  const message = messageOf(status, 'Available');
  assert.match(message, /main-0: waiting: ImagePullBackOff/);
  assert.match(message, /main-1: restarting after: OOMKilled: .*limits.memory/);
});

for (const [alarm, expected] of [
  ['NOSPACE', /^writes are refused: alarm NOSPACE, although the stores have room again/],
  ['CORRUPT', /^all requests except reads are refused: .*data of main-1 .* are being compared/],
] as const) {
  test(`while ${alarm} refuses writes a cluster is neither healthy nor available`, () => {
    const errors = [`memberID:2 alarm:${alarm} `];
    const status = statusFor(three, { ...healthy3, 'main-0': { report: { errors } } });
    assert.equal(status.phase, 'Degraded');
    assert.match(condition(status, 'Available'), /^False Alarm/);
    assert.match(condition(status, 'Degraded'), /^True Alarm/);
    assert.match(messageOf(status, 'Available'), expected);
  });
}

test('a CORRUPT alarm that names no member also makes the cluster unavailable', () => {
  const report = { errors: ['alarm:CORRUPT '] };
  const status = statusFor(three, { ...healthy3, 'main-0': { report } });
  assert.equal(condition(status, 'Available'), 'False AlarmCorrupt');
});

test('one member down is degraded and available', () => {
  const status = statusFor(three, { ...healthy3, 'main-2': { report: false } });
  assert.equal(condition(status, 'Available'), 'True ClusterAvailable');
  assert.equal(condition(status, 'Degraded'), 'True MembersUnhealthy');
  assert.equal(status.ready, '2/3');
});

test('a lost quorum is not available', () => {
  const down = { report: false, pod: { isReady: false } } as const;
  const status = statusFor(
    three,
    { 'main-0': {}, 'main-1': down, 'main-2': down },
    { isConfirmed: false, leader: 0n },
  );
  assert.equal(status.phase, 'QuorumLost');
  assert.equal(condition(status, 'Available'), 'False QuorumLost');
  assert.equal(status.clusterID, 'c1');
});

test('an election is not a lost quorum unless it lasts or too few members answer', () => {
  const followed = (silenceMs: number) => [streamOf('main-1', 2n, 0n, { silenceMs })];
  const leaderless = { isConfirmed: false, leader: 0n } as const;
  const dead = { ...healthy3, 'main-0': { report: false, pod: { isReady: false } } } as const;
  const electing = statusFor(three, dead, { ...leaderless, streams: followed(1_500) });
  assert.equal(electing.phase, 'Degraded');
  assert.equal(condition(electing, 'Available'), 'False Electing');
  assert.equal(condition(electing, 'Degraded'), 'True Electing');

  const inVain = statusFor(three, dead, { ...leaderless, streams: followed(10_000) });
  assert.equal(inVain.phase, 'QuorumLost');
  const alone = { ...dead, 'main-2': { report: false } } as const;
  const tooFew = statusFor(three, alone, { ...leaderless, streams: followed(1_500) });
  assert.equal(tooFew.phase, 'QuorumLost');
});

/** Three founders without a leader. Their logs begin with three committed entries. */
function foundersAt(raftIndex: number): EtcdClusterStatus {
  const founder = { pod: { isReady: false }, report: { raftIndex } };
  const members = { 'main-0': founder, 'main-1': founder, 'main-2': founder };
  return statusFor(clusterOf({ size: 3 }), members, { leader: 0n, isConfirmed: false });
}

test('a cluster has formed if a leader that the operator never saw has committed an entry', () => {
  const { phase, clusterID } = foundersAt(4);
  assert.deepEqual([phase, clusterID], ['QuorumLost', 'c1']);
});

test('a cluster that has never had a leader is being created, whatever id its members compute', () => {
  const status = foundersAt(3);
  assert.equal(status.phase, 'Creating');
  assert.equal(status.clusterID, '');
});

test('the time of transition stays while the status stays', () => {
  const before = statusFor(three, healthy3);
  const later = {
    ...inputOf({ ...three, status: before }, observedOf(three, healthy3)),
    nowMs: startMs + 60_000,
  };
  const after = reported(later, stable);
  assert.deepEqual(after, before);
});

test('warnings name an even size, a foreign member and an alarm', () => {
  const status = statusFor(clusterOf({ size: 2 }, formed), {
    'main-0': { report: { alarms: ['NOSPACE'] } },
    'main-1': {},
    other: { listed: { name: 'other' }, workload: false, volume: false, pod: false },
  });
  assert.deepEqual(status.warnings, [
    'member main-0: alarm NOSPACE',
    'size 2 is even: it survives no more failures than 1',
    'member other was not added by the operator and is left alone',
  ]);
});

test('failovers are counted on from the status, each once', () => {
  const record = (atMs: number): FailoverRecord => ({
    atMs,
    leader: 0xabn,
    term: 7,
    candidate: 'main-2',
    evidence: 'ConnectionRefused',
  });
  const first = statusFor(three, healthy3, { failovers: [record(startMs + 500)] });
  assert.deepEqual(first.failover, {
    count: 1,
    lastTime: '2026-11-01T00:00:00Z',
    leader: 'ab',
    term: 7,
    candidate: 'main-2',
    evidence: 'ConnectionRefused',
  });
  const cluster = { ...three, status: first };
  const same = statusFor(cluster, healthy3, { failovers: [record(startMs + 500)] });
  assert.deepEqual(same.failover, first.failover);
  const more = statusFor(cluster, healthy3, {
    failovers: [record(startMs + 500), record(startMs + 5_000)],
  });
  assert.equal(more.failover?.count, 2);
});

const slow = { name: 'slow-disk', message: '/data is on a slow disk' };
const memory = { name: 'memory', message: '/data is in memory' };

function storageOf(
  cluster: EtcdCluster,
  ...warnings: readonly (readonly { name: string; message: string }[])[]
): string {
  const streams = warnings.map((storageWarnings, i) =>
    streamOf(`main-${i}`, BigInt(i + 1), 1n, { storageWarnings }),
  );
  const { conditions } = statusFor(cluster, healthy3, { streams });
  const found = conditions.find(({ type }) => type === 'StorageHealthy');
  return `${found?.status} ${found?.reason}: ${found?.message}`;
}

test('storage without warnings is healthy', () => {
  assert.match(storageOf(three, [], []), /^True NoWarnings: /);
});

test('storage health is unknown without reports', () => {
  assert.match(storageOf(three), /^Unknown NotReported: /);
});

test('a warning of a member is the reason and names the member', () => {
  const text = storageOf(three, [], [slow]);
  assert.equal(text, 'False SlowDisk: main-1: /data is on a slow disk');
});

test('several kinds of warnings are all reported', () => {
  const text = storageOf(three, [slow], [slow, memory]);
  assert.match(text, /^False SeveralWarnings: main-0: .*slow.*; main-1: .*memory; main-1: .*slow/);
});

test('memory storage is healthy if the spec asks for it', () => {
  const inMemory = clusterOf({ size: 3, storageSpec: { medium: 'Memory' } }, formed);
  assert.match(storageOf(inMemory, [memory], [memory]), /^True /);
  assert.match(storageOf(inMemory, [memory, slow], []), /^False SlowDisk: /);
});

test('long storage warnings are truncated', () => {
  const long = { name: 'slow-disk', message: 'x'.repeat(10_000) };
  assert.ok(storageOf(three, [long]).length < 600);
});

const unready = { ...healthy3, 'main-2': { pod: { isReady: false } } };
const awaiting: StepOutcome = { then: 'wait', ms: 1, reason: 'WaitingForHealth', message: '' };

function statusAfter(
  status: EtcdClusterStatus,
  members: Readonly<Record<string, MemberOptions>>,
  laterMs = 0,
): EtcdClusterStatus {
  const cluster = { ...three, status };
  const input = inputOf(cluster, observedOf(cluster, members), startMs + laterMs);
  return reported(input, awaiting);
}

const plannedStarts = {
  'the first start': () => foundersAt(3),
  'the last restart of a rolling change': () =>
    statusFor(three, healthy3, {}, { then: 'act', reason: 'RollingOut', actions: [] }),
  'a promotion': () =>
    statusFor(
      three,
      { ...healthy3, 'main-2': { listed: { isLearner: true } } },
      {},
      { then: 'act', reason: 'PromotingMember', actions: [] },
    ),
};

for (const [what, statusBefore] of Object.entries(plannedStarts)) {
  test(`${what} is Progressing unless the member crashes or takes a minute`, () => {
    const starting = statusAfter(statusBefore(), unready);
    assert.equal(starting.phase, 'Progressing');
    assert.equal(condition(starting, 'Degraded'), 'True MembersUnhealthy');
    assert.equal(statusAfter(starting, unready, 58_000).phase, 'Progressing');
    assert.equal(statusAfter(starting, unready, 60_000).phase, 'Degraded');
    const crashed = { pod: { isReady: false, lastEnd: 'Error (exit code 1)' } };
    assert.equal(statusAfter(starting, { ...unready, 'main-2': crashed }).phase, 'Degraded');
  });
}

test('a member that fails on its own makes the cluster Degraded at once', () => {
  const adding: StepOutcome = { then: 'act', reason: 'AddingMember', actions: [] };
  for (const outcome of [stable, adding]) {
    assert.equal(statusAfter(statusFor(three, healthy3, {}, outcome), unready).phase, 'Degraded');
  }
});

test('a pod whose new claim is not bound yet raises a warning only after 30 s, and once', () => {
  const conditions = [{ type: 'PodScheduled', status: 'False', reason: 'Unschedulable' }];
  const pod = { metadata: { creationTimestamp: new Date(startMs) }, status: { conditions } };
  const { container, waitingSinceMs = 0 } = readPod(pod, false);
  const joining: MemberOptions = {
    listed: { isLearner: true, name: '' },
    report: false,
    volume: { state: 'pending' },
    pod: { isReady: false, container, waitingSinceMs },
  };
  const passes = new Passes({ size: 4 }, { ...healthy3, 'main-3': joining });
  const warns = (seconds: number) =>
    passes
      .after(seconds)
      .actions.some((one) => one.kind === 'emit-event' && one.reason === 'MemberCannotStart');
  assert.deepEqual([0, 29, 1, 1].map(warns), [false, false, true, false]);
});

function reported(input: StepInput, outcome: StepOutcome) {
  const planned = planInputOf(input, operatorFeatures);
  return computeStatus(
    planned,
    { outcome, events: [] },
    [],
    operatorFeatures.flatMap(({ reports = [] }) => reports),
  ).status;
}
