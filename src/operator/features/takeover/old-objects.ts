import type { KubernetesObject, V1StatefulSet } from '@kubernetes/client-node';
import type { OldService } from '../../api/cluster/takeover.ts';
import type { Permit } from '../../core/action.ts';
import { isRecovering } from '../../core/lifecycle.ts';
import { exempt } from '../../core/operations/gate.ts';
import { memberSubject, operationsIn } from '../../core/operations/request.ts';
import { hasQuorum, isMoving } from '../../core/state.ts';
import { contentHash } from '../../resources/content-hash.ts';
import {
  annotationKeys,
  belongsTo,
  childMetadata,
  clusterSelector,
  isOwnedBy,
  labelKeys,
} from '../../resources/labels.ts';
import { oncePer } from '../../resources/memoize.ts';
import { clientServiceName, fieldManager, ports } from '../../resources/names.ts';
import { isTerminalPhase } from './inherited-spec.ts';
import { ownNames, replicasAnnotation, takeoverMark } from './names.ts';
import { change, type ObjectPatch, type StopOldMember, type TakeoverAction } from './observed.ts';
import { hasRetainedLabel } from './old-members.ts';
import { fieldManagerOf, isDeleted, isGated, type Progress } from './progress.ts';
import { reconcileAnchor, savedRecord } from './safeguards.ts';

/**
 * The changes that each phase of a takeover makes to the old StatefulSet, its Services and related
 * objects. None needs a quorum. A takeover migrates an existing etcd StatefulSet to the operator,
 * and giving back undoes that. An old pod is retired once the StatefulSet has been scaled below its
 * ordinal.
 */

type Changes = readonly TakeoverAction[];

function patching(what: string, object: KubernetesObject, patch: ObjectPatch): TakeoverAction {
  return change(what, { do: 'patch', object, patch });
}

/**
 * The EtcdCluster's finalizer is added first and removed last, so that it outlives the operator's
 * changes to the other objects.
 */
export const objectChanges = oncePer((progress: Progress): Changes => {
  const { phase, seen, source } = progress;
  const own = finalizer(seen.stored, !isTerminalPhase(phase));
  if (own.length > 0 && !isTerminalPhase(phase)) return own;
  // The StatefulSet is no longer ours: another takeover may have marked it.
  if (own.length === 0 && phase === 'GivenBack') return [];
  const set = seen.statefulSet?.metadata?.uid === source.uid ? seen.statefulSet : undefined;
  const isAbandoned =
    phase === 'Finished' && (isDeleted(seen.stored) || !progress.cluster.spec.bootstrap?.adopt);
  const annotations = { [replicasAnnotation]: null, [annotationKeys.writesRevokedAt]: null };
  const unnoted = phase === 'GivenBack' ? { annotations } : {};
  const others = [
    ...savedRecord(progress),
    ...reconcileAnchor(progress),
    // Kubernetes keeps the pods of a deleted StatefulSet for as long as a finalizer holds it.
    ...finalizer(set, isMoving(phase), unnoted),
    ...hookGuard(progress),
    ...lostGate(progress),
    ...removeUsedLabels(progress),
    ...(isTerminalPhase(phase) ? [] : secretCopies(progress)),
    ...(isAbandoned
      ? []
      : [...aliases(progress), ...source.services.flatMap((one) => service(progress, one))]),
    ...shutdown(progress),
  ];
  return others.length > 0 ? others : own;
});

function finalizer(object: KubernetesObject | undefined, isWanted: boolean, more = {}): Changes {
  const { finalizers: present = [], name } = object?.metadata ?? {};
  if (!object || present.includes(takeoverMark) === isWanted || (isWanted && isDeleted(object)))
    return [];
  const finalizers = isWanted
    ? [...present, takeoverMark]
    : present.filter((one) => one !== takeoverMark);
  const what = `${isWanted ? 'protecting' : 'releasing'} ${object.kind} ${name}`;
  return [patching(what, object, { metadata: { finalizers, ...more } })];
}

/** No old member may run beside a cluster that was recovered or restored without it. */
function shutdown(progress: Progress): Changes {
  const { cluster, state, phase, set, kept, old } = progress;
  if (phase !== 'Finished' && (!isRecovering(cluster) || hasQuorum(state))) return [];
  const permit = exempt(phase === 'Finished' ? 'TakenOver' : 'Recovery', undefined);
  if (set && kept > 0) return [scaleDownAction(progress, set, 0, permit)];
  return old
    .flatMap(({ pod, returnPod }) => [phase !== 'Finished' && pod, returnPod])
    .flatMap((pod) => (pod && !isDeleted(pod) ? stopPodAction(pod, permit) : []));
}

/**
 * Removes the `retained` label from a claim once its member has left. A person sets that label to
 * give up one member, and only that one. Bitnami's script then adds another member on the same
 * claim, perhaps between two reconcile passes, and that member must not be removed as well.
 */
export function removeUsedLabels({ cluster, state, old }: Progress): Changes {
  const patch = { metadata: { labels: { [labelKeys.retained]: null } } };
  return (hasQuorum(state) ? old : []).flatMap(({ name, member, claim, claimName }) => {
    const removed = operationsIn(cluster.status).find(
      (one) => one.kind === 'Rebuild' && one.member === name,
    );
    const hasLeft = !member || (removed && removed.memberID !== memberSubject(member).memberID);
    return claim && hasRetainedLabel(claim) && hasLeft
      ? patching(`using claim ${claimName} again`, claim, patch)
      : [];
  });
}

export function stopPodAction(pod: KubernetesObject, permit: Permit): StopOldMember {
  return { ...change(`stopping pod ${pod.metadata?.name}`, { do: 'delete', object: pod }), permit };
}

export function scaleDownAction(
  progress: Progress,
  set: V1StatefulSet,
  replicas: number,
  permit: Permit,
): StopOldMember {
  return { ...scaling(progress, set, replicas), permit };
}

export function scaleUpAction(progress: Progress, set: V1StatefulSet): TakeoverAction {
  return scaling(progress, set, progress.kept + 1);
}

/**
 * The first and the last scale-down of the old StatefulSet. They have not passed the quorum checks,
 * so they are only for a dry run.
 */
export function dryRunScaleActions(progress: Progress, set: V1StatefulSet): Changes {
  return [progress.kept - 1, 0].map((replicas) => scaling(progress, set, replicas));
}

/** Takes the scheduling gate off a StatefulSet that has no pods. */
export function removeGateAction(progress: Progress, set: V1StatefulSet): TakeoverAction {
  const what = `restoring the template of StatefulSet ${progress.source.name}`;
  return { ...scaling(progress, set, 0, false), what };
}

function secretCopies({ source, seen }: Progress): Changes {
  return Object.entries(source.copies)
    .filter(([name]) => !seen.copies.includes(name))
    .map(([name, from]) => change(`creating Secret ${name}`, { do: 'copy-secret', name, from }));
}

/**
 * Blocks the chart's upgrade hook with a Job of the same name. Helm deletes the Job of an earlier
 * hook before it runs the next. Our Job never runs and cannot be deleted, so the upgrade fails
 * before it has removed a member or changed an object.
 */
function hookGuard({ cluster, state, phase, source, seen: { hookJob: job } }: Progress): Changes {
  const { hookJob: name } = source;
  const isOurs = job?.metadata?.labels?.[labelKeys.cluster] === cluster.metadata.name;
  if (name === undefined || isOurs !== isTerminalPhase(phase)) return [];
  if (job !== undefined) {
    const removal = change(`deleting Job ${name}`, { do: 'delete', object: job });
    return isOurs && isDeleted(job) ? finalizer(job, false) : [removal];
  }
  const containers = [{ name: 'never', image: state.template.image }];
  const object = {
    apiVersion: 'batch/v1',
    kind: 'Job',
    metadata: { ...childMetadata(cluster, name), finalizers: [takeoverMark] },
    spec: { suspend: true, template: { spec: { restartPolicy: 'Never', containers } } },
  };
  return [change(`blocking the hook ${name}`, { do: 'create', object })];
}

const keepMarks = {
  'helm.sh/resource-policy': 'keep',
  'argocd.argoproj.io/sync-options': 'Prune=false,Delete=false',
  'kustomize.toolkit.fluxcd.io/prune': 'disabled',
};

/**
 * Clients depend on these Services, so here the operator does undo the old owner's changes. Our
 * labels put the Services into the operator's watch. The headless Service must select the old pods
 * while there are any.
 */
function service({ cluster, phase, source, seen }: Progress, old: OldService): Changes {
  const { name } = old;
  const live = seen.services.find(({ metadata }) => metadata?.name === name);
  const ours =
    name === source.headless
      ? ['Held', 'Finished']
      : ['Retiring', 'Held', 'Finished', 'GivingBack'];
  const selector = ours.includes(phase) ? clusterSelector(cluster) : old.spec.selector;
  const labels = { ...clusterSelector(cluster), [labelKeys.clusterUid]: cluster.metadata.uid };
  if (live === undefined) {
    if (phase === 'GivenBack') return [];
    const annotations = { ...old.annotations, ...keepMarks };
    const metadata = { name, namespace: cluster.metadata.namespace, labels, annotations };
    const object = { apiVersion: 'v1', kind: 'Service', metadata, spec: { ...old.spec, selector } };
    return [change(`creating the deleted Service ${name} again`, { do: 'create', object })];
  }
  // After a restore by a backup tool, the Service was adopted because of its labels, and would be
  // deleted with the cluster.
  if (isOwnedBy(live, cluster.metadata.uid))
    return [patching(`disowning Service ${name}`, live, { metadata: { ownerReferences: null } })];
  const isMarked = belongsTo(cluster, live);
  const spec = { selector: { ...nulls(live.spec?.selector), ...selector } };
  if (phase === 'GivenBack') {
    const annotations = Object.fromEntries(
      Object.keys(keepMarks).map((key) => [key, old.annotations[key] ?? null]),
    );
    const metadata = { labels: nulls(labels), annotations };
    return isMarked ? [patching(`releasing Service ${name}`, live, { metadata, spec })] : [];
  }
  const hasSelector = (other: unknown) => contentHash(live.spec?.selector) === contentHash(other);
  if (isMarked && hasSelector(selector)) return [];
  const by =
    hasSelector(old.spec.selector) || hasSelector(clusterSelector(cluster))
      ? ''
      : `, after ${fieldManagerOf(live, 'selector')} changed it`;
  const what = hasSelector(selector)
    ? `marking Service ${name} to be kept`
    : `pointing Service ${name} at the ${ours.includes(phase) ? 'new' : 'old'} members${by}`;
  return [patching(what, live, { metadata: { labels, annotations: keepMarks }, spec })];
}

/**
 * The name of a retired pod resolves to the address of our client Service, so the name needs no
 * update when a member moves. A returning member needs its name for itself.
 *
 * Giving the cluster back goes on even if the names cannot be written, and tries them again once
 * the failure is forgotten. If a returning member's name cannot be removed alone, all names are
 * removed.
 */
function aliases({ cluster, phase, reason, source, seen, old, kept }: Progress): Changes {
  const address = seen.services.find(
    ({ metadata }) => metadata?.name === clientServiceName(cluster),
  )?.spec?.clusterIP;
  if (address === undefined) return [];
  const names = old
    .slice(kept)
    .filter(({ returnPod, member }) => phase !== 'GivingBack' || !(returnPod ?? member))
    .map(({ name }) => name);
  const endpoints = names.map((hostname) => ({
    hostname,
    addresses: [address],
    conditions: { ready: true },
  }));
  if (contentHash(seen.aliases?.endpoints ?? []) === contentHash(endpoints)) return [];
  const what = servingNames(names);
  const failure = reason === 'GivingBack' ? seen.failures?.get(what) : undefined;
  const hasStaleEndpoint = seen.aliases?.endpoints?.some(
    ({ hostname = '' }) => !names.includes(hostname),
  );
  if (failure && !hasStaleEndpoint) return [];
  if (failure && seen.aliases && failure.forMs >= aliasFailingMsMax)
    return [patching(servingNames([]), seen.aliases, { endpoints: [] })];
  if (seen.aliases !== undefined) return [patching(what, seen.aliases, { endpoints })];
  const labels = {
    'kubernetes.io/service-name': source.headless,
    'endpointslice.kubernetes.io/managed-by': fieldManager,
  };
  const object = {
    apiVersion: 'discovery.k8s.io/v1',
    kind: 'EndpointSlice',
    endpoints,
    metadata: { ...childMetadata(cluster, ownNames(cluster).aliases), labels },
    addressType: address.includes(':') ? 'IPv6' : 'IPv4',
    ports: [{ name: 'client', port: ports.client }],
  };
  return [change(what, { do: 'create', object })];
}

/** One lost request is no reason to drop the names that clients still dial. */
const aliasFailingMsMax = 15_000;

function servingNames(names: readonly string[]): string {
  return `serving the names of ${names.join(', ') || 'no old pod'}`;
}

/**
 * An owner that replaces the whole StatefulSet removes our scheduling gate and our annotation, so
 * they are put back.
 */
function lostGate(progress: Progress): Changes {
  const { phase, set } = progress;
  return phase === 'Held' && set?.spec?.replicas === 0 && !isGated(set.spec.template.spec)
    ? [scaling(progress, set, 0)]
    : [];
}

/**
 * Scales the old StatefulSet. While any pod is retired, the template has a scheduling gate, and the
 * partition applies it only to the retired ordinals. So no running pod restarts, and a retired pod
 * cannot start if its owner scales up.
 */
function scaling(
  { source }: Progress,
  set: V1StatefulSet,
  replicas: number,
  hasGate = replicas < source.members.length,
): TakeoverAction {
  const others = (set.spec?.template.spec?.schedulingGates ?? []).filter(
    ({ name }) => name !== takeoverMark,
  );
  const gates = hasGate ? [...others, { name: takeoverMark }] : others;
  const updateStrategy =
    replicas < source.members.length
      ? { type: 'RollingUpdate', rollingUpdate: { partition: replicas } }
      : { rollingUpdate: null, ...source.updateStrategy };
  return patching(`scaling StatefulSet ${source.name} to ${replicas}`, set, {
    metadata: { annotations: { [replicasAnnotation]: String(replicas) } },
    spec: {
      replicas,
      updateStrategy,
      template: { spec: { schedulingGates: gates.length > 0 ? gates : null } },
    },
  });
}

/** The merge patch that removes these keys. */
function nulls(fields: object = {}): object {
  return Object.fromEntries(Object.keys(fields).map((key) => [key, null]));
}
