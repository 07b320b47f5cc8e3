/**
 * Simulates the members' pods. Each pod runs at once, if any node fits its scheduling rules.
 *
 * `kubectl etcd diff` predicts what a manifest would do by running the operator's reconcile on a
 * simulated cluster; that prediction is the forecast (forecast.ts).
 */

import type { ObservedNode } from '../../operator/core/observed/placement.ts';
import type { ObservedPod, ObservedWorkload } from '../../operator/core/observed.ts';
import { hasAntiAffinityConflict, isEligible, matches } from '../../operator/core/scheduling.ts';
import type { StepInput } from '../../operator/core/step.ts';
import { readPod } from '../../operator/kubernetes-client/read-objects.ts';
import { podName } from '../../operator/resources/names.ts';
import { assumedClusterId } from './assumed-members.ts';

type Tolerations = NonNullable<ObservedPod['tolerations']>;

export function nextPod(
  input: StepInput,
  workload: ObservedWorkload,
  uid: string,
  added: Tolerations,
): ObservedPod {
  const { memberName, templateHash, tls, restoreHash, template } = workload;
  // Take the scheduling rules from the StatefulSet's template, because during a rollback they
  // differ from the manifest's.
  const { cluster } = input;
  const { metadata, spec } = (template ?? cluster.spec).podTemplate;
  const tolerations = [...(spec.tolerations ?? []), ...added];
  const podTemplate = {
    metadata,
    spec: { ...spec, tolerations },
  } as typeof cluster.spec.podTemplate;
  const withRules = { ...cluster, spec: { ...cluster.spec, podTemplate } };
  const nodeName = chooseNode({ ...input, cluster: withRules }, workload);
  const { waitingSinceMs: _, ...blank } = readPod({}, false);
  return {
    ...blank,
    memberName,
    uid,
    name: podName(workload.name),
    templateHash,
    tls,
    tolerations,
    revision: workload.revision ?? '',
    nodeName: nodeName ?? '',
    isReady: nodeName !== undefined,
    ...(nodeName === undefined
      ? {
          container: { state: 'waiting', reason: 'Unschedulable' },
          message: 'no node fits the pod',
        }
      : { container: { state: 'running', startedMs: input.nowMs } }),
    ...(restoreHash && { restored: { clusterID: assumedClusterId } }),
  };
}

/**
 * The tolerations that admission has added to an existing pod, and will therefore add to the next
 * pod.
 */
export function addedTolerations(observed: StepInput['observed']): Tolerations {
  const [pod] = observed.pods;
  const { template } = observed.workloads.find((one) => one.memberName === pod?.memberName) ?? {};
  const sent: ObservedPod['tolerations'] = template?.podTemplate.spec.tolerations;
  return pod?.tolerations?.filter(({ key }) => !sent?.some((own) => own.key === key)) ?? [];
}

/**
 * Chooses a node, spreading the members as the scheduler would. If the nodes are unknown, every pod
 * fits.
 */
function chooseNode(input: StepInput, workload: ObservedWorkload): string | undefined {
  const { memberName, volumeId } = workload;
  const { cluster, observed } = input;
  const present = observed.pods.find((one) => one.memberName === memberName)?.nodeName;
  if (observed.nodes === undefined) return present || `the node of ${memberName}`;
  const others = observed.pods.filter((one) => one.memberName !== memberName);
  const fitting = [...observed.nodes.values()].filter(
    (node) =>
      isEligible(input, node) &&
      matches(node, observed.volumeAffinities?.get(volumeId) ?? []) &&
      !others.some((pod) => hasAntiAffinityConflict(input, pod, node, cluster.spec)),
  );
  const zoneOf = (name: string) => observed.nodes?.get(name)?.labels['topology.kubernetes.io/zone'];
  const neighbours = ({ name }: ObservedNode): number =>
    others.filter((pod) => pod.nodeName === name).length +
    others.filter((pod) => zoneOf(pod.nodeName) === zoneOf(name)).length;
  const [emptiest] = fitting.toSorted((a, b) => neighbours(a) - neighbours(b));
  return (fitting.find(({ name }) => name === present) ?? emptiest)?.name;
}
