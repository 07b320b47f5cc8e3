import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterOf, templateOf } from '../../../test/support/operator/operator-fixtures.ts';
import { doing, formed, run } from '../../../test/support/operator/reconcile-rows.ts';
import { readWorkload } from '../kubernetes-client/read-objects.ts';
import { memberStatefulSet } from '../resources/member-stateful-set.ts';

const cluster = clusterOf({ size: 3 }, formed);
const address = { peerUrl: 'http://old.example:2380', clientUrl: 'http://old.example:2379' };
const listed = { peerUrls: [address.peerUrl] };
/** A member whose name, URLs and workload follow no pattern. */
const members = {
  'main-0': {},
  'main-1': {},
  zebra: { listed, workload: { name: 'zoo', address } },
};
const recorded = { ...cluster, status: run(cluster, members).status };

test('the status records each member’s URLs, workload and volume', () => {
  const { peerURL, clientURL, workload, volume } =
    recorded.status.members.find(({ name }) => name === 'zebra') ?? {};
  assert.deepEqual(
    [peerURL, clientURL, workload, volume],
    [address.peerUrl, address.clientUrl, 'zoo', 'data-zebra-0'],
  );
  assert.equal(recorded.status.phase, 'Healthy');
});

test('a deleted workload comes back with the recorded identity', () => {
  const gone = { listed, workload: false, pod: false, report: false } as const;
  const { actions } = run(recorded, { ...members, zebra: gone });
  const plan = actions.find((one) => one.kind === 'ensure-member')?.member;
  assert.ok(plan);
  const statefulSet = memberStatefulSet(cluster, plan);
  const read = readWorkload(statefulSet);
  assert.deepEqual([read.memberName, read.name, read.address], ['zebra', 'zoo', address]);
  assert.deepEqual(read.template, JSON.parse(JSON.stringify(templateOf(cluster))));
  assert.match(JSON.stringify(statefulSet), /"claimName":"data-zebra-0"/);
  assert.equal(
    doing(run(cluster, { ...members, zebra: gone })),
    'add-learner main-2',
    'without a record it is foreign',
  );
});
