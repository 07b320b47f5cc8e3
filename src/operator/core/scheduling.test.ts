import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterOf } from '../../../test/support/operator/operator-fixtures.ts';
import { readNode } from './observed/placement.ts';
import type { ObservedPod } from './observed.ts';
import { hasAntiAffinityConflict } from './scheduling.ts';
import type { StepInput } from './step.ts';

const topologyKey = 'kubernetes.io/hostname';
const node = readNode({ metadata: { name: 'a', labels: { [topologyKey]: 'a' } } });
const named = (name: string) => ({ matchLabels: { 'kubernetes.io/metadata.name': name } });

/** Whether a running member, whose label `track` is `blue`, keeps the next pod of another away. */
function repelsWith(scope: object, nextTrack = 'blue'): boolean {
  const labelSelector = { matchLabels: { 'etcd-ts.dev/cluster': 'main' } };
  const rules = [{ topologyKey, labelSelector, ...scope }];
  const affinity = { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: rules } };
  const onTrack = (track: string) =>
    clusterOf({ podTemplate: { metadata: { labels: { track } }, spec: { affinity } } });
  const workloads = [{ memberName: 'main-0', template: onTrack('blue').spec }];
  const observed = { nodes: new Map([['a', node]]), workloads };
  const input = { cluster: onTrack(nextTrack), observed } as unknown as StepInput;
  return hasAntiAffinityConflict(
    input,
    { memberName: 'main-0', nodeName: 'a' } as ObservedPod,
    node,
  );
}

for (const [scope, isRepelled] of [
  [{}, true],
  [{ namespaces: [] }, true],
  [{ namespaces: ['other', 'db'] }, true],
  [{ namespaces: ['other'] }, false],
  [{ namespaceSelector: {} }, true],
  [{ namespaces: ['other'], namespaceSelector: named('db') }, true],
  [{ namespaceSelector: named('other') }, false],
  [{ namespaceSelector: { matchExpressions: [{ key: 'team', operator: 'DoesNotExist' }] } }, false],
  [{ matchLabelKeys: ['track', 'pod-template-hash'] }, true],
  [{ matchLabelKeys: ['controller-revision-hash'] }, false],
  [{ mismatchLabelKeys: ['etcd-ts.dev/member', 'absent'] }, true],
  [{ mismatchLabelKeys: ['track'] }, false],
] as const) {
  test(`an anti-affinity with ${JSON.stringify(scope)} ${isRepelled ? 'keeps' : 'is not known to keep'} members apart`, () => {
    assert.equal(repelsWith(scope), isRepelled);
  });
}

test('label keys compare the running pod with the next one', () => {
  assert.equal(repelsWith({ matchLabelKeys: ['track'] }, 'green'), false);
  assert.equal(repelsWith({ mismatchLabelKeys: ['track'] }, 'green'), true);
});
