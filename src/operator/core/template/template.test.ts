import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  hashOf,
  templateOf,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { formed, run, testRows } from '../../../../test/support/operator/reconcile-rows.ts';
import type { MemberTemplate } from '../member-plan.ts';

const spec = { size: 1, etcdOptions: ['--snapshot-count=5'] };
const cluster = clusterOf(spec, formed);
const template = templateOf(cluster);

function running(templateHash: string, recorded?: MemberTemplate) {
  return {
    'main-0': { workload: { templateHash, template: recorded }, pod: { templateHash } },
  };
}

const older = { ...template, etcdOptions: [] };
const restart = 'ensure-member main-0';
testRows([
  ['a member that records no template restarts', cluster, running('other'), restart],
  [
    'a member that an older operator rendered otherwise stays',
    cluster,
    running('other', template),
    'nothing',
  ],
  ['a member with another template restarts', cluster, running('other', older), restart],
]);

test('the last good template stays while a new one is not healthy everywhere', () => {
  const { lastGoodTemplate } = run(cluster, running(hashOf(cluster))).status;
  assert.equal(lastGoodTemplate?.template, JSON.stringify(template));
  const next = clusterOf(
    { ...spec, image: 'broken', updateStrategy: { canaryDuration: '0s' } },
    { status: { clusterID: 'c1', lastGoodTemplate } },
  );
  const { workload, pod } = running(hashOf(next))['main-0'];
  const stuck = { 'main-0': { workload, pod: { ...pod, isReady: false } } };
  assert.deepEqual(run(next, stuck).status.lastGoodTemplate, lastGoodTemplate);
  assert.equal(run(next, running(hashOf(next))).status.lastGoodTemplate?.image, 'broken');
});

test('a cluster whose workloads are all gone comes back with its image, not the operator’s', () => {
  const lastGoodTemplate = { hash: '', image: 'registry.example/etcd-ts:v0.0.1', template: '' };
  const gone = { workload: false, pod: false, report: false, listed: false } as const;
  const { actions } = run(clusterOf(spec, { status: { clusterID: 'c1', lastGoodTemplate } }), {
    'main-0': gone,
  });
  assert.equal(
    actions.find((one) => one.kind === 'ensure-member')?.member.image,
    lastGoodTemplate.image,
  );
});
