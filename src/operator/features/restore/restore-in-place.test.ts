import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { V1PersistentVolumeClaim } from '@kubernetes/client-node';
import { FakeApiServer } from '../../../../test/support/operator/fake-api-server.ts';
import { FormedCluster } from '../../../../test/support/operator/formed-cluster.ts';
import {
  bootstrapOf,
  clusterOf,
  startMs,
  volumeOf,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { doing, run } from '../../../../test/support/operator/reconcile-rows.ts';
import { conditionIn } from '../../api/conditions.ts';
import type { ObservedPod } from '../../core/observed.ts';
import { KubernetesError } from '../../kubernetes-client/kubernetes-client.ts';
import { resources } from '../../kubernetes-client/resources.ts';
import { kubectlAdvice } from '../../resources/pod-settings.ts';
import { withClaimRefusal } from '../admission/io/admit-restore.ts';

const source = { destination: { pvc: { claimName: 'backups' } }, name: 'b' };
const quota = 'exceeded quota: disks, requested: requests.storage=1Gi';
const withdrawal = kubectlAdvice.patch(clusterOf({}), { restore: null });

test('no member stops for a restore until the API server admits its claim', async () => {
  await using formed = await FormedCluster.start({ size: 3, fastFailover: { enabled: false } });
  const { server } = formed;
  server.refuse = (write) => {
    if (write.includes('PersistentVolumeClaim')) throw new KubernetesError(403, 'Forbidden', quota);
  };
  formed.change({ restore: { ...source, replaces: formed.status?.clusterID } });
  const trial = { namespace: 'db', name: 'main-restore-trial' };
  const kinds = () => [...server.objects.values()].map(({ kind }) => kind);
  await formed.passUntil('a trial', () => kinds().includes('Job'));
  const status = { conditions: [{ type: 'Complete', status: 'True' }] };
  await server.mergePatch(resources.job, trial, { status }, 'status');

  const stall = () => conditionIn(formed.status, 'Stalled');
  await formed.passUntil('a stall', () => stall()?.status === 'True');
  assert.match(stall()?.message ?? '', /^spec.restore has stopped no member: .*exceeded quota/);
  assert.equal(formed.status?.remedies?.at(-1)?.command, withdrawal);
  assert.equal(formed.status.restoring, undefined);
  assert.ok(formed.workload('main-0'));

  server.refuse = undefined;
  await formed.passUntil('the restore', () => formed.status?.restoring, 1_000);
});

test('the claim that is tried is as large as the largest old one, and is not stored', async (t) => {
  const cluster = clusterOf(
    { restore: { ...source, replaces: 'c1' } },
    { status: { clusterID: 'c1' } },
  );
  const server = new FakeApiServer();
  const create = t.mock.method(server, 'create');
  const volumes = [{ ...volumeOf(cluster, 'main-0'), sizeRequest: '50Gi' }];
  const trial = {
    uid: 'u',
    hash: '',
    state: 'passed',
    message: '',
    isBeingDeleted: false,
  } as const;
  assert.equal(await withClaimRefusal(server, cluster, { volumes }, trial), trial);
  const claim: V1PersistentVolumeClaim | undefined = create.mock.calls[0]?.arguments[1];
  assert.equal(claim?.spec?.resources?.requests?.['storage'], '50Gi');
  assert.equal(server.objects.size, 0);
});

test('a refusal after the members have stopped says so, and gives the way back if there is one', () => {
  const restore = { ...source, replaces: 'c1' };
  const parsed = clusterOf({ restore }).spec.restore ?? assert.fail();
  const status = { clusterID: 'c1', restoring: { replaces: 'c1', source: parsed } };
  const cluster = clusterOf({ restore }, { status });
  const refusedWrites = [{ what: 'creating the volume of main-0', why: quota, atMs: 0 }];
  const old = {
    memberName: 'main-0',
    name: 'data-main-0-0',
    id: 'd',
    clusterId: 'c1',
    removal: '',
  };
  const told = (replacedVolumes: readonly (typeof old)[]) => {
    const { status } = run(cluster, {}, { refusedWrites, replacedVolumes });
    assert.match(
      conditionIn(status, 'Stalled')?.message ?? '',
      /^no member serves.*exceeded quota/,
    );
    return status.remedies?.map(({ command }) => command);
  };
  const edit = 'kubectl edit etcdcluster -n db main';
  assert.deepEqual([told([old]), told([])], [[edit, withdrawal], [edit]]);
});

for (const [sentence, token, expected] of [
  ['a late workload of the replaced cluster gets no pod in memory', '', 'delete-member main-0'],
  ['a founder of the restored cluster gets its pod in memory', '-after-c1', 'record-volume main-0'],
] as const) {
  test(sentence, () => {
    const spec = { restore: { ...source, replaces: 'c1' }, storageSpec: { medium: 'Memory' } };
    const restoring = { replaces: 'c1', source: clusterOf(spec).spec.restore ?? assert.fail() };
    const cluster = clusterOf(spec, { status: { clusterID: 'c1', restoring } });
    const initialClusterToken = cluster.metadata.uid + token;
    const bootstrap = { ...bootstrapOf(clusterOf(spec), ['main-0']), initialClusterToken };
    const workload = { bootstrap, volumeId: '' };
    const member = { workload, pod: { isGated: true }, report: false } as const;
    assert.equal(doing(run(cluster, { 'main-0': member })), expected);
  });
}

/** A pass after `spec.restore` was removed, with the founder's pod in this state. */
function withdrawnBeside(pod: Partial<ObservedPod>) {
  const parsed = clusterOf({ restore: { ...source, replaces: 'c1' } }).spec.restore;
  const restoring = { replaces: 'c1', source: parsed ?? assert.fail() };
  const cluster = clusterOf({}, { status: { clusterID: 'c1', restoring } });
  const initialClusterToken = `${cluster.metadata.uid}-after-c1`;
  const bootstrap = { ...bootstrapOf(clusterOf({}), ['main-0']), initialClusterToken };
  const workload = { bootstrap, createdMs: startMs - 900_000 };
  const old = { memberName: 'main-0', name: 'old', id: 'd', clusterId: 'c1', removal: '' };
  const member = { workload, pod: { isReady: false, ...pod }, report: false } as const;
  return run(cluster, { 'main-0': member }, { replacedVolumes: [old] });
}

const waiting = (reason: string) => ({ container: { state: 'waiting', reason } as const });
const creating = waiting('ContainerCreating');
const later = { createdMs: startMs - 10_000 };
for (const [sentence, pod, isStopped] of [
  ['stops the first pod before it starts', { ...creating, createdMs: startMs - 899_000 }, true],
  ['waits for a later pod, which may find data that has served', { ...creating, ...later }, false],
  ['stops a later pod that stays unstarted', { ...creating, createdMs: startMs - 600_000 }, true],
  ['stops a later pod that no node takes', { ...waiting('Unschedulable'), ...later }, true],
  ['stops a later pod whose download fails', { ...waiting('CrashLoopBackOff'), ...later }, true],
] as const) {
  test(`a withdrawn restore ${sentence}`, () => {
    const { actions } = withdrawnBeside(pod);
    const kinds = actions.map(({ kind }) => kind);
    assert.equal(kinds.includes('delete-member'), isStopped);
  });
}

test('a download that runs does not close the way back, but a server that runs does', () => {
  const running = { container: { state: 'running', startedMs: startMs } } as const;
  const downloading = withdrawnBeside({ ...running, restoringSinceMs: startMs });
  assert.equal(downloading.status.restoring?.mayHaveServed, undefined);
  assert.match(doing(downloading), /resumes only if that fails/);
  assert.equal(withdrawnBeside(running).status.restoring?.mayHaveServed, true);
});

for (const [sentence, reading, expected] of [
  ['waits until its volume is read', undefined, /^wait: .* so it is being read/],
  [
    'ends once its volume is known to be empty',
    { kind: 'empty' },
    /^set-volume-aside .*take-volume-back/,
  ],
  ['keeps a volume with data', { kind: 'data' }, /can no longer be reverted/],
  [
    'keeps a volume that cannot be read',
    { kind: 'unreadable', why: 'no node' },
    /cannot be read: no node/,
  ],
] as const) {
  test(`a withdrawn restore without a pod ${sentence}`, () => {
    const cluster = clusterOf({}, { status: { clusterID: 'c1' } });
    const volume = { ...volumeOf(cluster, 'main-0'), replaces: 'c1' };
    const old = { memberName: 'main-0', name: 'old', id: 'd', clusterId: 'c1', removal: '' };
    const volumeReadings = new Map(reading && [[volume.id, reading]]);
    const observed = { volumes: [volume], replacedVolumes: [old], volumeReadings };
    assert.match(doing(run(cluster, {}, observed)), expected);
  });
}
