/**
 * A promotion turns a replica, the live copy of a source cluster, into an ordinary cluster that
 * takes writes. A planned promotion first proves that both clusters are equal. A forced one needs
 * no source, and may lose changes. The follower is the process that replays the source's changes on
 * the replica (not a raft follower).
 *
 * A promotion is one raft entry, and everything before it either only reads or can be repeated. So
 * after a crash or a lost answer, the command is simply run again.
 */
import { plural } from '../base/text/plural.ts';
import { CallError } from '../client/call-error.ts';
import type { Connection } from '../client/connection.ts';
import { currentRevision } from '../client/current-revision.ts';
import { Code } from '../proto/errors.ts';
import type { ReplicaRecord } from '../proto/generated/replicapb.ts';
import { sumOfIds } from '../proto/ids.ts';
import { catchUp, isChecked, requireNotStopped, requireSameHash } from './check.ts';
import { LeaseCopy } from './leases.ts';
import {
  failAtSource,
  isRefusedBySource,
  Refusal,
  reachSource,
  type Sides,
  withHint,
} from './sides.ts';
import {
  type FoundWrites,
  findWrites,
  lateWritesText,
  SourceWrites,
  writesText,
} from './source-writes.ts';
import { requireSameUsers } from './users.ts';

export type Planned = {
  /** How long the source must take no write. */
  readonly quietMs: number;
  /**
   * The value of `--acknowledge-users`: a fingerprint of the differences in users and roles that a
   * person has accepted. Empty if there is none.
   */
  readonly acknowledgedUsers: string;
  /**
   * The id of the operator's request for this promotion. The request must not have ended by the
   * time of the promotion.
   */
  readonly requestId?: string;
};

export const quietMsDefault = 1_000;
/**
 * A hold stops the followers from replaying. If the promotion is killed, the hold expires after
 * this time.
 */
const hold = { hold: { ms: 5_000 } };
const release = { hold: { ms: 0 } };
/** An attempt fails if a slow member lets a follower's replay through after the hold has begun. */
const attemptsMax = 3;
/** A forced promotion waits this long for the source. */
const lookMs = 2_000;
/** A source that has answered is not lost, so it gets more time to send its changes. */
const readMsDefault = 30_000;

/** Promotes the replica if it equals a source that takes no writes. Throws a Refusal otherwise. */
export async function promotePlanned(sides: Sides, planned: Planned): Promise<void> {
  const { source, replica, clock, stop, say } = sides;
  await replica.refresh();
  if (replica.record.promotion !== undefined) return;
  requireNotStopped(replica.record);
  const { connection, revision } = await reachSource(sides).catch((error: unknown) =>
    failAtSource(source, error),
  );
  const sinceMs = clock.monotonicMs();
  const quietFor = (ms: number) =>
    clock.after(Math.max(0, sinceMs + ms - clock.monotonicMs()), stop);
  const pause = new Pause(sides, connection, revision);
  try {
    if (!isChecked(replica.record, clock.wallMs())) {
      say('comparing the hashes first. A check before the switch makes the pause shorter');
      // Check for writes first, because the hash would stall the clients of a source that is still
      // in use.
      await quietFor(planned.quietMs / 2);
      await pause.requireNoWrites();
      await requireSameHash(sides, connection);
    }
    await catchUp(sides, revision);
    await quietFor(planned.quietMs);
    await pause.promote(planned);
    await pause.warnOfLateWrites();
  } finally {
    pause.close();
  }
}

/**
 * The time during which clients are cut off from the source, and cannot use the replica yet. The
 * source's leases go on expiring meanwhile.
 */
class Pause {
  readonly #sides: Sides;
  readonly #connection: Connection;
  readonly #changes: SourceWrites;

  constructor(sides: Sides, connection: Connection, revision: number) {
    this.#sides = sides;
    this.#connection = connection;
    this.#changes = new SourceWrites(sides, connection, revision);
  }

  async promote(planned: Planned): Promise<void> {
    const { replica } = this.#sides;
    for (let attempt = 1; ; attempt += 1) {
      try {
        return await this.#attempt(planned);
      } catch (error) {
        await replica.replay([release]).catch(() => {});
        if (attempt === attemptsMax || !hasChanged(error)) throw error;
        await catchUp(this.#sides, this.#changes.revision);
      }
    }
  }

  /**
   * Puts the replica on hold, and promotes it at the revision that it has then. The source's leases
   * are listed after the hold, so the list lacks every lease that had expired by that revision. A
   * lease that expires on the source after that revision is kept on the replica, with its keys.
   */
  async #attempt({ acknowledgedUsers, requestId }: Planned): Promise<void> {
    const sides = this.#sides;
    const { replica, clock } = sides;
    // Hold twice. A follower's replays that were already on their way enter the raft log between
    // the two holds, so the second answer has the final revision.
    await replica.replay([hold]);
    await replica.replay([hold]);
    if (replica.record.promotion !== undefined) return;
    requireNotStopped(replica.record);
    const { revision } = replica;
    // Leases and users change without a revision, so they are compared after the last wait.
    const users = requireSameUsers(sides, this.#connection, acknowledgedUsers);
    users.catch(() => {}); // It is awaited after the leases, whose steps renew the hold.
    const copy = new LeaseCopy(sides, { alongside: [hold] });
    const listed = await copy.update(this.#connection, () => Promise.resolve());
    await users;
    await this.requireNoWrites();
    const kept = [...this.#changes.expiries].flatMap(([id, at]) => {
      return at > revision && !listed.has(id) ? [id] : [];
    });
    const unsure = kept.length > 0 ? await replica.unsureLeases() : undefined;
    if (kept.some((id) => unsure?.ids?.has(id)))
      throw new Refusal('Changed', 'a lease has expired before its TTL was known: promote again');
    const leaseSum = sumOfIds([...listed, ...kept]);
    await replica.promote({ revision, leaseSum, requestId, atMs: clock.wallMs() });
  }

  async requireNoWrites(): Promise<void> {
    await this.#read();
    const { writes, isUnknown } = this.#changes;
    if (writes.length > 0) {
      const advice = 'Cut all clients off from the source, and promote again';
      const what = `a client still writes to the source: ${writesText(writes)}`;
      throw new Refusal('SourceWrites', `${what}. ${advice}`);
    }
    if (isUnknown)
      throw new Refusal('Unverified', 'the source has just compacted its changes: promote again');
  }

  /** A write may have come between the last check and the promotion. */
  async warnOfLateWrites(): Promise<void> {
    await this.#read().catch(() => {});
    const warning = lateWritesText(this.#changes);
    if (warning !== undefined) this.#sides.say(`Warning: ${warning}`);
  }

  close(): void {
    this.#changes.close();
    this.#connection.close();
  }

  async #read(): Promise<void> {
    const { source } = this.#sides;
    await currentRevision(this.#connection, source.answerMs)
      .then((revision) => this.#changes.readTo(revision))
      .catch((error: unknown) => failAtSource(source, error));
  }
}

function hasChanged(error: unknown): boolean {
  if (error instanceof Refusal) return error.reason === 'Changed';
  return error instanceof CallError && error.code === Code.failedPrecondition;
}

/**
 * Guards a forced promotion. Throws a Refusal if the source answers within two seconds and has
 * changes that the replica lacks, unless those changes prove to be lease expiries within `readMs`.
 * A source that refuses the credentials is refused too. Wrong credentials also stop the follower,
 * so the replica is then likely to be behind.
 */
export async function requireNoLoss(sides: Sides, readMs = readMsDefault): Promise<void> {
  const { replica, clock, stop, say } = sides;
  const { record, revision } = replica;
  // A source that was restored or emptied has other changes under the same revisions, so they
  // cannot be compared.
  if (record.promotion !== undefined || record.stop?.reason === 'OtherHistory') return;
  const over = new AbortController();
  const looking = { ...sides, stop: AbortSignal.any([stop, over.signal]) };
  const limitMs = clock.monotonicMs() + Math.max(lookMs, readMs);
  let sourceRevision = 0;
  const giveUp = async (): Promise<FoundWrites | string> => {
    await clock.after(lookMs, looking.stop);
    if (sourceRevision <= revision) return 'it did not answer within two seconds';
    // The first watch response may have 1,000 revisions, which take seconds to arrive over a busy
    // link.
    await clock.after(Math.max(0, limitMs - clock.monotonicMs()), looking.stop);
    return { revision: sourceRevision, writes: [], isUnknown: true };
  };
  const found = await Promise.race([
    findWrites(looking, revision, 1, (seen) => (sourceRevision = seen)).catch(unlessAlive),
    giveUp(),
  ]).finally(() => over.abort());
  if (typeof found === 'string') return say(`going on without the source: ${found}`);
  if (found.writes.length === 0 && !found.isUnknown) return;
  const lacking =
    found.writes.length > 0
      ? `writes that the replica lacks: ${writesText(found.writes)}`
      : `${plural(sourceRevision - revision, 'revision')} that the replica lacks, which it has ` +
        'compacted or not sent in time';
  throw new Refusal('SourceAhead', `the source answers, and has ${lacking}`);
}

function unlessAlive(error: Error): string {
  if (!isRefusedBySource(error)) return withHint(error);
  const what = 'the source answers, and may have writes that the replica lacks';
  throw new Refusal('SourceAhead', `${what}, but it refuses the credentials (${withHint(error)})`);
}

export async function promoteForced({ replica, clock }: Omit<Sides, 'source'>): Promise<void> {
  await replica.promote({ isForced: true, atMs: clock.wallMs() });
}

export function promotionText({ promotion, receivedMs, seededMs, report }: ReplicaRecord): string {
  const { revision = 0, atMs = 0, isForced = false, bumpedRevision = 0 } = promotion ?? {};
  const time = (ms: number): string => new Date(ms).toISOString();
  if (!isForced) return `promoted at ${time(atMs)}, equal to its source at revision ${revision}`;
  return (
    `promoted by force at ${time(atMs)}. Its last revision from the source is ${revision}, ` +
    `received at ${time(receivedMs || seededMs)}. Changes that the source made after ` +
    `${time(report?.completeMs || seededMs)} may be lost. The revision is now ${bumpedRevision}, ` +
    'and earlier ones are compacted, so that clients list again'
  );
}
