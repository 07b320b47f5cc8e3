import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  hashOf,
  inputOf,
  type MemberOptions,
  observedOf,
  planOf,
  podSettings,
  templateOf,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { doing, formed, settled } from '../../../../test/support/operator/reconcile-rows.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { reconcile } from '../../reconcile.ts';
import { memberStatefulSet, readTemplate } from '../../resources/member-stateful-set.ts';
import { dependsOnPolicies } from './default-requests.ts';

const defaultRequests = { cpu: '50m', memory: '192Mi' };
const changed = { cpu: '1', memory: '1Gi' };
type Members = Record<string, MemberOptions>;

function pass(
  cluster: EtcdCluster,
  members: Members,
  governedResources: readonly string[] | undefined,
  setting = defaultRequests,
) {
  const observed = observedOf(cluster, members, {
    objects: settled(cluster, 3),
    governedResources,
  });
  const settings = { ...podSettings, defaultRequests: setting };
  return reconcile({ ...inputOf(cluster, observed), settings });
}

/** Three members that were created with these requests, by what their StatefulSet records. */
function running(requests: typeof defaultRequests | undefined): Members {
  const cluster = clusterOf({}, formed);
  const plan = { ...planOf(cluster, 'main-0', []), defaultRequests: requests };
  const template = readTemplate(memberStatefulSet(cluster, plan).metadata);
  const templateHash = hashOf(cluster, { defaultRequests: requests });
  const { bootstrap } = plan;
  const member = { workload: { template, templateHash, bootstrap }, pod: { templateHash } };
  return { 'main-0': member, 'main-1': member, 'main-2': member };
}

test("a new cluster gets the requests that the namespace's policies leave open", () => {
  for (const [governed, expected] of [
    [[], defaultRequests],
    [['memory', 'storage'], { cpu: '50m' }],
    [['cpu', 'memory'], undefined],
    [undefined, undefined],
  ] as const) {
    const { state, status } = pass(clusterOf({}), {}, governed);
    assert.deepEqual(
      [state.template.defaultRequests, status.defaultRequests],
      [expected, expected],
    );
  }
});

test('a request or a limit in the manifest takes the place of the default', () => {
  for (const [resources, requests] of [
    [{}, defaultRequests],
    [{ limits: { memory: '128Mi' } }, { cpu: '50m' }],
    [{ requests: { cpu: 0 } }, { cpu: 0, memory: '192Mi' }],
    [{ limits: { cpu: '10m', memory: '128Mi' } }, undefined],
  ] as const) {
    const cluster = clusterOf({ podTemplate: { spec: { resources } } });
    const plan = { ...planOf(cluster, 'main-0', []), defaultRequests };
    const [container] = memberStatefulSet(cluster, plan).spec?.template.spec?.containers ?? [];
    assert.deepEqual(container?.resources, { ...resources, ...(requests && { requests }) });
  }
});

test('neither another setting nor a lost status restarts a member', () => {
  for (const requests of [undefined, defaultRequests]) {
    for (const status of [undefined, { ...formed.status, defaultRequests: requests }]) {
      const cluster = clusterOf({}, status && { status });
      const members = running(requests);
      const result = pass(cluster, members, [], changed);
      assert.deepEqual(
        [result.status.updatedMembers, result.status.defaultRequests],
        [3, requests],
      );
      assert.equal(dependsOnPolicies(inputOf(cluster, observedOf(cluster, members))), false);
    }
  }
});

test('a cluster that has lost its workloads comes back as it was', () => {
  for (const requests of [undefined, defaultRequests]) {
    const cluster = clusterOf({}, { status: { ...formed.status, defaultRequests: requests } });
    assert.deepEqual(pass(cluster, {}, [], changed).state.template.defaultRequests, requests);
  }
});

test('a pod that a later LimitRange refuses is started without the default, for good', () => {
  const cluster = clusterOf({}, { status: { ...formed.status, defaultRequests } });
  const members = running(defaultRequests);
  const workload = { ...(members['main-1']?.workload as object), refusal: 'above its limit' };
  const refused: Members = { ...members, 'main-1': { workload, pod: false } };
  assert.equal(dependsOnPolicies(inputOf(cluster, observedOf(cluster, refused))), true);
  assert.deepEqual(pass(cluster, refused, undefined).status.defaultRequests, defaultRequests);
  const result = pass(cluster, refused, ['cpu', 'memory']);
  assert.equal(doing(result), 'ensure-member main-1');
  const later = pass(clusterOf({}, { status: result.status }), members, undefined);
  assert.equal(later.state.templateHash, hashOf(cluster, templateOf(cluster)));
});
