/** Streams a member's snapshot, with the figures needed to verify it later. */
import type { MemberView } from '../ctl/cluster-view.ts';
import { type Connection, hasWords } from '../ctl/connection.ts';
import { hashKv, statusMethod } from '../ctl/endpoint-commands.ts';
import { range } from '../ctl/get.ts';
import { received } from '../ctl/received.ts';
import type { Session } from '../ctl/session.ts';
import { Checksum, snapshotMethod } from '../ctl/snapshot.ts';

/** What the member reports about its data at one revision. */
export type Figures = {
  readonly revision: number;
  readonly hash: number;
  readonly compactRevision: number;
  readonly keys: number;
};

export type MemberSnapshot = {
  readonly member: MemberView;
  readonly version: string;
  readonly figures: Figures;
  /** The file size, including the trailing checksum. */
  readonly bytes: number;
  /** Throws at the end if the checksum does not match. */
  readonly chunks: AsyncIterable<Uint8Array>;
  close(): void;
};

/** The timeout for a status call, which is cheap for the member. */
const answerMs = 5_000;
/** Hashing a large database is slow. */
const figuresMs = 10 * 60_000;
const attemptsMax = 5;
const checksumBytes = 32;

/**
 * Reads the figures, then opens the snapshot. A compaction in between changes the hash, so in that
 * case it starts over.
 */
export async function openSnapshot(
  session: Session,
  member: MemberView,
  stop: AbortSignal,
): Promise<MemberSnapshot> {
  const connection = await session.connect([member.endpoint]);
  try {
    for (let attempt = 1; attempt <= attemptsMax; attempt += 1) {
      const opened = await openOnce(connection, member, stop).catch((error: unknown) => {
        if (!isCompacted(error)) throw error;
      });
      if (opened !== undefined) return opened;
    }
    throw new Error(`${member.name} compacts too often for a consistent snapshot`);
  } catch (error) {
    connection.close();
    throw error;
  }
}

async function openOnce(
  connection: Connection,
  member: MemberView,
  stop: AbortSignal,
): Promise<MemberSnapshot> {
  const figures = await figuresOf(connection);
  const stream = await connection.serverStream(snapshotMethod, {}, Infinity);
  const cancel = (): void => stream.cancel();
  stop.addEventListener('abort', cancel, { once: true });
  if (stop.aborted) cancel(); // While it connected.
  const close = (): void => {
    stop.removeEventListener('abort', cancel);
    cancel();
    connection.close();
  };
  const messages = received(stream);
  try {
    const first = await messages.next();
    if (first.done === true) throw new Error(`${member.name} sent an empty snapshot`);
    await assertNotCompacted(connection, figures);
    const { blob, remainingBytes, version } = first.value;
    const chunks = async function* (): AsyncGenerator<Uint8Array> {
      const checksum = new Checksum();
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
    return { member, version: served, figures, bytes, chunks: chunks(), close };
  } catch (error) {
    cancel();
    throw error;
  }
}

const allKeys = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };

async function figuresOf(connection: Connection): Promise<Figures> {
  // A member that has died since it was chosen must not hold up the next one.
  const status = await connection.call(statusMethod, {}, Date.now() + answerMs);
  const deadline = Date.now() + figuresMs;
  const revision = status.header?.revision ?? 0;
  const { hash, compactRevision } = await connection.call(hashKv, { revision }, deadline);
  const counting = { ...allKeys, revision, countOnly: true, serializable: true };
  const { count } = await connection.call(range, counting, deadline);
  return { revision, hash, compactRevision, keys: count };
}

/** Detects a newer compaction: it makes a read at the previous compact revision fail. */
async function assertNotCompacted(connection: Connection, figures: Figures): Promise<void> {
  const revision = Math.max(figures.compactRevision, 1);
  const request = { key: Uint8Array.of(0), revision, countOnly: true, serializable: true };
  await connection.call(range, request, Date.now() + figuresMs);
}

function isCompacted(error: unknown): boolean {
  return hasWords(error, 'Compacted');
}
