import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { V1Job } from '@kubernetes/client-node';
import { FakeApiServer } from '../../../../../test/support/operator/fake-api-server.ts';
import { clusterOf, volumeOf } from '../../../../../test/support/operator/operator-fixtures.ts';
import type { EtcdCluster } from '../../../api/etcd-cluster.ts';
import { KubernetesError } from '../../../kubernetes-client/kubernetes-client.ts';
import { resources } from '../../../kubernetes-client/resources.ts';
import { readVolumes } from './read-volumes.ts';

const names = ['data-main-0-0', 'data-main-1-0'];
const nothing = { keptVolumes: [], volumes: [], workloads: [], pods: [] };
const keptVolumes = names.map((name) => {
  return { name, id: name, memberName: name.slice(5, -2), clusterUid: 'earlier', isInUse: false };
});
const restore = { destination: { pvc: { claimName: 'backups' } } };
const successor = { id: '0002bbbb', clusterID: 'c2', began: 'restored', revision: 99, time: 't' };
const dataAt = (revision: number) => ({
  clusterID: 'c1',
  memberID: `${revision}`,
  voters: ['7', '8'],
  learners: [],
  term: 2,
  index: revision,
  revision,
  writtenAt: '2026-12-23T13:00:00Z',
});

function kubernetes(seen: Parameters<typeof readVolumes>[1]) {
  const server = new FakeApiServer();
  for (const name of names)
    server.store(resources.volumeClaim, { metadata: { namespace: 'db', name, uid: name } });
  const jobs = (): readonly V1Job[] =>
    [...server.objects.values()].filter(({ kind }) => kind === 'Job');
  /** Ends the Jobs in the order of their creation. A text is the output of one that fails. */
  const finish = (...results: readonly (object | string)[]): void => {
    for (const [at, { metadata }] of jobs().entries()) {
      const result = results[at] ?? assert.fail('a Job too many');
      const terminated =
        typeof result === 'string'
          ? { exitCode: 1, message: result }
          : { exitCode: 0, message: JSON.stringify(result) };
      const name = metadata?.name ?? '';
      server.store(resources.pod, {
        metadata: { namespace: 'db', name, labels: { 'batch.kubernetes.io/job-name': name } },
        status: { containerStatuses: [{ name: 'backup', state: { terminated } }] },
      });
    }
  };
  /** Several passes, because one takes one step. */
  const read = async (cluster: EtcdCluster, nowMs = 0) => {
    const pass = () => readVolumes({ client: server, cluster, image: 'etcd-ts:1', nowMs }, seen);
    for (const _ of [1, 2]) await pass();
    return await pass();
  };
  return { server, jobs, finish, read };
}

const rebuilt = clusterOf({ bootstrap: { restore } });

for (const [sentence, result, expected] of [
  [
    'finds a successor',
    { successor },
    { kind: 'continued', clusterID: 'c1', revision: 8, successor },
  ],
  ['finds none', {}, undefined],
  ['cannot read the destination', 'access denied', { kind: 'unknown', why: 'access denied' }],
] as const) {
  test(`the comparison of kept volumes takes their highest revision, and ${sentence}`, async () => {
    const { jobs, finish, read } = kubernetes({ ...nothing, keptVolumes });
    assert.deepEqual((await read(rebuilt)).keptData, { kind: 'reading' });
    finish(dataAt(7), dataAt(8));
    assert.deepEqual((await read(rebuilt)).keptData, { kind: 'reading' });
    const [container] = jobs()[0]?.spec?.template.spec?.containers ?? [];
    assert.match(container?.args?.join(' ') ?? '', /^\/backups\/ --cluster-id=c1 --revision=8 /);
    finish(result);
    assert.deepEqual([(await read(rebuilt)).keptData, jobs()], [expected, []]);
    const edited = { ...rebuilt, metadata: { ...rebuilt.metadata, generation: 9 } };
    assert.deepEqual([(await read(edited)).keptData, jobs()], [expected, []]);
  });
}

test('Jobs that are refused or never end do not hold kept volumes up', async () => {
  const refusing = kubernetes({ ...nothing, keptVolumes });
  refusing.server.refuse = (write) => {
    if (write.includes('Job')) throw new KubernetesError(403, 'Forbidden', 'no Jobs');
  };
  assert.equal((await refusing.read(rebuilt)).keptData?.kind, 'unknown');

  const { server, jobs, finish, read } = kubernetes({ ...nothing, keptVolumes });
  await read(rebuilt);
  finish(dataAt(7), dataAt(8));
  await read(rebuilt);
  for (const job of jobs()) {
    const metadata = { ...job.metadata, creationTimestamp: new Date(0) };
    server.store(resources.job, { ...job, metadata });
  }
  assert.equal((await read(rebuilt, 119_000)).keptData?.kind, 'reading');
  assert.deepEqual([(await read(rebuilt, 121_000)).keptData?.kind, jobs()], ['unknown', []]);
});

test('the volume of a withdrawn restore is read again after each change of the spec', async () => {
  const cluster = clusterOf({}, { status: { clusterID: 'c1' } });
  const volume = { ...volumeOf(cluster, 'main-0'), name: 'data-main-0-0', replaces: 'c1' };
  const { finish, read } = kubernetes({ ...nothing, volumes: [volume] });
  const kindAt = async (generation: number) => {
    const { volumeReadings } = await read({
      ...cluster,
      metadata: { ...cluster.metadata, generation },
    });
    return volumeReadings?.get(volume.id)?.kind;
  };
  assert.equal(await kindAt(3), undefined);
  finish({});
  assert.deepEqual([await kindAt(3), await kindAt(5)], ['empty', undefined]);
  finish(dataAt(7));
  assert.equal(await kindAt(5), 'data');
});
