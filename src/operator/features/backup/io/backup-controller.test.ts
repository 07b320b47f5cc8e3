import assert from 'node:assert/strict';
import { test } from 'node:test';
import type {
  KubernetesObject,
  V1CronJob,
  V1Deployment,
  V1Job,
  V1Pod,
} from '@kubernetes/client-node';
import { ManualClock, turns } from '../../../../../test/support/manual-clock.ts';
import { FakeApiServer } from '../../../../../test/support/operator/fake-api-server.ts';
import { clusterOf } from '../../../../../test/support/operator/operator-fixtures.ts';
import { silentLog } from '../../../../base/log.ts';
import { backupReportText } from '../../../../base/reports/backup-report.ts';
import type { StreamReport } from '../../../../base/reports/stream-report.ts';
import type { EtcdBackupStatus } from '../../../api/backup/etcd-backup.ts';
import {
  type EtcdBackupScheduleStatus,
  readEtcdBackupSchedule,
} from '../../../api/backup/etcd-backup-schedule.ts';
import type { EtcdCluster } from '../../../api/etcd-cluster.ts';
import { EventRecorder } from '../../../kubernetes-client/event-recorder.ts';
import { KubernetesError } from '../../../kubernetes-client/kubernetes-client.ts';
import { objectPath, type Resource, resources } from '../../../kubernetes-client/resources.ts';
import { backupLabel } from '../../../resources/labels.ts';
import { backupContainer } from '../backup-pod.ts';
import { backupReady } from '../feature.ts';
import { BackupController } from './backup-controller.ts';

const endpoints = { client: 'http://main.db.svc:2379', members: [] };
const formed = clusterOf({}, { status: { clusterID: 'cdf8', endpoints } });
const destination = { pvc: { claimName: 'backups' } };
const saved = {
  name: '2026-11-01T000000Z-rev-7',
  savedAt: '2026-11-01T00:00:00Z',
  clusterId: 'cdf8',
  member: 'main-1',
  version: '3.7.0',
  revision: 7,
  keys: 3,
  bytes: 20_512,
  sha256: 'ab',
  verifiedAt: '2026-11-01T00:00:01Z',
};

/** Runs a controller that can be killed at any write, against a fake API server. */
class Bench {
  readonly server = new FakeApiServer();
  readonly clock = new ManualClock();
  cluster: EtcdCluster | undefined = formed;
  report: StreamReport = { problem: '' };
  /** The clusters that were queued for a pass. */
  readonly woken = new Set<string>();
  #abort = new AbortController();

  start(): BackupController {
    this.#abort = new AbortController();
    const { signal } = this.#abort;
    const { server, clock } = this;
    const controller = new BackupController({
      client: server,
      clock,
      log: silentLog,
      namespaces: [],
      events: new EventRecorder(server, 'test', clock, silentLog),
      assertMayAct: () => signal.throwIfAborted(),
      clusterOf: () => this.cluster,
      imageOf: () => 'registry.example/etcd-ts:v1',
      knowsClusters: () => true,
      onCluster: (key) => this.woken.add(key),
      readReport: async () => this.report,
    });
    controller.start(signal);
    return controller;
  }

  /** Blocks all further writes of the current controller. */
  kill(): void {
    this.#abort.abort();
  }

  async pass(seconds: number): Promise<void> {
    for (let passed = 0; passed < seconds; passed += 1) {
      this.clock.advance(1_000);
      await turns(12);
    }
  }

  declare(resource: Resource, name: string, spec: object): void {
    const metadata = { namespace: 'db', name, generation: 1 };
    this.server.store(resource, { metadata, spec: { clusterRef: 'main', ...spec } });
  }

  get<T>(resource: Resource, name: string): T | undefined {
    const path = objectPath(resource, { namespace: 'db', name });
    return this.server.objects.get(path) as T | undefined;
  }

  names(resource: Resource): readonly string[] {
    return [...this.server.objects.values()]
      .filter(({ kind }) => kind === resource.kind)
      .map(({ metadata }) => metadata?.name ?? '');
  }

  /** Finishes a Job as Kubernetes would, with a terminated pod and a condition. */
  finish(name: string, isGood = true): void {
    const job = this.get<V1Job>(resources.job, name);
    assert.ok(job);
    const failure = { at: 'destination', message: 'no such bucket' } as const;
    const message = backupReportText(isGood ? { backup: saved } : { failure });
    const terminated = { exitCode: isGood ? 0 : 1, reason: 'x', message };
    const status = { containerStatuses: [{ name: backupContainer, state: { terminated } }] };
    const labels = { 'batch.kubernetes.io/job-name': name };
    this.server.store(resources.pod, {
      metadata: { namespace: 'db', name: `${name}-pod`, labels },
      status,
    });
    const condition = { type: isGood ? 'Complete' : 'Failed', status: 'True' };
    this.server.store(resources.job, { ...job, status: { conditions: [condition] } });
  }

  editSchedule(name: string, changes: object): void {
    const before = this.get<KubernetesObject & { spec: object }>(
      resources.etcdBackupSchedule,
      name,
    );
    this.server.store(resources.etcdBackupSchedule, {
      ...before,
      spec: { ...before?.spec, ...changes },
    });
  }

  get stream(): V1Deployment | undefined {
    return this.get(resources.deployment, 'nightly-stream');
  }

  setStreamContainer(container: object): void {
    const metadata = { ...this.stream?.spec?.template.metadata, namespace: 'db', name: 'stream' };
    const status = {
      podIP: '127.0.0.1',
      containerStatuses: [{ name: backupContainer, ...container }],
    };
    this.server.store(resources.pod, { metadata, status });
  }

  /** The `Streaming` condition after the next periodic pass. */
  async streaming(): Promise<string> {
    await this.pass(11);
    const found = this.schedule('nightly')?.conditions.find(({ type }) => type === 'Streaming');
    return found === undefined ? '' : `${found.status} ${found.reason}: ${found.message}`;
  }

  backup(name: string): EtcdBackupStatus | undefined {
    return this.get<{ status?: EtcdBackupStatus }>(resources.etcdBackup, name)?.status;
  }

  schedule(name: string): EtcdBackupScheduleStatus | undefined {
    const found = this.get<{ status?: EtcdBackupScheduleStatus }>(
      resources.etcdBackupSchedule,
      name,
    );
    return found?.status;
  }

  /** Creates a Job from the CronJob `name`, as Kubernetes would. */
  fire(name: string, at: number): string {
    const cronJob = this.get<V1CronJob>(resources.cronJob, name);
    assert.ok(cronJob?.spec);
    const { kind = '', apiVersion = '', metadata } = cronJob;
    const owner = { kind, apiVersion, name, uid: metadata?.uid ?? '', controller: true };
    const { metadata: template, spec } = cronJob.spec.jobTemplate;
    const job = {
      metadata: { ...template, namespace: 'db', name: `${name}-${at}`, ownerReferences: [owner] },
      spec,
    };
    this.server.store(resources.job, job);
    return `${name}-${at}`;
  }
}

test('a backup is one Job, whatever write the operator dies at', async () => {
  for (let fatal = 1; ; fatal += 1) {
    const bench = new Bench();
    let writes = 0;
    bench.server.refuse = (write) => {
      writes += 1;
      if (writes === fatal) bench.kill();
      // Every other fatal write still reaches the server.
      if (writes === fatal && fatal % 2 === 0) throw new Error(`died at ${write}`);
    };
    bench.declare(resources.etcdBackup, 'first', { destination });
    bench.start();
    await bench.pass(5);
    if (writes >= fatal) bench.start();
    await bench.pass(5);
    assert.deepEqual(bench.names(resources.job), ['first']);
    bench.finish('first');
    await bench.pass(5);
    if (writes >= fatal) bench.start();
    await bench.pass(5);
    bench.kill();
    const { phase, name, verified } = bench.backup('first') ?? {};
    assert.deepEqual([phase, name, verified], ['Completed', saved.name, true]);
    const made = bench.server.writes.filter((write) => write === 'create Job first');
    assert.ok(made.length <= 2);
    if (writes < fatal) return;
  }
});

test('a backup waits for its cluster, and not for ever', async () => {
  const bench = new Bench();
  bench.cluster = undefined;
  bench.declare(resources.etcdBackup, 'early', { destination, snapshotTimeout: '1m' });
  bench.start();
  await bench.pass(3);
  assert.equal(bench.backup('early')?.conditions[0]?.reason, 'ClusterMissing');
  bench.cluster = clusterOf({});
  await bench.pass(3);
  assert.equal(bench.backup('early')?.conditions[0]?.reason, 'ClusterNotFormed');
  assert.equal(bench.backup('early')?.phase, 'Pending');
  await bench.pass(60);
  const { phase, conditions } = bench.backup('early') ?? {};
  assert.equal(phase, 'Failed');
  assert.match(
    conditions?.[0]?.message ?? '',
    /^not started within 60 s: EtcdCluster main is still/,
  );
  bench.cluster = formed;
  await bench.pass(3);
  bench.kill();
  assert.deepEqual(bench.names(resources.job), []);
});

test('an unrelated Job is left alone, and a deleted Job is reported', async () => {
  const bench = new Bench();
  const labels = { [backupLabel]: 'other' };
  const job = { metadata: { namespace: 'db', name: 'first', uid: 'theirs', labels } };
  bench.server.store(resources.job, job);
  bench.declare(resources.etcdBackup, 'first', { destination });
  bench.start();
  await bench.pass(3);
  assert.equal(bench.backup('first')?.conditions[0]?.reason, 'NameTaken');
  bench.server.remove(resources.job, { namespace: 'db', name: 'first' });
  await bench.pass(3);
  assert.equal(bench.names(resources.job).length, 1);
  bench.server.remove(resources.job, { namespace: 'db', name: 'first' });
  await bench.pass(3);
  bench.kill();
  assert.deepEqual(bench.names(resources.job), []);
  assert.equal(bench.backup('first')?.conditions[0]?.reason, 'JobDeleted');
});

test('a refused Job is tried again, and an invalid backup fails at once', async () => {
  const bench = new Bench();
  bench.server.refuse = (write) => {
    if (write === 'create Job first') throw new KubernetesError(403, 'Forbidden', 'over quota');
  };
  bench.declare(resources.etcdBackup, 'first', { destination });
  bench.declare(resources.etcdBackup, 'invalid', {});
  bench.start();
  await bench.pass(3);
  const stateOf = (name: string) => {
    const { phase, conditions = [] } = bench.backup(name) ?? {};
    return `${phase} ${conditions[0]?.reason}`;
  };
  assert.deepEqual(['first', 'invalid'].map(stateOf), ['Pending JobRefused', 'Failed Refused']);
  assert.deepEqual(
    bench.server.notes.map(({ reason }) => reason),
    ['BackupFailed'],
  );
  bench.server.refuse = undefined;
  await bench.pass(16);
  bench.kill();
  assert.deepEqual(bench.names(resources.job), ['first']);
});

const nightly = { schedule: '0 3 * * *', timeZone: 'Europe/Berlin', template: { destination } };

test('each scheduled Job has one EtcdBackup, and is deleted with it', async () => {
  const bench = new Bench();
  bench.declare(resources.etcdBackupSchedule, 'nightly', nightly);
  bench.start();
  await bench.pass(3);
  const { spec } = bench.get<V1CronJob>(resources.cronJob, 'nightly') ?? {};
  assert.deepEqual(
    [spec?.schedule, spec?.timeZone, spec?.concurrencyPolicy],
    [nightly.schedule, nightly.timeZone, 'Forbid'],
  );
  // The Job runs and ends while no operator is running.
  bench.kill();
  const first = bench.fire('nightly', 1);
  bench.finish(first);
  bench.start();
  await bench.pass(3);
  assert.equal(bench.backup(first)?.phase, 'Completed');
  assert.equal(bench.schedule('nightly')?.lastSuccessful, first);

  const second = bench.fire('nightly', 2);
  await bench.pass(3);
  assert.equal(bench.backup(second)?.phase, 'Pending');
  bench.server.remove(resources.etcdBackup, { namespace: 'db', name: second });
  await bench.pass(3);
  bench.kill();
  assert.deepEqual(bench.names(resources.job), [first]);
  assert.deepEqual(bench.names(resources.etcdBackup), [first]);
});

test('a schedule keeps as many EtcdBackups as it says, and the newest good one', async () => {
  const bench = new Bench();
  const limits = { successfulJobsHistoryLimit: 2, failedJobsHistoryLimit: 1 };
  bench.declare(resources.etcdBackupSchedule, 'often', { ...nightly, ...limits });
  bench.start();
  await bench.pass(3);
  for (const [at, isGood] of [true, true, true, false, false].entries()) {
    bench.finish(bench.fire('often', at), isGood);
    await bench.pass(3);
  }
  await bench.pass(20);
  bench.kill();
  assert.deepEqual(bench.names(resources.etcdBackup), ['often-1', 'often-2', 'often-4']);
  assert.deepEqual(bench.names(resources.job), ['often-1', 'often-2', 'often-4']);
});

test('the first backup is made at once, and once, whatever write the operator dies at', async () => {
  for (let fatal = 1; ; fatal += 1) {
    const bench = new Bench();
    let writes = 0;
    bench.server.refuse = () => {
      writes += 1;
      if (writes !== fatal) return;
      bench.kill();
      if (fatal % 2 === 0) throw new Error('died');
    };
    bench.declare(resources.etcdBackupSchedule, 'nightly', { ...nightly, immediate: true });
    bench.start();
    await bench.pass(3);
    if (writes >= fatal) bench.start();
    await bench.pass(3);
    assert.deepEqual(bench.names(resources.etcdBackup), ['nightly-first']);
    // The first backup is not recreated after deletion.
    bench.server.remove(resources.etcdBackup, { namespace: 'db', name: 'nightly-first' });
    await bench.pass(20);
    bench.kill();
    if (writes < fatal) {
      assert.deepEqual(bench.names(resources.etcdBackup), []);
      return;
    }
  }
});

test('a cluster sees its own backups, and can add one to a schedule', async () => {
  const bench = new Bench();
  bench.declare(resources.etcdBackupSchedule, 'nightly', nightly);
  bench.declare(resources.etcdBackup, 'others', { clusterRef: 'other', destination });
  const controller = bench.start();
  await bench.pass(3);
  assert.deepEqual([...bench.woken].sort(), ['db/main', 'db/other']);
  const save = { kind: 'save-backup', name: 'update', place: 'nightly' } as const;
  await controller.execute(formed, save);
  await controller.execute(formed, save);
  const { backups, restorable } = await controller.observe(formed);
  assert.deepEqual(
    backups?.backups.map(({ metadata, schedule, run }) => [metadata.name, schedule, run.verify]),
    [['update', 'nightly', true]],
  );
  assert.deepEqual([backups.schedules.length, restorable], [1, undefined]);
  const restoring = clusterOf({ bootstrap: { restore: { backupRef: { name: 'others' } } } });
  assert.equal((await controller.observe(restoring)).restorable?.length, 2);
  bench.kill();
  await assert.rejects(controller.execute(formed, { ...save, name: 'without-lease' }));
  assert.deepEqual(bench.names(resources.etcdBackup), ['others', 'update']);
});

function continuousBench(): Bench {
  const bench = new Bench();
  bench.declare(resources.etcdBackupSchedule, 'nightly', { ...nightly, continuous: {} });
  return bench;
}

test('a continuous schedule reports its coverage, its gaps and why it has stopped', async () => {
  const bench = continuousBench();
  const clusterReason = () => {
    const schedule = readEtcdBackupSchedule(
      bench.get(resources.etcdBackupSchedule, 'nightly') ?? {},
    );
    return backupReady(formed, { backups: [], schedules: [schedule] })?.reason;
  };
  bench.start();
  assert.match(await bench.streaming(), /^Unknown Starting/);
  bench.setStreamContainer({ state: { running: {} } });
  const range = (fromRevision: number, toRevision: number) => {
    return { clusterID: 'cdf8', fromRevision, toRevision, fromTime: 'a', toTime: 'b' };
  };
  const coverage = {
    restorable: [range(1, 5), range(9, 12)],
    gaps: [{ ...range(5, 9), reason: 'compacted' }],
  };
  bench.report = { problem: '', coverage };
  assert.match(await bench.streaming(), /^True StreamingAfterGap: .* 5 and 9: compacted$/);
  bench.report = { problem: 'the bucket is full', coverage };
  assert.equal(await bench.streaming(), 'False StreamStalled: the bucket is full');
  assert.equal(clusterReason(), 'StreamStalled');
  assert.equal(bench.server.notes.filter(({ reason }) => reason === 'BackupGap').length, 1);
  bench.setStreamContainer({ lastState: { terminated: { exitCode: 1, message: 'no bucket' } } });
  assert.equal(await bench.streaming(), 'False StreamFailed: no bucket');
  bench.cluster = undefined;
  assert.match(await bench.streaming(), /^False ClusterMissing/);
  assert.deepEqual(bench.schedule('nightly')?.continuous, coverage);
  bench.cluster = formed;
  bench.editSchedule('nightly', { suspend: true });
  assert.match(await bench.streaming(), /^False Suspended/);
  assert.deepEqual([bench.stream, clusterReason()], [undefined, 'NoneYet']);
  bench.kill();
});

test('a stream restarts when its public keys change, and for no other change of their Secret', async () => {
  const bench = continuousBench();
  const encryption = { recipientsSecretRef: { name: 'keys' } };
  bench.editSchedule('nightly', { template: { destination, encryption } });
  bench.start();
  const podWith = async (data: object) => {
    bench.server.store(resources.secret, {
      metadata: { namespace: 'db', name: 'keys' },
      data,
    });
    await bench.streaming();
    assert.ok(bench.stream);
    return bench.stream.spec?.template;
  };
  const first = await podWith({ recipients: btoa('age1old') });
  assert.deepEqual(await podWith({ recipients: btoa('age1old'), other: btoa('x') }), first);
  assert.deepEqual(await podWith({}), first);
  assert.notDeepEqual(await podWith({ recipients: btoa('age1new') }), first);
  bench.kill();
});

test('snapshots continue when the stream is refused or its name is taken', async () => {
  const bench = continuousBench();
  bench.server.refuse = (write) => {
    if (write.includes('Deployment')) throw new KubernetesError(403, 'Forbidden', 'over quota');
  };
  bench.start();
  assert.match(await bench.streaming(), /^False StreamRefused: .*over quota/);
  assert.equal(bench.schedule('nightly')?.conditions[0]?.reason, 'StreamRefused');
  assert.equal(bench.get<V1CronJob>(resources.cronJob, 'nightly')?.spec?.suspend, false);
  bench.server.refuse = () => {};
  bench.server.store(resources.deployment, {
    metadata: { namespace: 'db', name: 'nightly-stream' },
  });
  assert.match(await bench.streaming(), /^False NameTaken/);
  bench.editSchedule('nightly', { continuous: undefined });
  assert.equal(await bench.streaming(), '');
  assert.ok(bench.stream, 'an unrelated Deployment is never deleted');
  bench.kill();
});

test('a restored CronJob is adopted and a restored stream replaced, but no unrelated CronJob', async () => {
  const bench = continuousBench();
  const restored = { namespace: 'db', labels: { [backupLabel]: 'main' } };
  bench.server.store(resources.cronJob, { metadata: { ...restored, name: 'nightly', uid: 'c' } });
  bench.server.store(resources.deployment, {
    metadata: { ...restored, name: 'nightly-stream', uid: 'd' },
  });
  bench.declare(resources.etcdBackupSchedule, 'taken', nightly);
  bench.server.store(resources.cronJob, { metadata: { namespace: 'db', name: 'taken' } });
  bench.start();
  await bench.pass(3);
  bench.kill();
  const { metadata, spec } = bench.get<V1CronJob>(resources.cronJob, 'nightly') ?? {};
  assert.deepEqual(
    [metadata?.uid, metadata?.ownerReferences?.length, spec?.schedule],
    ['c', 1, nightly.schedule],
  );
  assert.notEqual(bench.stream?.metadata?.uid, 'd');
  assert.equal(bench.stream?.spec?.replicas, 1);
  assert.equal(bench.schedule('taken')?.conditions[0]?.reason, 'NameTaken');
  assert.equal(bench.get<V1CronJob>(resources.cronJob, 'taken')?.spec, undefined);
});

for (const moment of ['before', 'after']) {
  test(`a continuous schedule converges when the operator is killed ${moment} any write`, async () => {
    for (let fatal = 1, writes = 1; writes >= fatal - 1; fatal += 1) {
      const bench = continuousBench();
      writes = 0;
      bench.server.refuse = () => {
        writes += 1;
        if (writes !== fatal) return;
        bench.kill();
        if (moment === 'before') throw new Error('killed');
      };
      const runTwice = async (): Promise<void> => {
        for (let run = 0; run < 2; run += 1) {
          bench.start();
          await bench.pass(3);
          bench.kill();
        }
      };
      await runTwice();
      const job = bench.fire('nightly', 1);
      bench.finish(job);
      bench.cluster = clusterOf({}, { status: { clusterID: 'beef', endpoints } });
      await runTwice();
      assert.deepEqual(bench.names(resources.etcdBackup), [job]);
      assert.equal(bench.backup(job)?.phase, 'Completed');
      assert.match(
        JSON.stringify(bench.stream?.spec?.template),
        /beef/,
        'a restored cluster gets a new pod',
      );
      bench.editSchedule('nightly', { continuous: undefined });
      await runTwice();
      assert.deepEqual(
        [bench.stream, bench.schedule('nightly')?.conditions.map(({ type }) => type)],
        [undefined, ['Ready', 'Reconciling', 'Stalled']],
      );
    }
  });
}

test('an injected sidecar holds up neither the next attempt, the result nor the next Job', async () => {
  const bench = new Bench();
  const attempt = async (name: string, state: object) => {
    const labels = { 'batch.kubernetes.io/job-name': 'one' };
    const containerStatuses = [
      { name: 'a-proxy', state: { running: {} } },
      { name: backupContainer, state },
    ];
    const pod = { metadata: { namespace: 'db', name, labels }, status: { containerStatuses } };
    bench.server.store(resources.pod, pod);
    await bench.pass(3);
    return bench.get<V1Pod>(resources.pod, name)?.spec?.activeDeadlineSeconds;
  };
  bench.declare(resources.etcdBackup, 'one', { destination });
  bench.start();
  assert.equal(await attempt('first', { running: {} }), undefined);
  assert.equal(await attempt('first', { terminated: { exitCode: 1 } }), 1);
  bench.server.refuse = (write) => assert.doesNotMatch(write, /^delete/);
  const message = backupReportText({ backup: saved });
  assert.equal(await attempt('second', { terminated: { exitCode: 0, message } }), undefined);
  // An operator that dies after it has written the status leaves the Job to its successor.
  bench.kill();
  assert.deepEqual(bench.names(resources.job), ['one']);
  bench.server.refuse = undefined;
  bench.start();
  await bench.pass(3);
  const { status } = bench.get<{ status: EtcdBackupStatus }>(resources.etcdBackup, 'one') ?? {};
  assert.deepEqual([status?.phase, status?.revision], ['Completed', 7]);
  assert.deepEqual(bench.names(resources.job), []);
  bench.kill();
});
