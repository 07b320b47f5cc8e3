/** Finds, reads and changes the EtcdCluster that a command is about. */
import type { KubernetesObject, V1Pod, V1Secret } from '@kubernetes/client-node';
import { messageOf } from '../base/text/error-text.ts';
import { inShell } from '../base/text/in-shell.ts';
import { conditionIn } from '../operator/api/conditions.ts';
import {
  clusterStatus,
  type EtcdCluster,
  type EtcdClusterStatus,
  type MemberStatus,
  reconcileAnnotation,
} from '../operator/api/etcd-cluster.ts';
import { parseEtcdCluster } from '../operator/api/parse.ts';
import { hasStatus } from '../operator/kubernetes-client/kubernetes-client.ts';
import { matching, type Resource, resources } from '../operator/kubernetes-client/resources.ts';
import { clusterSelector, labelKeys } from '../operator/resources/labels.ts';
import { podName } from '../operator/resources/names.ts';
import type { CommandContext } from './command.ts';

/** An object as the API server has it. */
export type StoredObject = KubernetesObject & { readonly spec?: Readonly<Record<string, unknown>> };

export type Cluster = EtcdCluster & {
  readonly name: string;
  readonly status: EtcdClusterStatus;
  readonly stored: StoredObject;
};

/** `hint` is appended to the error if no cluster has the given name. */
export async function findCluster(call: CommandContext, hint = ''): Promise<Cluster> {
  const { api, namespace, clusterName } = call;
  const { items } = await api
    .list<StoredObject>(resources.etcdCluster, namespace, '')
    .catch((error: unknown) => {
      if (!hasStatus(error, 404)) throw error;
      throw new Error('this Kubernetes cluster has no EtcdCluster CRD: install the operator');
    });
  // `kubectl get -o name` puts the kind before the name.
  const name = clusterName?.replace(/^etcd[\w.-]*\//i, '');
  try {
    return clusterOf(chooseOne(items, name, `namespace ${namespace}`, 'EtcdCluster'));
  } catch (error) {
    if (name === undefined || items.some(({ metadata }) => metadata?.name === name)) throw error;
    const isMember = items.some(({ metadata }) => name.replace(/(-\d+)+$/, '') === metadata?.name);
    const more = isMember ? '. This argument names a cluster, not a member; see --help' : hint;
    throw new Error(`${messageOf(error)}${more}`);
  }
}

/** Returns the object with that name or, without a name, the only object. */
export function chooseOne(
  all: readonly StoredObject[],
  name: string | undefined,
  owner: string,
  kind: string,
): StoredObject {
  const [found, another] = all.filter(
    ({ metadata }) => name === undefined || metadata?.name === name,
  );
  if (found !== undefined && another === undefined) return found;
  const names = all.map(({ metadata }) => metadata?.name).join(', ');
  if (found !== undefined) throw new Error(`${owner} has several ${kind}s; name one of ${names}`);
  throw new Error(
    `${owner} has no ${kind}${name === undefined ? '' : ` "${name}"`}${names && `, only ${names}`}`,
  );
}

/**
 * If this version of the plugin finds the spec invalid, it takes the spec as empty, so that the
 * status can still be read.
 */
export function clusterOf(stored: StoredObject): Cluster {
  let parsed = parseEtcdCluster(stored, 'stored');
  if (parsed.kind === 'refused') parsed = parseEtcdCluster({ ...stored, spec: {} }, 'stored');
  if (parsed.kind === 'refused') throw new Error(parsed.problems.join('; '));
  const { metadata, status = clusterStatus.parse({}) as EtcdClusterStatus } = parsed.cluster;
  return { ...parsed.cluster, name: metadata.name, status, stored };
}

/** Refuses a hibernated cluster. */
export async function findAwakeCluster(call: CommandContext, hint = ''): Promise<Cluster> {
  const cluster = await findCluster(call, hint);
  requireAwake(call, cluster);
  return cluster;
}

export function requireAwake(call: CommandContext, cluster: Cluster): void {
  if (cluster.spec.hibernate !== true) return;
  throw new Error(
    `${cluster.name} is hibernated; to start it: ${kubectlCommand(call, 'etcd wake', cluster.name)}`,
  );
}

/** Finds a member by its name, its pod's name or its ID. */
export function findMember({ name, status: { members } }: Cluster, word: string): MemberStatus {
  const found = members.find(
    (one) => word !== '' && [one.name, podName(one.name), one.id].includes(word),
  );
  if (found !== undefined) return found;
  const names = members.map((one) => one.name).join(', ');
  throw new Error(`${name} has no member "${word}"${names && `, only ${names}`}`);
}

/**
 * Requests a change. It is refused while the cluster is paused, because it would take effect
 * unexpectedly later.
 */
export async function requestChange(
  call: CommandContext,
  cluster: Cluster,
  { annotations, spec }: { readonly annotations?: object; readonly spec?: object },
): Promise<StoredObject> {
  requireUnpaused(call, cluster);
  const { metadata } = cluster;
  const patch = { metadata: { uid: metadata.uid, annotations }, spec };
  return await call.api.mergePatch<StoredObject>(resources.etcdCluster, metadata, patch);
}

export function requireUnpaused(call: CommandContext, { name, metadata }: Cluster): void {
  if (metadata.annotations[reconcileAnnotation] !== 'disabled') return;
  const resume = kubectlCommand(call, 'annotate etcdcluster', name, `${reconcileAnnotation}-`);
  throw new Error(`nothing was changed: ${name} is paused; to resume it: ${resume}`);
}

/**
 * Whether the cluster has a leader and as many members as its spec asks for, and every member is
 * ready unless it was stopped with `spec.fencedMembers`.
 */
export function isFullyAvailable({ spec, status }: Cluster): boolean {
  const fenced = status.fencedMembers ?? [];
  return (
    status.leaderID !== '' &&
    status.currentReplicas + fenced.length === spec.size &&
    status.members.every(({ name, phase }) => phase === 'Ready' || fenced.includes(name)) &&
    conditionIn(status, 'AuthReady')?.reason !== 'Changing'
  );
}

/** The members' pods, by the name of the member. */
export async function podsOf(
  { api, namespace }: CommandContext,
  cluster: Cluster,
): Promise<ReadonlyMap<string, V1Pod>> {
  const { items } = await api.list<V1Pod>(
    resources.pod,
    namespace,
    matching(clusterSelector(cluster)),
  );
  // Pods without a member label are left out, because the pod that tests a backup by restoring it
  // may have the cluster's label too.
  const memberOf = (pod: V1Pod) => pod.metadata?.labels?.[labelKeys.member] ?? '';
  return new Map(items.filter(memberOf).map((pod) => [memberOf(pod), pod]));
}

export function isReady(pod: V1Pod | undefined): boolean {
  const ready = pod?.status?.conditions?.find(({ type }) => type === 'Ready');
  return ready?.status === 'True' && pod?.metadata?.deletionTimestamp === undefined;
}

/** The cluster's backups, schedules, users or roles, the oldest first. */
export async function listForCluster(
  call: CommandContext,
  { name }: Cluster,
  resource: Resource,
): Promise<readonly StoredObject[]> {
  const { items } = await call.api.list<StoredObject>(resource, call.namespace, '');
  const timeOf = ({ metadata }: StoredObject): string => String(metadata?.creationTimestamp);
  return items
    .filter(({ spec }) => spec?.['clusterRef'] === name)
    .sort((a, b) => timeOf(a).localeCompare(timeOf(b)));
}

/** A Secret's decoded values; none if it does not exist. */
export async function readSecret(
  { api, namespace }: CommandContext,
  name: string,
): Promise<Readonly<Record<string, Buffer>>> {
  const secret = await api.get<V1Secret>(resources.secret, { namespace, name });
  const entries = Object.entries(secret?.data ?? {});
  return Object.fromEntries(entries.map(([key, text]) => [key, Buffer.from(text, 'base64')]));
}

/** A kubectl command for the user to copy, with this call's context and namespace. */
export function kubectlCommand(call: CommandContext, ...words: readonly string[]): string {
  return ['kubectl', ...words, '-n', call.namespace, ...connectionFlags(call)].join(' ');
}

/** The flags of this call that select the Kubernetes cluster and the user. */
export function connectionFlags({ flags }: Pick<CommandContext, 'flags'>): readonly string[] {
  const given = ['kubeconfig', 'context', 'as'].filter((name) => flags.isGiven(name));
  return given.map((name) => `--${name}=${inShell(flags.text(name))}`);
}
