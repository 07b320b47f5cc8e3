/** The server has every method of etcd's services. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { services } from '../../src/proto/generated/descriptors.ts';
import { EtcdClient } from '../support/etcd-client.ts';
import { withCluster } from '../support/processes/process-cluster.ts';

const skip = process.env['SERVER'] === 'etcd' ? 'about etcd-ts only' : false;
const unimplemented = 12;

async function isMissing(client: EtcdClient, path: string): Promise<boolean> {
  try {
    await client.call(path, new Uint8Array(0), (bytes) => bytes);
    return false;
  } catch (error) {
    return (error as { code?: number }).code === unimplemented;
  }
}

test('no method is answered with Unimplemented', { skip }, async (t) => {
  await withCluster(t, { size: 1 }, async (cluster) => {
    // Call them concurrently, because a stream called as a unary method runs until its timeout.
    const client = new EtcdClient(cluster.member(0).endpoint, 10_000);
    const paths = services.flatMap(({ methods }) => methods.map(({ path }) => path));
    const answers = await Promise.all(paths.map((path) => isMissing(client, path)));
    client.close();
    const missing = paths
      .filter((_, i) => answers[i])
      .map((path) => path.slice(path.indexOf('.') + 1));
    assert.deepEqual(missing, []);
  });
});
