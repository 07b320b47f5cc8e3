import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../../../test/support/manual-clock.ts';
import { FakeApiServer } from '../../../../../test/support/operator/fake-api-server.ts';
import { clusterOf, planOf } from '../../../../../test/support/operator/operator-fixtures.ts';
import { resources } from '../../../kubernetes-client/resources.ts';
import { memberStatefulSet } from '../../../resources/member-stateful-set.ts';
import { DeletedClaims } from './deleted-claims.ts';

test("only the retained volume of a member's claim counts, until that is back", async () => {
  const [server, cluster, claimName] = [new FakeApiServer(), clusterOf({}), 'data-main-0-0'];
  const statefulSets = [
    memberStatefulSet(cluster, planOf(cluster, 'main-0', ['main-0']), 'OnDelete'),
  ];
  for (const [name, uid, persistentVolumeReclaimPolicy] of [
    ['own', 'disk-main-0', 'Retain'],
    ['earlier', 'other', 'Retain'],
    ['doomed', 'disk-main-0', 'Delete'],
  ] as const) {
    const spec = { persistentVolumeReclaimPolicy, claimRef: { name: claimName, uid } };
    server.store(resources.volume, { metadata: { name }, spec });
  }
  const left = new DeletedClaims(server, new ManualClock());
  const read = (...volumeClaims: object[]) => left.read(cluster, { statefulSets, volumeClaims });
  assert.equal(await read({ metadata: { uid: 'disk-main-0' } }), undefined);
  assert.deepEqual(await read(), [{ kind: 'retained', claimName, volumeName: 'own' }]);
  server.store(resources.volumeClaim, { metadata: { namespace: 'db', name: claimName } });
  assert.deepEqual(await read(), [{ kind: 'recreated', claimName }]);
});
