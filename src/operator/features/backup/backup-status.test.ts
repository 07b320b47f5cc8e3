import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { V1ContainerState, V1Job, V1Pod } from '@kubernetes/client-node';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { formed, run } from '../../../../test/support/operator/reconcile-rows.ts';
import { type BackupReport, backupReportText } from '../../../base/reports/backup-report.ts';
import { type EtcdBackup, readEtcdBackup } from '../../api/backup/etcd-backup.ts';
import { backupStatus, loginBlockerOf } from './backup-status.ts';

const now = '2026-12-21T08:15:00Z';
const destination = { s3: { bucket: 'bb' }, prefix: 'main' };
const saved = {
  name: '2026-12-21T081200Z-rev-7',
  savedAt: '2026-12-21T08:12:00Z',
  clusterId: 'cdf8',
  member: 'main-1',
  version: '3.7.0',
  revision: 7,
  keys: 3,
  bytes: 20_512,
  sha256: 'ab'.repeat(32),
};
const verified = { ...saved, verifiedAt: '2026-12-21T08:13:00Z' };

function backupOf(spec: object, status?: object) {
  const metadata = { name: 'first', namespace: 'db', uid: 'u', generation: 1 };
  return readEtcdBackup({
    metadata,
    spec: { clusterRef: 'main', destination, ...spec },
    status,
  });
}

function jobThat(type?: 'Complete' | 'Failed', reason = 'BackoffLimitExceeded'): V1Job {
  const condition = { type: type ?? '', status: 'True', reason, message: 'by the Job controller' };
  return { status: { conditions: type === undefined ? [] : [condition] } };
}

function podThat(state: V1ContainerState, more: V1Pod['status'] = {}): V1Pod {
  const container = {
    name: 'backup',
    state,
    image: '',
    imageID: '',
    ready: false,
    restartCount: 0,
  };
  return { status: { ...more, containerStatuses: [container] } };
}

function ended(exitCode: number, report: BackupReport | string, reason = 'Error'): V1Pod {
  const message = typeof report === 'string' ? report : backupReportText(report);
  return podThat({ terminated: { exitCode, message, reason } });
}

function told(backup = backupOf({}), job = jobThat(), pods: readonly V1Pod[] = []) {
  const status = backupStatus(backup, job, pods, now);
  const [complete, ...rest] = status.conditions;
  const others = rest.filter(({ type }) => type === 'Pruned');
  return { status, others, text: `${status.phase} ${complete?.reason}: ${complete?.message}` };
}

const refused = { at: 'destination', message: 'b: the key is not known (403)' } as const;

test('a backup is Ready when complete, and Stalled when failed or refused its pod', () => {
  const standing = (job: ReturnType<typeof jobThat>, pods: V1Pod[], refusal?: string) =>
    backupStatus(backupOf({}), job, pods, now, refusal)
      .conditions.filter(({ type, status }) => type !== 'Complete' && status === 'True')
      .map(({ type, reason }) => `${type} ${reason}`);
  assert.deepEqual(standing(jobThat('Complete'), [ended(0, { backup: verified })]), [
    'Ready Verified',
  ]);
  assert.deepEqual(standing(jobThat(), []), ['Reconciling Starting']);
  assert.deepEqual(standing(jobThat(), [], 'exceeded quota'), ['Stalled PodRefused']);
  assert.deepEqual(standing(jobThat('Failed'), [ended(1, { failure: refused })]), [
    'Stalled DestinationFailed',
  ]);
});

test('a good backup reports its location and content', () => {
  const { status, others, text } = told(backupOf({}), jobThat('Complete'), [
    ended(1, { failure: refused }),
    ended(0, { backup: verified }),
  ]);
  assert.equal(text, 'Completed Verified: revision 7, 3 keys, 20 kB');
  assert.deepEqual(others, []);
  const { conditions: _, ...figures } = status;
  assert.deepEqual(figures, {
    observedGeneration: 1,
    phase: 'Completed',
    startTime: now,
    completionTime: now,
    name: saved.name,
    location: `s3://bb/main/${saved.name}.snapshot`,
    clusterID: 'cdf8',
    revision: 7,
    keys: 3,
    sizeBytes: 20_512,
    size: '20 kB',
    sha256: saved.sha256,
    etcdVersion: '3.7.0',
    savedTime: saved.savedAt,
    verified: true,
    verifiedTime: verified.verifiedAt,
    comparison: 'NotCompared',
  });
});

test('a backup reports its comparison, which leaves it completed and verified', () => {
  for (const [comparison, shown, doubt] of [
    ['equal', 'Equal', /kB$/],
    ['different', 'Different', /kB\. It may be damaged: .* differs from that of main-2$/],
  ] as const) {
    const backup = { ...verified, comparison, comparedWith: 'main-2' };
    const { status, text } = told(backupOf({}), jobThat('Complete'), [ended(0, { backup })]);
    assert.deepEqual(
      [status.comparison, status.comparedWith, status.verified],
      [shown, 'main-2', true],
    );
    assert.match(text, /^Completed Verified/);
    assert.match(text, doubt);
  }
});

test('pending and failed backups report their reason', () => {
  const unscheduled = {
    conditions: [
      { type: 'PodScheduled', status: 'False', reason: 'Unschedulable', message: 'no claim "x"' },
    ],
  };
  const noSecret = { waiting: { reason: 'CreateContainerConfigError', message: 'no secret "s3"' } };
  const killed = ended(137, { backup: saved }, 'OOMKilled');
  const evicted: V1Pod = { status: { phase: 'Failed', reason: 'Evicted', message: 'disk full' } };
  const damaged = { backup: saved, failure: { at: 'damaged', message: 'is DAMAGED' } } as const;
  const before = {
    phase: 'Pending',
    conditions: [{ type: 'Complete', status: 'False', reason: 'x', message: 'no secret "s3"' }],
  };
  const cases: readonly (readonly [ReturnType<typeof told>, string])[] = [
    [told(), 'Pending Starting: its Job has not started a container yet'],
    [
      told(backupOf({}), jobThat(), [{ status: unscheduled }]),
      'Pending Unschedulable: no claim "x"',
    ],
    [
      told(backupOf({}), jobThat(), [podThat(noSecret)]),
      'Pending CreateContainerConfigError: no secret "s3"',
    ],
    [
      told(backupOf({}), jobThat(), [podThat({ running: {} })]),
      'Running Saving: the backup is being made',
    ],
    [
      told(backupOf({}), jobThat(), [ended(1, { failure: refused }), podThat({ running: {} })]),
      `Running Saving: one attempt failed, the last with: ${refused.message}`,
    ],
    [
      told(backupOf({}), jobThat(), [ended(1, 'Error: old'), evicted]),
      'Running TryingAgain: one attempt failed, the last with: Evicted: disk full',
    ],
    [
      told(backupOf({}), jobThat('Failed'), [ended(1, { failure: refused })]),
      `Failed DestinationFailed: ${refused.message}`,
    ],
    [
      told(backupOf({}), jobThat('Failed'), [killed]),
      'Failed ContainerFailed: the container ended with 137 (OOMKilled) (it is stored, but is not counted as successful)',
    ],
    [
      told(backupOf({}), jobThat('Failed'), [ended(2, damaged)]),
      'Failed Damaged: is DAMAGED (it is stored, but is not counted as successful)',
    ],
    [
      told(backupOf({}), jobThat('Failed'), [ended(1, 'Error: unknown command "backup"')]),
      'Failed ContainerFailed: the container ended with 1 (Error): Error: unknown command "backup"',
    ],
    [
      told(backupOf({ snapshotTimeout: '1m' }, before), jobThat('Failed', 'DeadlineExceeded')),
      'Failed DeadlineExceeded: not done within 60 s: no secret "s3"',
    ],
    [told(backupOf({}, { ...before, phase: 'Running' }), jobThat()), 'Running x: no secret "s3"'],
    [
      told(backupOf({}), jobThat('Complete')),
      'Completed Verified: its Job succeeded, but the pod is gone with its report: the ' +
        'destination lists the backup',
    ],
  ];
  for (const [{ text }, expected] of cases) assert.equal(text, expected);
});

test('an unverified backup completes only if verification is off', () => {
  const pods = [ended(1, { backup: saved, failure: { at: 'verify', message: 'disk full' } })];
  const unproved = told(backupOf({}), jobThat('Failed'), pods);
  assert.match(unproved.text, /^Failed NotVerified: disk full/);
  assert.equal(unproved.status.verified, false);
  assert.match(told(backupOf({ verify: false }), jobThat('Failed'), pods).text, /^Completed Saved/);
});

test('a good backup stays good when old ones could not be removed', () => {
  const failure = { at: 'prune', message: 'delete: access denied' } as const;
  const backup = backupOf({ retention: { keep: 2 } });
  const { text, others } = told(backup, jobThat('Failed'), [
    ended(1, { backup: verified, failure }),
  ]);
  assert.match(text, /^Completed Verified/);
  assert.deepEqual(
    others.map(({ type, status, message }) => [type, status, message]),
    [['Pruned', 'False', failure.message]],
  );
});

test('an encrypted backup keeps its figures when its pod is deleted before the Job ends', () => {
  const pods = [ended(0, { backup: { ...verified, isEncrypted: true } })];
  const before = told(backupOf({}), jobThat(), pods).status;
  const { status, text } = told(backupOf({}, before), jobThat('Complete'));
  assert.equal(text, 'Completed Verified: revision 7, 3 keys, 20 kB');
  const location = `s3://bb/main/${saved.name}.snapshot.zst.age`;
  assert.deepEqual([status.location, status.encrypted], [location, true]);
});

test('an older image that refuses a flag is quoted without its usage', () => {
  const log = 'Error: unknown flag: --encrypt-to\nUsage:\n  save\n\nFlags:\n  --keep\n  --once\n';
  assert.match(told(backupOf({}), jobThat('Failed'), [ended(1, log)]).text, /: --encrypt-to$/);
});

test('a refused pod without resources names the field that sets them', () => {
  const messageOf = (backup: EtcdBackup) =>
    backupStatus(backup, jobThat(), [], now, 'failed quota').conditions[0]?.message ?? '';
  assert.match(messageOf(backupOf({})), /^failed quota.*spec.resources in a new EtcdBackup$/);
  assert.match(messageOf({ ...backupOf({}), schedule: 'nightly' }), /spec.template.resources/);
  assert.equal(messageOf(backupOf({ resources: { limits: { memory: '1Gi' } } })), 'failed quota');
});

test('a backup of members without a quorum says why they do not answer, on one line', () => {
  const members = {
    'main-0': { pod: { isReady: false } },
    'main-1': { pod: false },
  } as const;
  const { status } = run(clusterOf({}, formed), members, { leader: 0n, isConfirmed: false });
  const noLogin = loginBlockerOf({ ...clusterOf({}), status });
  const pod = ended(1, { failure: { at: 'cluster', message: 'no member answers: a\nb' } });
  assert.equal(
    backupStatus(backupOf({}), jobThat('Failed'), [pod], now, undefined, noLogin).conditions[0]
      ?.message,
    'main-0 runs, but allows no login with a password without a quorum (no member answers: a; b)',
  );
});
