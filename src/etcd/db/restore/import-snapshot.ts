import type { Log } from '../../../base/log.ts';
import type { Progress } from '../../../base/progress.ts';
import { encodeMetadata } from '../../../proto/generated/etcdserverpb.ts';
import type { ConfState } from '../../../proto/generated/raftpb.ts';
import { formatId } from '../../../proto/ids.ts';
import { newestRevision, positionOf } from '../../bootstrap/conversion/file-position.ts';
import type { Imported } from '../../bootstrap/conversion/import-etcd.ts';
import { withProgress } from '../../bootstrap/conversion/import-progress.ts';
import { withBbolt } from '../../bootstrap/conversion/with-bbolt.ts';
import { limits } from '../../config/limits.ts';
import { fillState, writePosition } from '../../state/fill-state.ts';
import { clusterIdFor, type Member } from '../../state/membership/member.ts';
import { Membership } from '../../state/membership/membership.ts';
import { repairPromotions } from '../../state/membership/roster.ts';
import type { Store } from '../../storage/backend/checksums/checked-backend.ts';
import { DbRefusal } from '../../storage/data-dir/refusal.ts';
import { nodeDisk } from '../../storage/file-system/node-disk.ts';
import type { BboltFile } from '../../storage/snap/bbolt-reader.ts';
import { Wal } from '../../storage/wal/wal.ts';
import { assertFile } from '../database.ts';
import { withHashCheck } from './hash-check.ts';
import type { NewDataDir } from './new-data-dir.ts';

export type SnapshotSource = {
  readonly path: string;
  /** Needed when the snapshot has several members. */
  readonly memberId: bigint | undefined;
  readonly clusterId: bigint | undefined;
  readonly skipsHashCheck: boolean;
  readonly log: Log;
  readonly progress: Progress;
};

type Position = { readonly index: number; readonly term: number };
type Found = {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly confState: ConfState;
  readonly revision: number;
};

/**
 * Resumes a member from a snapshot of its cluster as if a leader had sent it: the log starts after
 * the snapshot. Later writes are lost, so this is safe only for a single-member cluster, or if the
 * other members have not advanced.
 */
export async function importSnapshot(source: SnapshotSource, dir: NewDataDir): Promise<Imported> {
  await assertFile(source.path);
  const fill = async (file: BboltFile, signal: AbortSignal | undefined) => {
    const { index, term } = positionOf(file);
    const at = { index, term: Math.max(term, 1) };
    if (at.index === 0) {
      throw new DbRefusal(`${source.path} does not record its applied index: restore it`);
    }
    const options = { path: dir.statePath(at.index), disk: nodeDisk, log: source.log, signal };
    const change = (backend: Store): Found => identify(source, backend, at);
    const buckets = withProgress(file, file, source.progress);
    return { position: at, found: await fillState(options, buckets, change) };
  };
  const { position, found } = await withHashCheck(source, (signal) =>
    withBbolt(source.path, (file) => fill(file, signal)),
  );
  await makeLog(dir, position, found);
  const { memberId, clusterId, revision } = found;
  return { memberId, clusterId, revision, appliedIndex: position.index };
}

function identify(source: SnapshotSource, backend: Store, position: Position): Found {
  backend.write(repairPromotions);
  const membership = Membership.load(backend.latest);
  const members = membership.members();
  const member = chooseMember(source, members);
  const confState = membership.confState();
  backend.write((txn) => writePosition(txn, position, confState));
  return {
    memberId: member.id,
    clusterId: source.clusterId ?? clusterIdFor([member.id]),
    confState,
    revision: newestRevision(backend),
  };
}

function chooseMember({ path, memberId, clusterId }: SnapshotSource, members: readonly Member[]) {
  const list = members.map(({ id, name }) => `${formatId(id)} (${name})`).join(', ');
  const [only] = members;
  if (only === undefined) throw new DbRefusal(`${path} names no members: restore it`);
  if (members.length > 1 && (memberId === undefined || clusterId === undefined)) {
    throw new DbRefusal(
      `${path} is from a cluster with ${members.length} members, ${list}: ` +
        '--member-id and --cluster-id select the one to import',
    );
  }
  const member = members.find(({ id }) => id === (memberId ?? only.id));
  if (member === undefined) throw new DbRefusal(`${path} has no such member, but ${list}`);
  return member;
}

async function makeLog(dir: NewDataDir, { index, term }: Position, found: Found): Promise<void> {
  const { memberId, clusterId, confState } = found;
  const metadata = encodeMetadata({ NodeID: memberId, ClusterID: clusterId });
  const wal = await Wal.create(dir.walPath, metadata, nodeDisk, {
    segmentBytes: limits.walFirstSegmentBytes,
  });
  try {
    await wal.append([], { term, vote: 0n, commit: index }, true);
    await wal.saveSnapshot({ index, term, confState });
  } finally {
    await wal.close();
  }
}
