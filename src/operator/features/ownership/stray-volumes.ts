import type { V1PersistentVolume, V1PersistentVolumeClaim } from '@kubernetes/client-node';
import type { Suggestion } from '../../api/cluster/remedies.ts';
import { withRemedies } from '../../api/conditions.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { isInMemory } from '../../core/state.ts';
import type { Blocker } from '../../core/status.ts';
import { annotationKeys, labelKeys } from '../../resources/labels.ts';
import { dataVolumeName, maybeOrdinal } from '../../resources/names.ts';
import { kubectlAdvice } from '../../resources/pod-settings.ts';
import { choosing } from '../../resources/volume-commands.ts';
import { describeReleased, freeingCommand, releasedVolumes } from './released-volumes.ts';
import {
  type Candidate,
  type Contents,
  candidatesAmong,
  contentsOf,
  lastWriteOf,
} from './volume-contents.ts';

/**
 * A cluster's data can outlive every label: a deleted namespace leaves its retained
 * PersistentVolumes, and a person binds them to new claims. Only their names then connect them with
 * the cluster. That is not enough to use them without asking, but it is enough to refuse an empty
 * start.
 *
 * Once a person has handed the volumes over, each is read. The cluster starts by itself only if all
 * data belongs to one raft cluster, without a diverged copy, and no volume is left unread.
 * Otherwise a person chooses. No volume is ever deleted.
 */

type Claim = V1PersistentVolumeClaim;

export type StrayVolumes = {
  readonly claims: readonly Claim[];
  /** The PersistentVolumes whose `claimRef` is in the cluster's namespace. */
  readonly volumes: readonly V1PersistentVolume[];
  /** For each claim that cannot be read at the moment, the reason, by claim name. */
  readonly delays?: ReadonlyMap<string, string>;
};

/**
 * `label` marks a claim either as an earlier cluster's volume, which adopt-volumes.ts then adopts,
 * or as unused.
 */
export type StrayPlan =
  | { readonly kind: 'create' | 'label'; readonly claim: Claim }
  | { readonly kind: 'read'; readonly claims: readonly Claim[] }
  | { readonly kind: 'ask'; readonly blocker: Blocker };

/** Stands for the UID of the earlier cluster where no label has it. */
const unknownOrigin = 'unknown';

/** The member whose claim would have this name. */
export function memberOfClaim(cluster: EtcdCluster, name = ''): string | undefined {
  const [, member = ''] = new RegExp(`^${dataVolumeName}-(.+)-0(-[1-9]\\d*)?$`).exec(name) ?? [];
  return maybeOrdinal(cluster, member) === undefined ? undefined : member;
}

/**
 * Plans the next step for volumes that may hold an earlier cluster's data. Undefined if the cluster
 * may start.
 */
export function planStrayVolumes(cluster: EtcdCluster, found: StrayVolumes): StrayPlan | undefined {
  const { namespace, name } = cluster.metadata;
  const claims = found.claims.filter((claim) => mayHoldData(cluster, claim));
  const released = releasedVolumes(
    found.volumes.filter(({ spec }) => memberOfClaim(cluster, spec?.claimRef?.name)),
    found.claims,
  );
  if (isInMemory(cluster)) {
    const action = 'To use that data, delete this EtcdCluster and apply it without medium: Memory';
    const command = `kubectl delete etcdcluster -n ${namespace} ${name}`;
    const all = [...claims, ...released];
    return all.length === 0 ? undefined : askToUse(cluster, namesOf(all), { action, command });
  }
  const chosen = chosenAmong(cluster, claims);
  if (chosen !== undefined) return adopt(cluster, claims, chosen);

  const isFreed = ({ spec }: V1PersistentVolume) =>
    !spec?.claimRef?.uid && !found.claims.some((claim) => nameOf(claim) === spec?.claimRef?.name);
  const freed = released.find(isFreed);
  if (freed) return { kind: 'create', claim: claimFor(cluster, freed) };

  const awaited = found.volumes.filter((volume) => claims.some((claim) => waitsFor(claim, volume)));
  if (awaited.length > 0) return askToFree(cluster, awaited, []);
  const unmarked = claims.filter((claim) => !labelOf(claim, 'cluster'));
  if (unmarked.length > 0 && !isIgnoring(cluster)) {
    const command = `kubectl label pvc -n ${namespace} ${namesOf(unmarked)} ${labelKeys.cluster}=${name}`;
    return askToUse(cluster, namesOf(unmarked), { action: handingOver, command });
  }
  const marked = claims.filter((claim) => labelOf(claim, 'cluster'));
  if (!areKeptTogether(marked))
    return planChoice(cluster, marked, isIgnoring(cluster) ? [] : released, found);
  if (marked.length >= cluster.spec.size) return undefined;
  const members = marked.map((claim) => memberOfClaim(cluster, nameOf(claim)));
  const missing = released.filter(
    ({ spec }) => !members.includes(memberOfClaim(cluster, spec?.claimRef?.name)),
  );
  return missing.length === 0 ? undefined : askToFree(cluster, missing, found.claims);
}

/** Whether the labels still show that one cluster has left all these claims. */
function areKeptTogether(claims: readonly Claim[]): boolean {
  const origins = new Set(claims.map((claim) => labelOf(claim, 'clusterUid')));
  return (
    origins.size <= 1 && claims.every((one) => labelOf(one, 'clusterUid') && labelOf(one, 'member'))
  );
}

function planChoice(
  cluster: EtcdCluster,
  claims: readonly Claim[],
  released: readonly V1PersistentVolume[],
  found: StrayVolumes,
): StrayPlan | undefined {
  if (claims.length === 1 && released.length === 0) return adopt(cluster, claims, claims);
  const unread = claims.filter((claim) => !contentsOf(claim) && !found.delays?.has(nameOf(claim)));
  if (unread.length > 0) return { kind: 'read', claims: unread };
  const read = claims.map((claim): [string, Contents] => [
    nameOf(claim),
    contentsOf(claim) ?? { kind: 'unreadable', why: found.delays?.get(nameOf(claim)) ?? '' },
  ]);
  const candidates = candidatesAmong(
    read.flatMap(([claimName, contents]) =>
      contents.kind === 'data'
        ? { ...contents, claimName, memberName: memberOfClaim(cluster, claimName) ?? '' }
        : [],
    ),
  );
  const doubts = [
    ...(candidates.length > 1 ? [`they hold ${candidates.length} histories`] : []),
    ...read.flatMap(([name, one]) =>
      one.kind === 'unreadable' ? `${name} is not read: ${one.why}` : [],
    ),
    ...(released.length > 0 ? [`these are not read: ${describeReleased(released)}`] : []),
  ];
  const [only] = candidates;
  if (doubts.length === 0 && (only || isIgnoring(cluster))) {
    const chosen = claims.filter((claim) => only?.some((one) => one.claimName === nameOf(claim)));
    return adopt(cluster, claims, chosen);
  }
  const unreadable = read.flatMap(([name, { kind }]) => (kind === 'unreadable' ? name : []));
  const reading = {
    action: 'To let the operator read the others',
    command: freeingCommand(released, found.claims),
  };
  const suggestions = [
    ...(released.length > 0 ? [reading] : []),
    ...candidates.map((candidate) => starting(cluster, candidate)),
    ...(only || unreadable.length === 0 ? [] : [startingUnread(cluster, unreadable)]),
    ...(only || unreadable.length > 0 ? [] : [ignoring(cluster)]),
  ];
  const why = doubts.join('; ') || 'none of them has a data directory';
  return ask(
    `no member is started until you choose among the volumes, because ${why}`,
    suggestions,
  );
}

function starting(cluster: EtcdCluster, candidate: Candidate): Suggestion {
  const [{ clusterID, revision, voters }] = candidate;
  const names = candidate.map(({ claimName }) => claimName).sort();
  const present = candidate.filter(({ memberID }) => voters.includes(memberID)).length;
  const facts = [
    `revision ${revision}`,
    `last written ${lastWriteOf(candidate).replace(/\.\d+Z$/, 'Z')}`,
    `${present} of ${voters.length} voters`,
  ];
  const action = `To start cluster ${clusterID} (${facts.join(', ')}), and keep the other volumes`;
  return { action, command: choosing(cluster, names) };
}

/**
 * The suggestion if no pod can read the volumes. It proposes one claim for each member, which the
 * person must check.
 */
function startingUnread(cluster: EtcdCluster, names: readonly string[]): Suggestion {
  const byMember = Map.groupBy(names.toSorted(), (name) => memberOfClaim(cluster, name));
  return {
    action: 'To start without reading them, on claims that you know to belong together',
    command: choosing(
      cluster,
      [...byMember.values()].flatMap((same) => same.slice(-1)),
    ),
  };
}

function ignoring(cluster: EtcdCluster): Suggestion {
  return {
    action: 'To start without that data, and keep the volumes',
    command: kubectlAdvice.annotate(cluster, annotationKeys.ignoreVolumes, cluster.metadata.uid),
  };
}

function isIgnoring({ metadata }: EtcdCluster): boolean {
  return metadata.annotations[annotationKeys.ignoreVolumes] === metadata.uid;
}

/**
 * The claims that a person has chosen with the annotation `adopt-volumes`. Undefined unless it
 * names existing claims that all belong to different members.
 */
function chosenAmong(cluster: EtcdCluster, claims: readonly Claim[]): readonly Claim[] | undefined {
  const { uid, annotations } = cluster.metadata;
  const [answered, list = ''] = (annotations[annotationKeys.adoptVolumes] ?? '').split(':');
  const names = list.split(',').map((name) => name.trim());
  const chosen = claims.filter((claim) => names.includes(nameOf(claim)));
  const members = new Set(chosen.map((claim) => memberOfClaim(cluster, nameOf(claim))));
  return answered === uid && members.size === names.length ? chosen : undefined;
}

/**
 * Plans one write at a time. The unused claims are labelled first, so that a restarted operator
 * finds the same set of volumes to start from among the rest. They are labelled and kept like the
 * unused claims of a restore.
 */
function adopt(cluster: EtcdCluster, all: readonly Claim[], chosen: readonly Claim[]) {
  const label = (claim: Claim, labels: object): StrayPlan => {
    const metadata = metadataOf(cluster, nameOf(claim));
    return {
      kind: 'label',
      claim: { metadata: { ...metadata, labels: { ...metadata.labels, ...labels } } },
    };
  };
  const unused = all.find((claim) => !chosen.includes(claim));
  if (unused !== undefined) {
    const contents = contentsOf(unused);
    const id = contents?.kind === 'data' ? contents.clusterID : unknownOrigin;
    return label(unused, { [labelKeys.retained]: 'true', [labelKeys.replaced]: `${id}-unused` });
  }
  const origin = chosen.map((claim) => labelOf(claim, 'clusterUid')).find(Boolean) ?? unknownOrigin;
  const next = chosen.find(
    (one) =>
      labelOf(one, 'clusterUid') !== origin || !labelOf(one, 'member') || !labelOf(one, 'cluster'),
  );
  return next && label(next, { [labelKeys.clusterUid]: origin });
}

/**
 * A new claim that names a released volume stays pending while the volume has the old claim's UID.
 */
function waitsFor(claim: Claim, { metadata, spec }: V1PersistentVolume): boolean {
  const { uid } = spec?.claimRef ?? {};
  return claim.spec?.volumeName === metadata?.name && Boolean(uid) && uid !== claim.metadata?.uid;
}

function mayHoldData(cluster: EtcdCluster, claim: Claim): boolean {
  return (
    memberOfClaim(cluster, claim.metadata?.name) !== undefined &&
    claim.metadata?.deletionTimestamp === undefined &&
    labelOf(claim, 'retained') !== 'true' &&
    [undefined, cluster.metadata.name].includes(labelOf(claim, 'cluster'))
  );
}

function metadataOf(cluster: EtcdCluster, name: string) {
  const { namespace, name: clusterName } = cluster.metadata;
  const member = memberOfClaim(cluster, name) ?? '';
  return {
    namespace,
    name,
    labels: { [labelKeys.cluster]: clusterName, [labelKeys.member]: member },
  };
}

function claimFor(cluster: EtcdCluster, volume: V1PersistentVolume): Claim {
  const { accessModes = [], storageClassName = '', capacity = {}, claimRef } = volume.spec ?? {};
  const volumeName = nameOf(volume);
  const spec = { accessModes, storageClassName, volumeName, resources: { requests: capacity } };
  const metadata = metadataOf(cluster, claimRef?.name ?? '');
  return { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata, spec };
}

const handingOver = 'To start with that data, or to choose if it is that of several clusters';

function askToFree(
  cluster: EtcdCluster,
  volumes: readonly V1PersistentVolume[],
  claims: readonly Claim[],
): StrayPlan | undefined {
  const { size } = cluster.spec;
  const surplus =
    volumes.length > size
      ? `. ${volumes.length} volumes for ${size} ${size === 1 ? 'member' : 'members'}: ` +
        'some are from before a restore or a replacement'
      : '';
  const command = freeingCommand(volumes, claims);
  return askToUse(cluster, describeReleased(volumes) + surplus, { action: handingOver, command });
}

function askToUse(cluster: EtcdCluster, which: string, using: Suggestion): StrayPlan | undefined {
  if (isIgnoring(cluster)) return undefined;
  const message =
    'no member is started, because volumes with the names of its members may hold the data of an ' +
    `earlier cluster ${cluster.metadata.name}: ${which}`;
  return ask(message, [using, ignoring(cluster)]);
}

function ask(message: string, suggestions: readonly Suggestion[]): StrayPlan {
  const blocker = withRemedies(
    { reason: 'VolumesFound', message, isPassing: false },
    ...suggestions,
  );
  return { kind: 'ask', blocker };
}

function labelOf({ metadata }: Claim, key: keyof typeof labelKeys) {
  return metadata?.labels?.[labelKeys[key]];
}

function nameOf({ metadata }: Pick<Claim, 'metadata'>): string {
  return metadata?.name ?? '';
}

function namesOf(objects: readonly Pick<Claim, 'metadata'>[]): string {
  return objects.map(nameOf).sort().join(' ');
}
