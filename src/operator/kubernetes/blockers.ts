/**
 * Blockers: the reasons why the operator cannot reconcile a cluster at all, as they appear in its
 * status.
 */

import { withRemedies } from '../api/conditions.ts';
import type { EtcdCluster } from '../api/etcd-cluster.ts';
import type { Blocker } from '../core/status.ts';
import type { Resource } from '../kubernetes-client/resources.ts';
import { belongsTo, labelKeys } from '../resources/labels.ts';
import { type ClusterObjects, leftoversOf } from './observe-kubernetes.ts';

/** The most names in one message, which must fit into an event. */
const NAMED_MAX = 8;

/**
 * The blocker if the operator may not list some kinds in the namespace, and so cannot see members.
 */
export function listForbidden(namespace: string, kinds: readonly string[]): Blocker {
  const message =
    `the operator may not list ${kinds.join(', ')} in namespace ${namespace}: ` +
    "bind the chart's role to its service account there (watchNamespaces)";
  return withRemedies(
    { reason: 'NotPermitted', message, isPassing: false },
    {
      object: `namespace/${namespace}`,
      action: 'To see what is bound there',
      command: `kubectl get rolebindings -n ${namespace} -o wide`,
    },
  );
}

/**
 * The blocker if the namespace's objects of some kinds need more memory than the operator's caches
 * allow one namespace.
 */
export function namespaceTooLarge(namespace: string, kinds: readonly Resource[]): Blocker {
  const plurals = kinds.map(({ plural }) => plural);
  const message =
    `nothing is changed while the ${plurals.join(', ')} of namespace ${namespace} exceed its ` +
    "share of the operator's memory";
  return withRemedies(
    { reason: 'NamespaceTooLarge', message, isPassing: false },
    {
      object: `namespace/${namespace}`,
      action: 'Raise its memory limit, or delete those that are not needed. To list them',
      command: `kubectl get ${plurals.join()} -n ${namespace}`,
    },
  );
}

/**
 * The blocker if objects with the cluster's label are too large to read; undefined if there are
 * none.
 */
export function objectsTooLarge(causes: readonly string[]): Blocker | undefined {
  if (causes.length === 0) return undefined;
  const message =
    `nothing is changed while ${listed(causes)}: make the object smaller, or remove its label ` +
    `${labelKeys.cluster} if it is not the operator's`;
  return { reason: 'ObjectTooLarge', message, isPassing: false };
}

/** The blocker for an invalid manifest that predates the CRD's rules. Members keep running. */
export function invalidManifest(problems: readonly string[]): Blocker {
  const message = `nothing is changed until the manifest is valid: ${problems.join('; ')}`;
  return { reason: 'InvalidManifest', message, isPassing: false };
}

/**
 * Leftovers of an earlier cluster of the same name block this cluster, unless it has already formed
 * or has a workload (StatefulSet).
 */
export function blockedByLeftovers(
  cluster: EtcdCluster,
  found: ClusterObjects,
): Blocker | undefined {
  const hasFormed = (cluster.status?.clusterID ?? '') !== '';
  const hasWorkload = found.statefulSets.some((one) => belongsTo(cluster, one));
  if (hasFormed || hasWorkload) return undefined;
  const { namespace, name } = cluster.metadata;
  const { leaving, orphaned, orphansOf } = leftoversOf(cluster, found);
  if (orphaned.length > 0) {
    const [uid = ''] = orphansOf;
    const selector = `${labelKeys.cluster}=${name},${labelKeys.clusterUid}=${uid}`;
    const message =
      `${listed(orphaned)} are left over from an earlier EtcdCluster ${name} that was deleted without ` +
      'them (--cascade=orphan). Its members may still serve, so no new ones are created';
    return withRemedies(
      { reason: 'NameInUse', message, isPassing: false },
      {
        action: 'To stop them and adopt their volumes',
        command: `kubectl delete statefulset,service,poddisruptionbudget,configmap -n ${namespace} -l ${selector}`,
      },
    );
  }
  if (leaving.length === 0) return undefined;
  const message = `waiting until Kubernetes has removed ${listed(leaving)} of an earlier cluster`;
  const ifOverdue = [
    {
      action: 'To check for a finalizer or an unresponsive node that blocks them',
      command: `kubectl describe -n ${namespace} pod,pvc -l ${labelKeys.cluster}=${name}`,
    },
    {
      action: 'If such a node is permanently lost',
      object: 'node/NODE',
      command: 'kubectl delete node NODE',
    },
  ];
  return { reason: 'WaitingForCleanup', message, isPassing: true, ifOverdue };
}

function listed(names: readonly string[]): string {
  const more = names.length - NAMED_MAX;
  const shown = names.slice(0, NAMED_MAX).join(', ');
  return more > 0 ? `${shown} and ${more} more` : shown;
}
