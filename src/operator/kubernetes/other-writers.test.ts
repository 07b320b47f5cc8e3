import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FormedCluster } from '../../../test/support/operator/formed-cluster.ts';
import { resources } from '../kubernetes-client/resources.ts';
import { OtherWriters } from './other-writers.ts';

test('an operator warns of another that keeps changing the status, and not of its own writes', async () => {
  await using formed = await FormedCluster.start({ size: 3, fastFailover: { enabled: false } });
  const { server } = formed;
  const warnings = () => server.notes.filter(({ reason }) => reason === 'SecondOperator').length;
  const overwrite = async () => {
    const [at, status] = [{ namespace: 'db', name: 'main' }, { ready: 'of another' }];
    await server.mergePatch(resources.etcdCluster, at, { status }, 'status');
    await formed.passUntil('our status', () => formed.status?.ready !== status.ready, 1_000);
    return warnings();
  };
  const counts = [await overwrite(), await overwrite(), await overwrite(), await overwrite()];
  assert.deepEqual(counts, [0, 0, 1, 1]);
});

test('rare changes, and own writes whose answers were lost, are no second operator', async () => {
  const writers = new OtherWriters();
  for (let count = 0; count < 9; count += 1) {
    assert.equal(writers.isFoundIn({ count }, count * 400_000), false);
  }
  for (let count = 10; count < 19; count += 1) {
    await assert.rejects(writers.watch(Promise.reject(new Error('no answer'))));
    assert.equal(writers.isFoundIn({ count }, 3_200_000 + count), false);
  }
});
