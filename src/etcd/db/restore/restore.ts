import { emptyBytes, utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import { systemClock } from '../../../base/clock.ts';
import { CopyingCursor, type PlacedCursor } from '../../../base/cursor.ts';
import type { Log } from '../../../base/log.ts';
import type { Progress } from '../../../base/progress.ts';
import type { ConfState } from '../../../proto/generated/raftpb.ts';
import { encodeReplicaRecord, type ReplicaRecordInit } from '../../../proto/generated/replicapb.ts';
import { withProgress } from '../../bootstrap/conversion/import-progress.ts';
import { withBbolt } from '../../bootstrap/conversion/with-bbolt.ts';
import { type Identity, initialLog, newClusterIdentity } from '../../bootstrap/new-cluster.ts';
import { newClusterProblem, resolveUrl } from '../../config/bootstrap-checks.ts';
import { limits } from '../../config/limits.ts';
import { parseInitialCluster, parseUrls } from '../../config/urls.ts';
import { quotaWithHeadroom } from '../../state/alarm/quota.ts';
import { sizesInHistory } from '../../state/apply/request-sizes.ts';
import type { BucketImport } from '../../state/apply/state-import.ts';
import { fillState, writePosition } from '../../state/fill-state.ts';
import { newLogMetadata, recordLogIdentity } from '../../state/log-identity.ts';
import { idHex } from '../../state/membership/member.ts';
import { memberJson } from '../../state/membership/member-json.ts';
import { scheduledCompactKey } from '../../state/mvcc/compaction.ts';
import { etcdRevisionKey, parseEtcdRevisionKey } from '../../state/mvcc/revision.ts';
import { replicaKey } from '../../state/replica/replica-role.ts';
import type { WriteTxn } from '../../storage/backend/backend.ts';
import type { Store } from '../../storage/backend/checksums/checked-backend.ts';
import { attachedLeases } from '../../storage/backend/lease-keys.ts';
import { DbRefusal } from '../../storage/data-dir/refusal.ts';
import { nodeDisk } from '../../storage/file-system/node-disk.ts';
import type { BboltFile } from '../../storage/snap/bbolt-reader.ts';
import { Wal } from '../../storage/wal/wal.ts';
import { assertFile } from '../database.ts';
import { givenRootPassword, setRootPassword } from '../root-password.ts';
import {
  type AccessState,
  accessInSnapshot,
  accessInStore,
  restoreAccess,
} from './access-state.ts';
import { withHashCheck } from './hash-check.ts';
import { grantLeases, type LaterHistory, withLaterHistory } from './later-history.ts';
import { NewDataDir } from './new-data-dir.ts';
import type { PrefixKeys } from './prefix-keys.ts';

/**
 * The initial members of the new cluster, as etcd's flags give them. These values determine the
 * cluster ID and all member IDs.
 */
export type NewMember = {
  readonly name: string;
  readonly initialCluster: string;
  readonly token: string;
  readonly peerUrls: string;
};

export const defaultMember: NewMember = {
  name: 'default',
  initialCluster: 'default=http://localhost:2380',
  token: 'etcd-cluster',
  peerUrls: 'http://localhost:2380',
};

/** Describes the data directory that a restore creates from a snapshot. */
export type RestoreRequest = {
  readonly member: NewMember;
  readonly dataDir: string;
  /** Empty or absent if the log lies in the data directory. */
  readonly walDir?: string;
  readonly skipsHashCheck?: boolean;
  /**
   * The revision is raised by this much, and all revisions below the new one count as compacted.
   */
  readonly bump?: number;
  /** The raft term that the member begins with; 1 by default. */
  readonly term?: number;
  /** See `givenRootPassword`. Without it, root keeps the password that the snapshot has. */
  readonly rootPasswordFile?: string;
  readonly from?: FromBackup;
  readonly seed?: Seed;
};

export type Restored = Identity & { readonly revision: number };
type Reporting = { readonly log: Log; readonly progress: Progress };

/**
 * What `etcd-ts backup restore` knows from the stored backups, in addition to the snapshot file.
 */
export type FromBackup = {
  readonly historyId: string;
  /** The restored data reaches at least this revision, even if compaction left no record of it. */
  readonly revision: number;
  /** Restores the keys at a revision other than the snapshot's last. */
  readonly history: LaterHistory | undefined;
  /** Replaces the snapshot's users and roles. */
  readonly access?: AccessState | undefined;
  /**
   * Set when a prefix moves to a cluster of its own. Only its keys and their leases are written, so
   * the rest of the snapshot never reaches the new data directory.
   */
  readonly moved?: { readonly keys: PrefixKeys; readonly fromClusterId: string };
};

/**
 * Makes the new cluster a replica (a live copy of another cluster). The restored data is its first
 * copy, the seed.
 */
export type Seed = {
  readonly record: ReplicaRecordInit;
  readonly quotaBytes: number;
  /**
   * Chooses the replica's users and roles, given those in the snapshot file and those that have
   * been restored. If it returns undefined, the restored ones stay.
   */
  readonly access?: (snapshot: AccessState, restored: AccessState) => AccessState | undefined;
};

/** The store of a new replica would leave too little of its quota free. */
export class QuotaTooSmall extends DbRefusal {
  readonly storeBytes: number;
  readonly neededBytes: number;

  constructor(storeBytes: number) {
    super('the store does not fit the quota');
    this.storeBytes = storeBytes;
    this.neededBytes = quotaWithHeadroom(storeBytes);
  }
}

/** Creates a member of a new cluster. A failure leaves no data directory. */
export async function restoreSnapshot(
  path: string,
  request: RestoreRequest,
  { log, progress }: Reporting,
): Promise<Restored> {
  const { dataDir, walDir = '', skipsHashCheck = false, bump = 0, from, seed } = request;
  const identity = await identityOf(request.member);
  const rootPassword = await givenRootPassword(request.rootPasswordFile ?? '');
  const metadata = newLogMetadata(identity, systemClock);
  const dir = await NewDataDir.begin(nodeDisk, dataDir, walDir);
  try {
    await assertFile(path);
    const changes = { bump, from, seed, rootPassword, metadata };
    const revision = await withHashCheck({ path, skipsHashCheck, log, progress }, (signal) =>
      fill({ path, log, progress }, dir, identity, changes, signal),
    );
    const hasFormerIds = await hasMemberOf(path, identity);
    await makeLog(dir, identity, metadata, request.term ?? 1);
    await dir.noteOrigin({
      id: '',
      kind: from?.moved ? 'moved' : 'restored',
      source: from?.moved?.fromClusterId ?? from?.historyId ?? '',
      revision: revision - bump,
      bumpedRevision: bump > 0 ? revision : 0,
    });
    if (seed !== undefined) await dir.markAsReplica();
    await dir.finish();
    if (hasFormerIds) {
      log.warn(
        'the ids are those of the former cluster: with an --initial-cluster-token of its own ' +
          'this cluster would reject the former members',
      );
    }
    return { ...identity, revision };
  } catch (error) {
    await dir.abandon();
    throw error;
  }
}

/** The member and cluster IDs that a restore of this member produces. */
export async function identityOf(member: NewMember): Promise<Identity> {
  const { name, token, peerUrls } = member;
  const urls = parseUrls(peerUrls);
  if (!urls.ok) throw new DbRefusal(urls.error);
  const initialCluster = parseInitialCluster(member.initialCluster);
  if (!initialCluster.ok) throw new DbRefusal(initialCluster.error);
  const settings = {
    name,
    initialCluster: initialCluster.value,
    initialClusterToken: token,
    initialAdvertisePeerUrls: urls.value.map((url) => url.text),
  };
  const problem = await newClusterProblem(settings, resolveUrl);
  if (problem !== undefined) throw new DbRefusal(problem);
  return newClusterIdentity(settings);
}

/** Whether a new member id also occurs in the snapshot, which means the same URLs and token. */
async function hasMemberOf(path: string, { members }: Identity): Promise<boolean> {
  const ids = new Set(members.map(({ id }) => idHex(id)));
  return await withBbolt(path, (file) =>
    [...file.entries('members')].some(([id]) => ids.has(utf8Text(id))),
  );
}

type KeyChanges = { readonly bump: number; readonly from: FromBackup | undefined };

/** Returns the revision that the new cluster begins with. */
async function fill(
  { path, log, progress }: Reporting & { readonly path: string },
  dir: NewDataDir,
  { members, clusterId }: Identity,
  changes: KeyChanges & {
    readonly seed: Seed | undefined;
    readonly rootPassword: string | undefined;
    readonly metadata: Uint8Array;
  },
  signal: AbortSignal | undefined,
): Promise<number> {
  const index = members.length;
  return await withBbolt(path, async (file) => {
    const source = new RestoredBuckets(file, changes);
    const change = async (backend: Store): Promise<number> => {
      const { rootPassword: password, from } = changes;
      if (from !== undefined) backend.write((txn) => restoreAccess(txn, from.access, changes.bump));
      const bump = from === undefined ? changes.bump : 0;
      if (
        password !== undefined &&
        !(await setRootPassword(backend, { password, clusterId, bump }))
      ) {
        log.warn('the snapshot has no user root, so no password is set');
      }
      backend.write((txn) => {
        for (const member of members) {
          txn.put('members', utf8Bytes(idHex(member.id)), utf8Bytes(memberJson(member)));
        }
        if (from?.moved !== undefined) copyAttachedLeases(file, txn);
        if (from?.history !== undefined) grantLeases(txn, from.history.leaseTtls);
        if (changes.bump > 0) {
          txn.put('meta', scheduledCompactKey, etcdRevisionKey(source.latest, 0, false));
        }
        writePosition(txn, { index, term: 1 }, confStateOf(members));
      });
      const { access } = changes.seed ?? {};
      if (access !== undefined) {
        const snapshot = accessInSnapshot(file);
        backend.write((txn) => restoreAccess(txn, access(snapshot, accessInStore(txn)), 0));
      }
      setRole(backend, changes.seed);
      recordLogIdentity(backend, changes.metadata);
      return source.latest;
    };
    const options = { path: dir.statePath(index), disk: nodeDisk, log, signal };
    return await fillState(options, withProgress(file, source, progress), change);
  });
}

function copyAttachedLeases(file: BboltFile, txn: WriteTxn): void {
  const attached = new Set(attachedLeases(txn));
  for (const [id, lease] of file.entries('lease')) {
    if (attached.has(Buffer.from(id).readBigInt64BE())) txn.put('lease', id, lease);
  }
}

/**
 * Marks the store as a replica if there is a seed, and removes such a mark otherwise. A replica
 * drops the source's alarms, because they would block its writes and nothing would disarm them.
 */
function setRole(backend: Store, seed: Seed | undefined): void {
  if (seed === undefined) return backend.write((txn) => txn.delete('meta', replicaKey));
  if (backend.sizeBytes() > seededShareMax * seed.quotaBytes)
    throw new QuotaTooSmall(backend.sizeBytes());
  const sizes = backend.read(sizesInHistory);
  backend.write((txn) => {
    for (const [key] of Array.from(txn.range('alarm', emptyBytes, undefined)))
      txn.delete('alarm', key);
    txn.put('meta', replicaKey, encodeReplicaRecord({ ...seed.record, ...sizes }));
  });
}

const seededShareMax = 0.9;

/**
 * The snapshot's buckets without the old members. If the request asks for it, the keys also get a
 * higher revision (a bump) or later changes from a continuous backup, or are limited to a prefix.
 */
export class RestoredBuckets implements BucketImport {
  readonly #file: BboltFile;
  readonly #bump: number;
  readonly #history: LaterHistory | undefined;
  readonly #only: PrefixKeys | undefined;
  /** The last revision; valid once the keys have been read. */
  latest: number;

  constructor(file: BboltFile, { bump, from }: KeyChanges) {
    this.#file = file;
    this.#bump = bump;
    this.#history = from?.history;
    this.#only = from?.moved?.keys;
    this.latest = from?.revision ?? 0;
    const [last] = this.#isChanged('key') ? [] : (file.last('key') ?? []);
    if (last !== undefined) this.latest = Math.max(this.latest, parseEtcdRevisionKey(last).main);
  }

  buckets(): readonly string[] {
    if (this.#only !== undefined) return ['key'];
    return this.#file.buckets().filter((name) => !name.startsWith('members'));
  }

  entries(bucket: string): Iterable<readonly [Uint8Array, Uint8Array]> {
    const saved = this.#file.entries(bucket);
    return this.#isChanged(bucket) ? this.#changedKeys(saved) : saved;
  }

  placed(bucket: string): PlacedCursor {
    return this.#isChanged(bucket)
      ? new CopyingCursor(this.entries(bucket))
      : this.#file.placed(bucket);
  }

  #isChanged(bucket: string): boolean {
    return bucket === 'key' && (this.#bump > 0 || (this.#history ?? this.#only) !== undefined);
  }

  *#changedKeys(
    saved: Iterable<readonly [Uint8Array, Uint8Array]>,
  ): Iterable<readonly [Uint8Array, Uint8Array]> {
    for (const entry of withLaterHistory(saved, this.#history)) {
      this.latest = Math.max(this.latest, parseEtcdRevisionKey(entry[0]).main);
      if (this.#only?.has(entry) === false) continue;
      // A bump is stored as a record with an empty value. A new bump drops the records of earlier
      // ones, as etcd's compaction would.
      if (this.#bump === 0 || entry[1].length > 0) yield entry;
    }
    if (this.#bump === 0) return;
    if (!Number.isSafeInteger(this.latest + this.#bump)) {
      throw new DbRefusal(`revision ${this.latest} cannot grow by ${this.#bump}`);
    }
    this.latest += this.#bump;
    yield [etcdRevisionKey(this.latest, 0, false), new Uint8Array(0)];
  }
}

async function makeLog(
  dir: NewDataDir,
  { members }: Identity,
  metadata: Uint8Array,
  term: number,
): Promise<void> {
  const wal = await Wal.create(dir.walPath, metadata, nodeDisk, {
    segmentBytes: limits.walFirstSegmentBytes,
  });
  try {
    const { entries, hardState } = initialLog(members);
    await wal.append(entries, { ...hardState, term }, true);
    const confState = confStateOf(members);
    await wal.saveSnapshot({ index: entries.length, term: 1, confState });
  } finally {
    await wal.close();
  }
}

function confStateOf(members: Identity['members']): ConfState {
  const voters = members.map(({ id }) => id);
  return { voters, learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
}
