import type { Member } from '../membership/member.ts';
import type { FetchedMembers } from '../peer/peer-client.ts';
import { formatId } from '../proto/ids.ts';
import type { Boot } from './boot.ts';

/** Who a member takes itself for, and where it keeps its data. */
export type ClaimedIdentity = {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly members: readonly Member[];
  readonly dataDir: string;
  /** See first-revision.ts. */
  readonly firstRevision?: number | undefined;
};

/**
 * A log that has never seen an elected leader: their terms begin at 2. A new founder has one, a
 * restored snapshot, and a disk that was emptied and founded again: only the others can tell which.
 */
export function isUntried(boot: Pick<Boot, 'hardState' | 'entries' | 'snapshotIndex'>): boolean {
  return boot.hardState.term <= 1 && boot.entries.length + boot.snapshotIndex > 0;
}

/**
 * Why a member with an untried log must not take part, by what another member of its cluster says;
 * undefined when that one knows of no earlier life. Taking part would mean voting twice in a term,
 * forgetting what was acknowledged, or applying the log on top of another state.
 */
export function earlierLife(claimed: ClaimedIdentity, said: FetchedMembers): string | undefined {
  const { memberId, members, dataDir } = claimed;
  const self = said.members.find(({ id }) => id === memberId);
  const id = formatId(memberId);
  if (self === undefined) {
    const ownUrls = members.find((member) => member.id === memberId)?.peerUrls ?? [];
    const successor = said.members.find(({ peerUrls }) =>
      peerUrls.some((url) => ownUrls.includes(url)),
    );
    if (successor === undefined) {
      return (
        `member ${id} was removed from the cluster: to run it again, add it with MemberAdd and ` +
        `start it with --initial-cluster-state=existing on an empty data directory (not ${dataDir})`
      );
    }
    return (
      `the running cluster knows ${ownUrls.join(',')} as member ${formatId(successor.id)}, not ` +
      `as the founding member ${id}: start it with --initial-cluster-state=existing, ` +
      `with ${dataDir} deleted if it exists`
    );
  }
  if (self.clientUrls.length === 0) return undefined;
  return secondLife(memberId, dataDir);
}

/** A member that has published its client URLs has served. */
export function secondLife(memberId: bigint, dataDir: string): string {
  return (
    `member ${formatId(memberId)} has already been bootstrapped, but the data directory ${dataDir} ` +
    'does not have the log of its earlier life: bring that back, or remove the member from the ' +
    'cluster, add it again and start it with --initial-cluster-state=existing on an empty directory'
  );
}

/** Why a data directory and the members around it do not belong together. */
export function foreignCluster(claimed: ClaimedIdentity, others: readonly bigint[]): string {
  const found = [...new Set(others.map(formatId))].join(', ');
  return (
    `the other members belong to cluster ${found}, this one to ${formatId(claimed.clusterId)} ` +
    `(data directory ${claimed.dataDir}): start it on the data of that cluster, or correct ` +
    '--initial-cluster and --initial-cluster-token; to make it a new member there, add it with ' +
    'MemberAdd and start it with --initial-cluster-state=existing on an empty directory'
  );
}

/** The ids are the same, but the others have gone on from other data. */
export function otherBeginning(
  { memberId, dataDir, firstRevision }: ClaimedIdentity,
  theirs: number | undefined,
): string {
  return (
    `the data directory ${dataDir} does not belong to the data of the other members, which have ` +
    `the same ids: its cluster began at revision ${firstRevision}, theirs at ${theirs} (a restored ` +
    `one begins at its snapshot's). To run member ${formatId(memberId)} beside them, restore the ` +
    'same snapshot for it, or remove it from the cluster, add it again and start it with ' +
    '--initial-cluster-state=existing; both on an empty directory'
  );
}
