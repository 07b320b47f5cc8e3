import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { V1Job } from '@kubernetes/client-node';
import { ManualClock } from '../../../../../test/support/manual-clock.ts';
import { FakeApiServer } from '../../../../../test/support/operator/fake-api-server.ts';
import { clusterOf } from '../../../../../test/support/operator/operator-fixtures.ts';
import { silentLog } from '../../../../base/log.ts';
import { KubernetesError } from '../../../kubernetes-client/kubernetes-client.ts';
import { inNamespace } from '../../../kubernetes-client/namespaced-client.ts';
import { resources } from '../../../kubernetes-client/resources.ts';
import { backupContainer } from '../backup-pod.ts';
import { BackupCaches } from './backup-caches.ts';
import { BackupObjects } from './backup-objects.ts';
import { RestoreTrials } from './restore-trials.ts';

const destination = { s3: { bucket: 'backups' }, prefix: 'main', secretRef: { name: 's3' } };
const restore = { destination, name: 'b', replaces: 'c1' };
const podTemplate = { spec: { resources: { limits: { memory: '1Gi', 'hugepages-2Mi': '4Mi' } } } };
const cluster = clusterOf({ restore, podTemplate }, { status: { clusterID: 'c1' } });
const source = cluster.spec.restore ?? assert.fail('it was not read');
const begin = { kind: 'try-restore', source, image: 'i' } as const;
const named = { namespace: 'db', name: 'main-restore-trial' };

function bench() {
  const server = new FakeApiServer();
  const clock = new ManualClock();
  const nothing = () => {};
  const caches = new BackupCaches(
    { client: server, clock, log: silentLog, namespaces: [] },
    nothing,
  );
  const objects = new BackupObjects(inNamespace(server, 'db'), caches, nothing);
  // As at the API server, a change gives the Job a new version.
  let version = 1_000;
  const change = (job: V1Job) => {
    const metadata = { ...job.metadata, resourceVersion: `${(version += 1)}` };
    caches.of(resources.job)?.put({ ...job, metadata });
  };
  return { server, clock, change, objects, trials: new RestoreTrials(clock) };
}

test('a trial Job restores as a member would, and its pod reports the result', async () => {
  const { server, change, objects, trials } = bench();
  assert.equal(await trials.observe(objects, cluster), undefined);
  await trials.execute(objects, cluster, begin);
  await trials.execute(objects, cluster, begin);
  const job = (await server.get<V1Job>(resources.job, named)) ?? assert.fail('there is no Job');
  const pod = job.spec?.template.spec;
  const [container] = pod?.containers ?? [];
  assert.deepEqual(container?.command, ['etcd-ts', 'backup', 'restore']);
  assert.deepEqual(container.args, ['s3://backups/main/b.snapshot', '--data-dir=/tmp/trial']);
  assert.deepEqual(container.envFrom, [{ secretRef: { name: 's3' } }]);
  assert.deepEqual(container.resources?.requests, { memory: '0' });
  assert.equal((await trials.observe(objects, cluster))?.state, 'running');

  const terminated = { exitCode: 1, reason: 'Error', message: 'its checksum is not the one\n' };
  const status = { containerStatuses: [{ name: backupContainer, state: { terminated } }] };
  const labels = { 'batch.kubernetes.io/job-name': named.name };
  server.store(resources.pod, { metadata: { namespace: 'db', name: 'p', labels }, status });
  const again = await trials.observe(objects, cluster);
  assert.equal(again?.state, 'running');
  assert.match(again.message, /will be retried: its checksum/);
  const failed = { conditions: [{ type: 'Failed', status: 'True' }] };
  change({ ...job, status: failed });
  const found = await trials.observe(objects, cluster);
  assert.equal(found?.state, 'failed');
  assert.match(
    found.message,
    /^its checksum is not the one; to try again: kubectl delete job -n db/,
  );
  await trials.execute(objects, cluster, { kind: 'end-trial', uid: found.uid });
  assert.equal(await trials.observe(objects, cluster), undefined);
});

test('a rejected Job is reported and retried without failing the pass', async () => {
  const { server, clock, objects, trials } = bench();
  server.refuse = () => {
    throw new KubernetesError(403, 'Forbidden', 'exceeded quota: jobs');
  };
  await trials.execute(objects, cluster, begin);
  const trial = await trials.observe(objects, cluster);
  assert.deepEqual([trial?.uid, trial?.message], ['', 'exceeded quota: jobs']);
  server.refuse = undefined;
  clock.advance(15_000);
  assert.equal(await trials.observe(objects, cluster), undefined);
});

test('an unrelated Job is left alone', async () => {
  const { server, objects, trials } = bench();
  server.store(resources.job, { metadata: named });
  const trial = await trials.observe(objects, cluster);
  assert.equal(trial?.uid, '');
  assert.match(trial.message, /unrelated Job is already named main-restore-trial/);
});

test('a trial without a pod, past its deadline or refused with candidates says so', async () => {
  const { server, clock, change, objects, trials } = bench();
  await trials.execute(objects, cluster, begin);
  const made = (await server.get<V1Job>(resources.job, named)) ?? assert.fail('there is no Job');
  const job = {
    ...made,
    metadata: { ...made.metadata, creationTimestamp: new Date(clock.wallMs()) },
  };
  change(job);
  assert.equal((await trials.observe(objects, cluster))?.message, '');
  clock.advance(20_000);
  const podless = await trials.observe(objects, cluster);
  assert.equal(podless?.mayLackRequests, true);
  assert.match(podless.message, /gets no pod.*kubectl describe job -n db/);

  const choices = ['a', 'b', 'c', 'd'].map((id) => `--history=${id.repeat(8)}`);
  const message = `reading\nError: choose one:\n  ${choices.join('\n  ')}\n`;
  const state = { terminated: { exitCode: 1, message } };
  const status = { containerStatuses: [{ name: backupContainer, state }] };
  const labels = { 'batch.kubernetes.io/job-name': named.name };
  server.store(resources.pod, { metadata: { namespace: 'db', name: 'p', labels }, status });
  const conditions = [{ type: 'Failed', status: 'True', reason: 'DeadlineExceeded' }];
  change({ ...job, status: { conditions } });
  assert.equal(
    (await trials.observe(objects, cluster))?.message.split('; to try again')[0],
    `not done within spec.restore.timeout (7200 s): Error: choose one: ${choices.join('; ')}`,
  );
});

test('a trial is judged by the pod that the platform made, with its sidecar and limits', async () => {
  const { server, objects, trials } = bench();
  await trials.execute(objects, cluster, begin);
  const after = (terminated: object, status: object = {}) => {
    const labels = { 'batch.kubernetes.io/job-name': named.name };
    const limits = { 'ephemeral-storage': '1Gi', memory: '512Mi' };
    const containerStatuses = [
      { name: 'a-proxy', state: { running: {} } },
      { name: backupContainer, state: { terminated } },
    ];
    const pod = {
      metadata: { namespace: 'db', name: 'p', labels },
      spec: { containers: [{ name: 'a-proxy' }, { name: backupContainer, resources: { limits } }] },
      status: { ...status, containerStatuses },
    };
    server.store(resources.pod, pod);
    return trials.observe(objects, cluster);
  };
  const evicted = await after(
    { exitCode: 137 },
    { phase: 'Failed', reason: 'Evicted', message: 'Full. ' },
  );
  assert.match(`${evicted?.message}`, /Evicted: Full. .*ephemeral-storage limit is 1Gi/);
  const killed = await after({ exitCode: 137, reason: 'OOMKilled' });
  assert.match(`${killed?.message}`, /OOMKilled.*memory limit is 512Mi/);
  assert.equal((await after({ exitCode: 0 }))?.state, 'passed');
  assert.deepEqual(server.writes, ['patch Pod p']);
});
