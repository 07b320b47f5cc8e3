import { exitError } from '../../base/reports/exit-reason.ts';
import { formatId } from '../../proto/ids.ts';
import type { Boot } from '../consensus/boot-state.ts';
import type { FetchedMembers } from '../consensus/peer/peer-client.ts';
import type { Member } from '../state/membership/member.ts';

/** The identity that a member claims, and its data directory. */
export type ClaimedIdentity = {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly members: readonly Member[];
  readonly dataDir: string;
  /** See first-revision.ts. */
  readonly firstRevision?: number | undefined;
};

/**
 * True if the log has never seen an elected leader, whose terms start at 2. That fits an initial
 * member of a new cluster, a restored snapshot and a wiped disk alike; only the peers can tell them
 * apart.
 */
export function hasSeenNoLeader(
  boot: Pick<Boot, 'hardState' | 'entries' | 'snapshotIndex'>,
): boolean {
  return boot.hardState.term <= 1 && boot.entries.length + boot.snapshotIndex > 0;
}

/**
 * Uses one peer's answer to decide whether a member whose log has seen no leader may join. Returns
 * the reason to refuse, or undefined if the peer has no record of an earlier run of the member. A
 * member that ran before and lost its data could vote twice in a term, forget acknowledged entries,
 * or apply the log to a different state.
 */
export function earlierRunRefusal(
  claimed: ClaimedIdentity,
  said: FetchedMembers,
): Error | undefined {
  const { memberId, members, dataDir } = claimed;
  const self = said.members.find(({ id }) => id === memberId);
  const id = formatId(memberId);
  if (self === undefined) {
    const ownUrls = members.find((member) => member.id === memberId)?.peerUrls ?? [];
    const successor = said.members.find(({ peerUrls }) =>
      peerUrls.some((url) => ownUrls.includes(url)),
    );
    if (successor === undefined) {
      return new Error(
        `member ${id} was removed from the cluster: to run it again, add it with MemberAdd and ` +
          `start it with --initial-cluster-state=existing on an empty data directory (not ${dataDir})`,
      );
    }
    return new Error(
      `the running cluster knows ${ownUrls.join(',')} as member ${formatId(successor.id)}, not ` +
        `as the founding member ${id}: start it with --initial-cluster-state=existing, ` +
        `with ${dataDir} deleted if it exists`,
    );
  }
  if (self.clientUrls.length === 0) return undefined;
  return alreadyBootstrapped(memberId, dataDir);
}

/** The refusal for a member that has published client URLs and so has served before. */
export function alreadyBootstrapped(memberId: bigint, dataDir: string): Error {
  return exitError(
    'NoData',
    `member ${formatId(memberId)} has already been bootstrapped, but the data directory ${dataDir} ` +
      'does not have the log of its earlier run: bring that back, or remove the member from the ' +
      'cluster, add it again and start it with --initial-cluster-state=existing on an empty directory',
  );
}

/** The refusal for a data directory that belongs to a different cluster than its peers. */
export function clusterIdMismatch(claimed: ClaimedIdentity, others: readonly bigint[]): Error {
  const found = [...new Set(others.map(formatId))].join(', ');
  return new Error(
    `the other members belong to cluster ${found}, this one to ${formatId(claimed.clusterId)} ` +
      `(data directory ${claimed.dataDir}): start it on the data of that cluster, or correct ` +
      '--initial-cluster and --initial-cluster-token; to make it a new member there, add it with ' +
      'MemberAdd and start it with --initial-cluster-state=existing on an empty directory; if it ' +
      'is the first member of a restored cluster, stop the former members and start it again; ' +
      'members that "backup restore" gave different data must be restored again, to one point ' +
      'and with the same bump and root password',
  );
}

/** The refusal for a member whose peers have the same ids but started from different data. */
export function firstRevisionMismatch(
  { memberId, dataDir, firstRevision }: ClaimedIdentity,
  theirs: number | undefined,
): Error {
  return new Error(
    `the data directory ${dataDir} does not belong to the data of the other members, which have ` +
      `the same ids: its cluster began at revision ${firstRevision}, theirs at ${theirs} (a restored ` +
      `one begins at its snapshot's). To run member ${formatId(memberId)} beside them, restore the ` +
      'same snapshot for it, or remove it from the cluster, add it again and start it with ' +
      '--initial-cluster-state=existing; both on an empty directory',
  );
}
