import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { V1Pod } from '@kubernetes/client-node';
import { clusterOf, startMs } from '../../../../test/support/operator/operator-fixtures.ts';
import { readEtcdBackup } from '../../api/backup/etcd-backup.ts';
import {
  type EtcdBackupScheduleStatus,
  readEtcdBackupSchedule,
} from '../../api/backup/etcd-backup-schedule.ts';
import { isoSeconds } from '../../api/conditions.ts';
import { backupReady } from './feature.ts';
import {
  reportedStream,
  type StreamState,
  scheduleStatus,
  stoppedStream,
  unresponsiveStream,
} from './schedule-status.ts';

const range = { clusterID: 'c1', fromRevision: 1, toRevision: 5, fromTime: 'a', toTime: 'b' };
const coverage = { restorable: [range], gaps: [] };
const good = reportedStream({ problem: '', coverage }, 'c1');
const starting = reportedStream({ problem: '', isStarting: true, coverage }, 'c1');
const failing = reportedStream({ problem: 'the bucket is full', isStarting: true, coverage }, 'c1');
const podless = unresponsiveStream({}, undefined, 0);

const lastSuccessful = { name: 'b', time: isoSeconds(startMs), revision: 1, location: '' };
const cluster = clusterOf({}, { status: { clusterID: 'c1', backup: { lastSuccessful } } });

/**
 * Streaming and BackupReady after each state, 25 minutes apart. Only the status is carried over.
 */
function conditionsAfter(...states: readonly StreamState[]): readonly string[] {
  let status: EtcdBackupScheduleStatus | undefined;
  const schedule = () => readEtcdBackupSchedule({ metadata: { name: 'nightly' }, status });
  const verdict = { status: 'True', reason: 'Scheduled', message: '' } as const;
  return states.map((stream, at) => {
    const now = isoSeconds(startMs + at * 25 * 60_000);
    const facts = { verdict, stream, now, lastScheduleTime: undefined, isBegun: true };
    status = scheduleStatus(schedule(), [], facts);
    const ready = backupReady(cluster, { backups: [], schedules: [schedule()] });
    return `${status.conditions[1]?.reason} ${ready?.status}`;
  });
}

test('a stream that has failed has no good moment until it keeps up', () => {
  assert.deepEqual(conditionsAfter(failing, podless, starting, failing, starting, good), [
    ...Array<string>(5).fill('StreamStalled False'),
    'Streaming True',
  ]);
});

test('a planned restart raises no alert, unless it outlasts the time for a snapshot', () => {
  const suspended = stoppedStream('Suspended', '');
  assert.deepEqual(conditionsAfter(good, podless, starting, good, suspended, starting), [
    'Streaming True',
    'Starting True',
    'Starting True',
    'Streaming True',
    'Suspended True',
    'Starting True',
  ]);
  assert.equal(conditionsAfter(starting, starting, starting, starting)[3], 'StreamStalled False');
});

test('a stream that starts again in the same pod has failed, even if no pass saw that', () => {
  const lastState = { terminated: { exitCode: 137, reason: 'OOMKilled' } };
  const pod = { status: { containerStatuses: [{ name: 'backup', lastState }] } } as V1Pod;
  const again = reportedStream({ problem: '', isStarting: true, coverage }, 'c1', pod);
  const back = reportedStream({ problem: '', coverage }, 'c1', pod);
  assert.deepEqual(conditionsAfter(again, back), ['StreamFailed False', 'Streaming True']);
});

test('a failed stream makes its schedule unready, and a power loss quotes no log', () => {
  const terminated = { exitCode: 255, reason: 'Unknown', message: 'following main-1' };
  const pod = {
    status: { containerStatuses: [{ name: 'backup', state: { terminated } }] },
  } as V1Pod;
  const {
    conditions: [ready],
  } = scheduleStatus(readEtcdBackupSchedule({ metadata: { name: 'nightly' } }), [], {
    verdict: { status: 'True', reason: 'Scheduled', message: '' },
    stream: unresponsiveStream({}, pod, 0),
    now: isoSeconds(startMs),
    lastScheduleTime: undefined,
    isBegun: true,
  });
  assert.deepEqual([ready?.type, ready?.status, ready?.reason], ['Ready', 'False', 'StreamFailed']);
  assert.match(ready?.message ?? '', /255 \(Unknown\): it was killed, or its node went down$/);
});

test('a schedule is not Ready while its newest backup shows that the settings do not work', () => {
  const template = { destination: { pvc: { claimName: 'backups' } } };
  const standingAfter = (settings: object, ...outcomes: readonly string[]) => {
    const spec = { clusterRef: 'main', schedule: '0 3 * * *', template: settings };
    const schedule = readEtcdBackupSchedule({ metadata: { name: 'nightly' }, spec });
    const backups = outcomes.map((outcome, at) => {
      const [phase, reason] = outcome.split(' ');
      const isStalled = phase === 'Failed' || reason === 'PodRefused';
      const conditions = [
        { type: 'Complete', reason },
        { type: 'Stalled', status: isStalled ? 'True' : 'False' },
      ];
      const metadata = { name: `b${at}`, creationTimestamp: isoSeconds(at * 1_000) as never };
      const fields = { spec: { clusterRef: 'main', ...template }, status: { phase, conditions } };
      return readEtcdBackup({ metadata, ...fields });
    });
    const verdict = { status: 'True', reason: 'Scheduled', message: '' } as const;
    const facts = {
      verdict,
      stream: undefined,
      now: '',
      lastScheduleTime: undefined,
      isBegun: true,
    };
    const { conditions } = scheduleStatus(schedule, backups, facts);
    return conditions.flatMap(({ type, status }) => (status === 'True' ? type : [])).join();
  };
  const [good, broken] = ['Completed Saved', 'Failed DestinationFailed'];
  for (const [expected, ...outcomes] of [
    ['Ready'],
    ['Stalled', 'Pending PodRefused'],
    ['Stalled', good, broken, 'Running Saving'],
    ['Ready', broken, good],
    ['Ready', good, 'Failed ClusterFailed'],
    ['Reconciling', 'Pending Unschedulable'],
    ['Ready', good, 'Pending Unschedulable'],
  ])
    assert.equal(standingAfter(template, ...outcomes), expected, outcomes.join());
  const corrected = { ...template, resources: { limits: { memory: '1Gi' } } };
  assert.equal(standingAfter(corrected, 'Pending PodRefused'), 'Ready');
});
