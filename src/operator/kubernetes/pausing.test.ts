import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FormedCluster } from '../../../test/support/operator/formed-cluster.ts';
import { reconcileAnnotation } from '../api/etcd-cluster.ts';
import { resources } from '../kubernetes-client/resources.ts';

test('a pause also stops the pass that is already running', async (t) => {
  await using formed = await FormedCluster.start({ size: 3, fastFailover: { enabled: false } });
  const { server } = formed;
  const patch = server.mergePatch.bind(server);
  const scaled = { namespace: 'db', name: 'main-1' };
  // The pause arrives after the pass has announced its plan and before it acts.
  t.mock.method(server, 'mergePatch', async (...args: Parameters<typeof patch>) => {
    const answer = await patch(...args);
    if (!JSON.stringify(args[2]).includes('PuttingBack')) return answer;
    const metadata = { annotations: { [reconcileAnnotation]: 'disabled' } };
    return await patch(resources.etcdCluster, args[1], { metadata });
  });
  await patch(resources.statefulSet, scaled, { spec: { replicas: 0 } });
  await formed.passUntil('the cluster is paused', () => formed.status?.phase === 'Paused');
  assert.equal(formed.workload(scaled.name)?.spec?.replicas, 0);
});
