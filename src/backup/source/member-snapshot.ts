/**
 * Streams a member's snapshot, with the figures needed to verify it later: the member's revision,
 * HashKV and number of keys.
 */

import type { Clock } from '../../base/clock.ts';
import { storeHashOf } from '../../base/store-hashes.ts';
import { hasEtcdError, received } from '../../client/call-error.ts';
import type { Connection } from '../../client/connection.ts';
import type { MemberView } from '../../command-support/cluster/cluster-view.ts';
import { Checksum } from '../../command-support/cluster/snapshot-checksum.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import type { BackupMetadata } from '../destination/metadata.ts';
import { deadlineOf, hashDeadlineOf, refusedOnly, type Source } from './source.ts';

/** What the member reports about its data at one revision. */
type Figures = Pick<
  BackupMetadata,
  'revision' | 'hash' | 'compactRevision' | 'keys' | 'hasNoFigures'
>;

export type Hashed = {
  readonly figures: Figures;
  /** The member that answered. */
  readonly memberId: bigint | undefined;
  readonly tookMs: number;
};

export type MemberSnapshot = {
  readonly member: MemberView;
  readonly version: string;
  readonly figures: Figures;
  /** Undefined if there are no figures. */
  readonly hashed?: Hashed;
  /** The file size, including the trailing checksum. */
  readonly bytes: number;
  /** Throws at the end if the checksum does not match. */
  readonly chunks: AsyncIterable<Uint8Array>;
  /** The file's SHA-256 in hexadecimal, once all chunks have been read. */
  sha256(): string;
  close(): void;
};

export type Asked = {
  readonly source: Source;
  readonly connection: Connection;
  readonly member: MemberView;
  readonly stop: AbortSignal;
};

const attemptsMax = 3;
const checksumBytes = 32;
const allKeys = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };

/**
 * Reads the figures, then opens the snapshot. A compaction in between changes the hash, so this
 * function then starts over. A member that compacts during every attempt, or has no HashKV, is
 * saved without figures.
 */
export async function openSnapshot(asked: Asked, clock: Clock): Promise<MemberSnapshot> {
  const { source, connection } = asked;
  for (let attempt = 1; attempt <= attemptsMax; attempt += 1) {
    const hashed = await hashMember(asked, clock);
    if (hashed === undefined) continue;
    const { figures } = hashed;
    const snapshot = await openBare(asked);
    const isStale = await isCompacted(asked, figures.compactRevision).catch((error: Error) => {
      snapshot.close();
      throw error;
    });
    if (!isStale) return { ...snapshot, figures, hashed };
    snapshot.close();
  }
  const revisionNow = async (): Promise<number> =>
    (await connection.call(methods.Maintenance.Status, {}, deadlineOf(source))).header?.revision ??
    0;
  const revision = await revisionNow();
  const snapshot = await openBare(asked);
  // The current revision is an upper bound for the snapshot's compacted revision.
  const compactRevision = await revisionNow().catch((error: Error) => {
    snapshot.close();
    throw error;
  });
  const figures = { revision, compactRevision, hash: 0, keys: 0, hasNoFigures: true } as const;
  return { ...snapshot, figures };
}

/**
 * Opens the snapshot without reading figures, because computing the hash would stall the writes of
 * a Go member.
 */
export async function openBare(asked: Asked): Promise<Omit<MemberSnapshot, 'figures'>> {
  const { connection, member, stop } = asked;
  const stream = await connection.serverStream(methods.Maintenance.Snapshot, {}, Infinity);
  const cancel = (): void => stream.cancel();
  stop.addEventListener('abort', cancel, { once: true });
  if (stop.aborted) cancel(); // While it connected.
  const close = (): void => {
    stop.removeEventListener('abort', cancel);
    cancel();
  };
  const messages = received(stream);
  const first = await messages.next().catch((error: Error) => {
    close();
    throw error;
  });
  if (first.done === true) throw new Error(`${member.name} sent an empty snapshot`);
  const { blob, remainingBytes, version } = first.value;
  const checksum = new Checksum();
  const chunks = async function* (): AsyncGenerator<Uint8Array> {
    checksum.add(blob);
    yield blob;
    try {
      for await (const message of messages) {
        checksum.add(message.blob);
        yield message.blob;
      }
    } catch (error) {
      stop.throwIfAborted();
      throw new Error(`${member.name} broke off: ${(error as Error).message}`, { cause: error });
    }
    checksum.check();
  };
  const bytes = blob.length + remainingBytes + checksumBytes;
  const served = version === '' ? (member.status?.version ?? '') : version;
  return {
    member,
    version: served,
    bytes,
    chunks: chunks(),
    sha256: () => checksum.sha256(),
    close,
  };
}

/** Undefined if the member refuses, as it does when it compacts between the two calls. */
export async function hashMember(asked: Asked, clock: Clock): Promise<Hashed | undefined> {
  const { source, connection, member } = asked;
  const beganMs = clock.monotonicMs();
  const deadline = hashDeadlineOf(source, member.status?.dbSize);
  // 0 means the newest revision. If that revision is compacted, etcd refuses to hash it by its
  // number.
  const hashed = await connection
    .call(methods.Maintenance.HashKV, { revision: 0 }, deadline)
    .catch(refusedOnly);
  if (hashed === undefined) return undefined;
  const { hash, compactRevision, hashRevision: revision } = storeHashOf(hashed, 0);
  const keys = await countKeys(connection, revision, deadline).catch(refusedOnly);
  if (keys === undefined) return undefined;
  const tookMs = clock.monotonicMs() - beganMs;
  const figures = { revision, hash, compactRevision, keys };
  return { figures, memberId: hashed.header?.memberId, tookMs };
}

export async function countKeys(
  connection: Connection,
  revision: number,
  deadline: number,
): Promise<number> {
  const counting = { ...allKeys, revision, countOnly: true, serializable: true };
  return (await connection.call(methods.KV.Range, counting, deadline)).count;
}

/**
 * Whether the member has compacted beyond `before`, in which case a read at that revision fails.
 */
async function isCompacted({ source, connection }: Asked, before: number): Promise<boolean> {
  const revision = Math.max(before, 1);
  const request = { key: allKeys.key, revision, countOnly: true, serializable: true };
  try {
    await connection.call(methods.KV.Range, request, hashDeadlineOf(source));
    return false;
  } catch (error) {
    if (hasEtcdError(error, 'Compacted')) return true;
    throw error;
  }
}
