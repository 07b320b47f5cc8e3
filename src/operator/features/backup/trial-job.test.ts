import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { V1Pod } from '@kubernetes/client-node';
import { clusterOf, planOf, startMs } from '../../../../test/support/operator/operator-fixtures.ts';
import { formed, run } from '../../../../test/support/operator/reconcile-rows.ts';
import { matchesLabels } from '../../core/scheduling.ts';
import { leftoversOf, memberTargets, observeObjects } from '../../kubernetes/observe-kubernetes.ts';
import { labelKeys } from '../../resources/labels.ts';
import { memberPodTemplate } from '../../resources/member-pod.ts';
import { disruptionBudget } from '../membership/disruption-budget.ts';
import { clientService, peerService } from '../membership/services.ts';
import { readTrial } from './read-trial.ts';
import { trialJob } from './trial-job.ts';

const destination = { azure: { account: 'shop', container: 'backups' } };

function restoring(podTemplate: object = {}, more: object = {}) {
  const request = { replaces: 'c1', latest: true, destination, ...more };
  const cluster = clusterOf({ podTemplate, restore: request }, formed);
  const restore = cluster.spec.restore ?? assert.fail();
  const job = trialJob(cluster, restore, 'image') ?? assert.fail();
  const founder = memberPodTemplate(cluster, { ...planOf(cluster, 'main-0', ['main-0']), restore });
  return { cluster, restore, job, founder, trial: job.spec?.template ?? assert.fail() };
}

const marks = (value: string) => ({
  labels: { team: value, [value]: 'yes', 'app.kubernetes.io/component': value },
  annotations: { role: value },
});

test('a trial has the labels, account, user and nodes of the pod that will download', () => {
  const nodeSelectorTerms = [{ matchExpressions: [{ key: 'pool', operator: 'Exists' }] }];
  const nodeAffinity = { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } };
  const own = {
    metadata: marks('own'),
    spec: { serviceAccountName: 'own', affinity: { nodeAffinity } },
  };
  const lent = {
    podMetadata: marks('lent'),
    serviceAccountName: 'lent',
    securityContext: { runAsUser: 7 },
  };
  const accessOf = ({ metadata, spec }: V1Pod) => ({
    labels: { ...metadata?.labels, [labelKeys.member]: '', [labelKeys.clusterUid]: '' },
    role: metadata?.annotations?.['role'],
    account: spec?.serviceAccountName,
    user: spec?.securityContext,
    nodes: spec?.affinity?.nodeAffinity,
  });
  for (const [podTemplate, more] of [[], [own], [{}, lent], [own, lent]]) {
    const { trial, founder } = restoring(podTemplate, more);
    assert.deepEqual(accessOf(trial), accessOf(founder));
    assert.equal(trial.metadata?.labels?.['azure.workload.identity/use'], 'true');
  }
});

test('no Service, budget or default placement rule takes a trial for a member', () => {
  const { cluster, trial, founder } = restoring();
  const { affinity, topologySpreadConstraints = [] } = founder.spec ?? {};
  const avoided = affinity?.podAntiAffinity?.preferredDuringSchedulingIgnoredDuringExecution ?? [];
  const selectors = [
    ...[clientService(cluster), peerService(cluster)].map(({ spec }) => ({
      matchLabels: spec?.selector ?? {},
    })),
    disruptionBudget(cluster, 'all').spec?.selector,
    ...topologySpreadConstraints.map(({ labelSelector }) => labelSelector),
    ...avoided.map(({ podAffinityTerm }) => podAffinityTerm.labelSelector),
  ];
  const selecting = ({ metadata }: V1Pod) =>
    selectors.filter((selector) => matchesLabels(selector, metadata?.labels ?? {})).length;
  assert.deepEqual([selecting(founder), selecting(trial)], [7, 0]);
  assert.equal(trial.spec?.readinessGates?.length, 1);
});

test('the operator takes a trial neither for a member nor for a leftover', () => {
  const { cluster, trial } = restoring();
  const ownerReferences = [{ apiVersion: 'batch/v1', kind: 'Job', name: 'trial', uid: 'job' }];
  const pod = {
    metadata: { labels: trial.metadata?.labels ?? {}, ownerReferences },
    status: { podIP: '192.0.2.1' },
  };
  const found = { pods: [pod], statefulSets: [], volumeClaims: [], others: [], nodes: undefined };
  assert.deepEqual(observeObjects(cluster, found).pods, []);
  assert.deepEqual(memberTargets(cluster, found, []), []);
  assert.deepEqual(leftoversOf(cluster, found).leaving, []);
});

test('under required anti-affinity a trial runs beside a follower, and leaves with it', () => {
  const labelSelector = { matchLabels: { [labelKeys.cluster]: 'main' } };
  const rules = [{ topologyKey: 'kubernetes.io/hostname', labelSelector }];
  const podAntiAffinity = { requiredDuringSchedulingIgnoredDuringExecution: rules };
  const { cluster, restore } = restoring({ spec: { affinity: { podAntiAffinity } } });
  const on = (nodeName: string) => ({ pod: { nodeName } });
  const members = { 'main-0': on('a'), 'main-1': on('b'), 'main-2': on('c') };
  const begun = (...args: Parameters<typeof run>) =>
    run(...args).actions.find((action) => action.kind === 'try-restore') ?? assert.fail();
  assert.equal(begun(restoring().cluster, members).nodeName, undefined);

  const job = trialJob(cluster, restore, 'image', begun(cluster, members)) ?? assert.fail();
  const trial = { ...readTrial(job, [], startMs), uid: 'job' };
  assert.equal(trial.nodeName, 'b');
  const isEnded = (now: typeof members) =>
    run(cluster, now, { trial }).actions.some(({ kind }) => kind === 'end-trial');
  const restarted = { ...members, 'main-1': on('') };
  assert.deepEqual([isEnded(members), isEnded(restarted)], [false, true]);
  assert.equal(begun(cluster, restarted).nodeName, 'c');
});

test('a trial whose attempts time out counts as failed before its Job gives up', () => {
  const job = Object.assign(restoring().job, {
    metadata: { creationTimestamp: new Date(startMs) },
  });
  const stateAfter = (seconds: number, exitCode: number) => {
    const containerStatuses = [{ name: 'backup', state: { terminated: { exitCode } } }];
    const pod = { status: { phase: 'Failed', containerStatuses } } as V1Pod;
    return readTrial(job, [pod], startMs + seconds * 1_000).state;
  };
  assert.deepEqual(
    [stateAfter(60, 1), stateAfter(300, 1), stateAfter(300, 137)],
    ['running', 'failed', 'running'],
  );
});
