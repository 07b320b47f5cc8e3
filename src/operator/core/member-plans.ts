import { assert } from '../../base/assert.ts';
import type { DeclaredNames } from '../../base/reports/reserved-users.ts';
import { bytesOf } from '../../base/text/quantity.ts';
import { foundsWithAuth, revocationsInStatus, rootSecret } from '../api/cluster/users.ts';
import type { EtcdRole } from '../api/users/etcd-role.ts';
import type { EtcdUser } from '../api/users/etcd-user.ts';
import { memberVolumePlan } from '../resources/claim.ts';
import { founderHash } from '../resources/founder-restore.ts';
import { claimName, memberName } from '../resources/names.ts';
import { activeRestore, bootstrapSource } from './active-restore.ts';
import { identityOf } from './identity.ts';
import { reconcileLimits } from './limits.ts';
import {
  type MemberBootstrap,
  type MemberPlan,
  plainUrl,
  securedUrl,
  type VolumePlan,
} from './member-plan.ts';
import type { ObservedWorkload } from './observed.ts';
import { type MemberIdentity } from './state.ts';
import type { PlanInput, StepInput } from './step.ts';
import { keptImage } from './template/data-format.ts';
import { backupImage } from './template/release.ts';
import { volumeQuota } from './template/volume-quota.ts';

/** Plans one member. Its bootstrap and its volume never change, so the caller passes them in. */
export function memberPlan(
  input: PlanInput,
  name: string,
  { bootstrap, volumeId }: Pick<ObservedWorkload, 'bootstrap' | 'volumeId'>,
): MemberPlan {
  const { cluster, observed, state } = input;
  const identity = joiningIdentity(input, name);
  const { peerUrl } = identity;
  const initial = bootstrap.initialCluster.find((one) => one.name === name)?.peerUrl ?? peerUrl;
  const isFounder = bootstrap.initialClusterState === 'new';
  const restore = isFounder ? bootstrapSource(cluster) : undefined;
  const kept = keptImage(input, name);
  const { image } = kept ?? state.template;
  const restoreImage = backupImage(cluster, image, input.settings.defaultImage);
  return {
    name,
    bootstrap,
    volumeId,
    ...identity,
    ...state.template,
    // A member on an empty disk must find its own URL in its initial cluster list.
    peerUrl: initial.startsWith('https:') ? securedUrl(peerUrl) : plainUrl(peerUrl),
    ...quotaOf(input, name),
    claimName: observed.volumes.find(({ id }) => id === volumeId)?.name,
    ...(restore && { restore, restoreImage, ...declaredNamesOf(input) }),
    ...(isFounder && foundsWithAuth(cluster) && { rootSecret: rootSecret(cluster) }),
    ...kept,
    templateHash: founderHash((kept ?? state).templateHash, restore),
  };
}

/** Linux starts no process with a variable above 128 KiB, and Kubernetes needs `$` doubled. */
const declaredNamesBytesMax = 60_000;

/**
 * The names of the declared users and roles, for a restore in place. A new cluster gets no names,
 * because its EtcdUsers and EtcdRoles may be applied a moment later.
 */
function declaredNamesOf({ cluster, observed: { access } }: PlanInput) {
  if (activeRestore(cluster) === undefined || access?.hasAllUsers !== true) return {};
  const stays = (one: EtcdUser | EtcdRole): boolean =>
    !one.metadata.isBeingDeleted || one.reclaimPolicy === 'Retain';
  const revocations = revocationsInStatus(cluster);
  const declaredNames = JSON.stringify({
    users: access.users.filter(stays).map(({ userName }) => userName),
    roles: access.roles.filter(stays).map(({ roleName }) => roleName),
    ...(revocations.length > 0 && { revocations }),
  } satisfies DeclaredNames);
  return Buffer.byteLength(declaredNames) > declaredNamesBytesMax ? {} : { declaredNames };
}

function quotaOf({ cluster, state: { members } }: PlanInput, name: string) {
  const { volume, workload } = members.find((one) => one.name === name) ?? {};
  // If no member answers, the database sizes that the status last recorded are used.
  const sizes = [...members.map(({ report }) => report), ...(cluster.status?.members ?? [])];
  const dataBytes = Math.max(0, ...sizes.map((one) => one?.dbSizeInUse ?? 0));
  return volumeQuota(cluster, { volume, workload, dataBytes });
}

/** Plans a new volume. It avoids the names of replaced and foreign claims, which may hold data. */
export function volumePlan({ cluster, observed }: StepInput, member: string): VolumePlan {
  const { replacedVolumes = [] } = observed;
  const foreign = observed.foreignObjects.filter(({ kind }) => kind === 'PersistentVolumeClaim');
  const taken = [...replacedVolumes, ...foreign].map(({ name }) => name);
  const plan = memberVolumePlan(cluster, member, taken);
  // The data, and so the backup, may have outgrown the manifest's size.
  const sizes = replacedVolumes
    .filter(({ clusterId }) => clusterId === plan.replaces)
    .map(({ sizeRequest = plan.sizeRequest }) => sizeRequest);
  const [sizeRequest = ''] = [plan.sizeRequest, ...sizes].sort((a, b) => bytesOf(b) - bytesOf(a));
  return { ...plan, sizeRequest };
}

/** A managed member's identity, with the URLs that it would get now. */
export function joiningIdentity(input: PlanInput, name: string): MemberIdentity {
  const { tls } = input.state;
  const identity = identityOf(input, name);
  assert(identity !== undefined, 'a foreign member is never planned');
  const { peerUrl, clientUrl } = identity;
  return {
    ...identity,
    peerUrl: tls.joinsSecured ? securedUrl(peerUrl) : peerUrl,
    // While members accept both schemes, the plan has the plain URL and the flags add the other.
    clientUrl: tls.stages?.client === 'tls' ? securedUrl(clientUrl) : clientUrl,
  };
}

/**
 * The initial cluster of a member that joins: all listed members. Without a list (a workload
 * (StatefulSet) is recreated while there is no quorum) the known members are used; the server then
 * reads its own log and only needs to find itself.
 */
export function joiningBootstrap(input: PlanInput, name: string): MemberBootstrap {
  const { members, list } = input.state;
  const initialCluster = members.flatMap(({ name: other, listed, identity, workload, volume }) => {
    if (list !== undefined) {
      return (listed?.peerUrls ?? []).map((peerUrl) => ({ name: safeName(other), peerUrl }));
    }
    const isKnown = workload !== undefined || volume?.state === 'bound' || other === name;
    return isKnown && identity
      ? [{ name: other, peerUrl: joiningIdentity(input, other).peerUrl }]
      : [];
  });
  return {
    initialCluster,
    initialClusterState: 'existing',
    initialClusterToken: tokenOf(input, name),
  };
}

/** An adopted volume keeps the token that its identity was derived from. */
function tokenOf({ cluster, observed }: StepInput, name: string): string {
  const origin = observed.volumes.find(({ memberName }) => memberName === name)?.origin ?? '';
  return origin === '' ? cluster.metadata.uid : origin;
}

/** Escapes `=` and `,`, because an unstarted foreign member has its URL in place of a name. */
function safeName(name: string): string {
  return name.replace(/[=,]/g, '_');
}

/** Whether a foreign object has the name that the member's workload or volume needs. */
function isNameTaken({ observed }: StepInput, member: string): boolean {
  return observed.foreignObjects.some(
    ({ kind, name }) =>
      (kind === 'StatefulSet' && name === member) ||
      (kind === 'PersistentVolumeClaim' && name === claimName(member)),
  );
}

/**
 * The lowest names with no workload, pod, list entry or volume, including retained volumes. A
 * new member therefore always starts on an empty disk, and an old disk never gets a new identity.
 */
export function freeNames(
  input: PlanInput,
  count: number,
  mayReuse: (name: string) => boolean = () => false,
): readonly string[] {
  const { cluster, observed, state } = input;
  const taken = new Set<string>([
    ...observed.takenNames,
    ...observed.volumes.map((volume) => volume.memberName),
    ...observed.pods.map((pod) => pod.memberName),
    ...state.members.map(({ name }) => name),
  ]);
  const found: string[] = [];
  for (let ordinal = 0; ordinal < reconcileLimits.ordinalsMax; ordinal += 1) {
    if (found.length === count) break;
    const name = memberName(cluster, ordinal);
    if (isNameTaken(input, name)) continue;
    if (!taken.has(name) || mayReuse(name)) found.push(name);
  }
  return found;
}
