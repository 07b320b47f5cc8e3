import { join } from 'node:path';
import type { Log } from '../../../base/log.ts';
import { EtcdError } from '../../../proto/errors.ts';
import {
  ConfChangeType,
  type Entry,
  EntryType,
  type Snapshot,
} from '../../../proto/generated/raftpb.ts';
import type { Snapshot as WalSnapshot } from '../../../proto/generated/walpb.ts';
import { readApplied, writeApplied } from '../../state/apply/applied-index.ts';
import { confChangeIn, maybeDecodeRequest } from '../../state/apply/entry-request.ts';
import {
  compareVersions,
  type EtcdVersion,
  maybeParseVersion,
} from '../../state/membership/etcd-version.ts';
import { Membership, type MembershipWriter } from '../../state/membership/membership.ts';
import { effectiveRoster } from '../../state/membership/roster.ts';
import { readStorageVersion } from '../../state/membership/storage-version.ts';
import { applyMembers, storeV2Of } from '../../state/snapshot-members.ts';
import type { ReadTxn } from '../../storage/backend/backend.ts';
import type { Store } from '../../storage/backend/checksums/checked-backend.ts';
import { readWholeFile } from '../../storage/file-system/disk.ts';
import { nodeDisk } from '../../storage/file-system/node-disk.ts';
import { parseSnapFileBytes, snapFileName } from '../../storage/snap/snap-file.ts';
import { Wal } from '../../storage/wal/wal.ts';

/** The first etcd version that reads the cluster's members from its database. */
const firstWithGoodMembers: EtcdVersion = { major: 3, minor: 6 };
const beginning: WalSnapshot = { index: 0, term: 0, confState: undefined };
const nobody = { members: [], removed: [] };
const nowhere: MembershipWriter = { put: () => {}, delete: () => {} };

type LogSource = {
  readonly dataDir: string;
  readonly walDir: string;
  readonly log: Log;
};

/**
 * Corrects the member list in a stopped etcd's database to what etcd 3.5 would find at a start,
 * from its newest snapshot file and the log after it (see membership/roster.ts). A restored
 * directory is corrected in the same way whatever its version, because etcdctl 3.4 puts no members
 * into the database.
 */
export async function repairMembers(source: LogSource, backend: Store): Promise<void> {
  const { walDir, log } = source;
  const { index } = readApplied(backend.latest);
  const markers = await Wal.readSnapshots(walDir, index, nodeDisk);
  const marker = markers.findLast((found) => found.index <= index) ?? beginning;
  const isRestored = marker.index === index && marker.term === 1;
  // A restore by etcdctl 3.4 also leaves the raft term of the former cluster in the database.
  if (isRestored) backend.write((txn) => writeApplied(txn, { index, term: marker.term }));
  else if (!mayBeOfOldEtcd(backend.latest)) return;
  const membership = await membershipAt(source, marker, backend.latest);
  if (membership !== undefined) {
    const { entries } = await Wal.read(walDir, marker, nodeDisk);
    const stored = Membership.load(backend.latest);
    for (const entry of entries) if (entry.index <= index) replay(membership, entry, stored);
  }
  if (membership !== undefined && membership.confState().voters.length > 0) {
    applyMembers(backend, membership.roster(), membership.confState(), log);
  } else if (index > 0) {
    log.warn('the log of etcd does not list the voters: using those in its database');
  }
}

/**
 * etcd 3.5 keeps the storage version that it finds in a newer server's snapshot. So the storage
 * version alone does not rule out an old etcd, and the cluster version is checked too.
 */
function mayBeOfOldEtcd(txn: ReadTxn): boolean {
  const cluster = maybeParseVersion(Membership.load(txn).clusterVersion ?? '');
  return [readStorageVersion(txn), cluster].some(
    (version) => version !== undefined && compareVersions(version, firstWithGoodMembers) < 0,
  );
}

async function membershipAt(
  source: LogSource,
  marker: WalSnapshot,
  txn: ReadTxn,
): Promise<Membership | undefined> {
  if (marker.index === 0) return Membership.of(nobody);
  const snapshot = await maybeReadSnapshot(source, marker);
  // The WAL's snapshot records (markers) have no raft configuration in etcd 3.4.
  const confState = [marker.confState, snapshot?.metadata?.confState].find(
    (found) => found !== undefined && found.voters.length > 0,
  );
  if (confState === undefined) return undefined;
  const tree = snapshot && storeV2Of(snapshot, source.log);
  // The database is newer than the snapshot marker, so the removals of members that it records must
  // not count yet.
  const { members } = effectiveRoster(Membership.load(txn).roster(), tree, confState);
  return Membership.of({ members, removed: tree?.removed ?? [] });
}

async function maybeReadSnapshot(
  { dataDir }: LogSource,
  { index, term }: WalSnapshot,
): Promise<Snapshot | undefined> {
  const path = join(dataDir, 'member', 'snap', snapFileName(term, index));
  if (!(await nodeDisk.exists(path))) return undefined;
  const parsed = parseSnapFileBytes(await readWholeFile(nodeDisk, path));
  return 'reason' in parsed ? undefined : parsed.snapshot;
}

/** Changes that etcd rejected are rejected here, too. */
function replay(membership: Membership, entry: Entry, stored: Membership): void {
  const published = maybeDecodeRequest(entry)?.clusterMemberAttrSet;
  if (published?.memberAttributes !== undefined) {
    membership.setAttributes(nowhere, published.memberID, published.memberAttributes);
  }
  if (entry.type !== EntryType.EntryConfChange || entry.data.length === 0) return;
  const change = confChangeIn(entry);
  // etcd's limit on learners is unknown here, but it stores every learner that it accepts.
  const isStored = stored.member(change.nodeId) !== undefined || stored.isRemoved(change.nodeId);
  if (change.type === ConfChangeType.ConfChangeAddLearnerNode && !isStored) return;
  try {
    membership.apply(nowhere, change);
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
  }
}
