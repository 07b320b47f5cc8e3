import type { MemberBirth, MemberPlan, VolumePlan } from '../api/member-plan.ts';
import { firstData } from '../api/replaced-cluster.ts';
import { reconcileLimits } from '../model/limits.ts';
import { isOnLeavingVolume } from '../model/member-health.ts';
import type { MemberAddress, StepInput } from '../model/outcome.ts';
import { ownMembers, type Picture } from '../model/picture.ts';
import { plainUrl, securedUrl } from '../model/tls-stages.ts';
import { volumeQuota } from '../model/volume-quota.ts';
import { memberVolumePlan } from '../resources/member-volume-claim.ts';
import { claimName, memberName } from '../resources/names.ts';
import { bytesOf } from '../resources/quantity.ts';

/** The plan of one member as the cluster wants it now; birth and volume are facts of the member. */
export function memberPlan(
  input: StepInput,
  picture: Picture,
  member: {
    readonly name: string;
    readonly ordinal: number;
    readonly birth: MemberBirth;
    readonly volumeId: string;
  },
): MemberPlan {
  const { cluster, observed } = input;
  const { peerUrl, clientUrl } = joiningUrls(input, picture, member);
  const { initialCluster } = member.birth;
  const born = initialCluster.find(({ name }) => name === member.name)?.peerUrl ?? peerUrl;
  return {
    ...member,
    // On an empty disk it looks for itself in the list that it was given.
    peerUrl: born.startsWith('https:') ? securedUrl(peerUrl) : plainUrl(peerUrl),
    clientUrl,
    image: picture.image,
    etcdOptions: cluster.spec.etcdOptions,
    medium: cluster.spec.storageSpec.medium,
    ...quotaOf(input, picture, member.name),
    claimName: observed.volumes.find(({ id }) => id === member.volumeId)?.name,
    ...(member.birth.initialClusterState === 'new' && { restore: firstData(cluster) }),
    templateHash: picture.templateHash,
    ...(picture.tls.stages && { tls: picture.tls.stages }),
  };
}

function quotaOf({ cluster }: StepInput, { members }: Picture, name: string) {
  const { volume, workload } = members.find((one) => one.name === name) ?? {};
  // While nobody answers, the status knows how much there was.
  const sizes = [...members.map(({ report }) => report), ...(cluster.status?.members ?? [])];
  const dataBytes = Math.max(0, ...sizes.map((one) => one?.dbSizeInUse ?? 0));
  return volumeQuota(cluster, { volume, workload, dataBytes });
}

/** A disk for a member that has none; the names of those that a restore has replaced are taken. */
export function volumePlan({ cluster, observed }: StepInput, member: string): VolumePlan {
  const { replacedVolumes = [] } = observed;
  const plan = memberVolumePlan(
    cluster,
    member,
    replacedVolumes.map(({ name }) => name),
  );
  // Data may have outgrown the manifest's size, and the backup has as much of them.
  const sizes = replacedVolumes
    .filter(({ clusterId }) => clusterId === plan.replaces)
    .map(({ sizeRequest = plan.sizeRequest }) => sizeRequest);
  const [sizeRequest = ''] = [plan.sizeRequest, ...sizes].sort((a, b) => bytesOf(b) - bytesOf(a));
  return { ...plan, sizeRequest };
}

/** Where a member that is new will be reached. */
export function joiningUrls(
  { cluster, settings }: StepInput,
  { tls }: Picture,
  { name, ordinal }: { readonly name: string; readonly ordinal: number },
): MemberAddress {
  const { peerUrl, clientUrl } = settings.addresses.of(cluster, name, ordinal);
  return {
    peerUrl: tls.joinsSecured ? securedUrl(peerUrl) : peerUrl,
    // As long as plain clients are served, members name themselves to all clients in plain.
    clientUrl: tls.stages?.client === 'tls' ? securedUrl(clientUrl) : clientUrl,
  };
}

/**
 * How a member joins a cluster that has formed: everybody listed. Without a list (a workload comes
 * back on its old volume while the quorum is away) those whose workloads are known; the server
 * reads its own log then and only wants to see itself.
 */
export function joiningBirth(input: StepInput, picture: Picture, name: string): MemberBirth {
  const listed = picture.members.filter((member) => member.listed !== undefined);
  const known = picture.members.filter(
    ({ workload, volume, name: known }) =>
      workload !== undefined || volume?.state === 'bound' || known === name,
  );
  const initialCluster =
    listed.length > 0
      ? listed.flatMap((member) =>
          (member.listed?.peerUrls ?? []).map((peerUrl) => ({
            name: safeName(member.name),
            peerUrl,
          })),
        )
      : known.map(({ name, ordinal }) => ({
          name,
          peerUrl: joiningUrls(input, picture, { name, ordinal: ordinal ?? 0 }).peerUrl,
        }));
  return {
    initialCluster,
    initialClusterState: 'existing',
    initialClusterToken: tokenOf(input, name),
  };
}

/** Data that an earlier cluster left keeps the token that its identity was made from. */
function tokenOf({ cluster, observed }: StepInput, name: string): string {
  const origin = observed.volumes.find(({ memberName }) => memberName === name)?.origin ?? '';
  return origin === '' ? cluster.metadata.uid : origin;
}

/** A foreign unstarted member is known by its URL only, which cannot stand for a name. */
function safeName(name: string): string {
  return name.replace(/[=,]/g, '_');
}

/** Something of others has the name that its workload or volume would have. */
function isStrangers({ observed }: StepInput, member: string): boolean {
  return observed.strangers.some(
    ({ kind, name }) =>
      (kind === 'StatefulSet' && name === member) ||
      (kind === 'PersistentVolumeClaim' && name === claimName(member)),
  );
}

/**
 * The lowest ordinals nobody uses: no workload, no pod that is still stopping, no list entry, no
 * volume (also none kept from a removed member or an earlier cluster). So a new member always
 * starts on an empty disk, and an old disk never meets a new identity.
 */
export function freeOrdinals(
  input: StepInput,
  picture: Picture,
  count: number,
  mayReuse: (name: string) => boolean,
): readonly number[] {
  const { cluster, observed } = input;
  const taken = new Set<string>([
    ...observed.takenNames,
    ...observed.volumes.map((volume) => volume.memberName),
    ...observed.instances.map((instance) => instance.memberName),
    ...picture.members.map(({ name }) => name),
  ]);
  const found: number[] = [];
  for (let ordinal = 0; ordinal < reconcileLimits.ordinalsMax; ordinal += 1) {
    if (found.length === count) break;
    const name = memberName(cluster, ordinal);
    if (isStrangers(input, name)) continue;
    if (!taken.has(name) || mayReuse(name)) found.push(ordinal);
  }
  return found;
}

/**
 * How many members there should be right now. Usually the size; but one whose claim was deleted
 * under it serves only until its pod ends, so a new one catches up before it leaves. Memory members
 * cannot be restarted without losing their data: a new template reaches them in the same way.
 */
export function wantedMembers(input: StepInput, picture: Picture): number {
  const { size, storageSpec } = input.cluster.spec;
  const own = ownMembers(picture);
  if (own.some(isOnLeavingVolume)) return size + 1;
  if (storageSpec.medium !== 'Memory') return size;
  const hasOutdated = own.some(({ workload, isUpdated }) => workload !== undefined && !isUpdated);
  return hasOutdated ? size + 1 : size;
}
