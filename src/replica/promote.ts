/**
 * A promotion is one log entry, and all before it only reads or can be repeated. So after a crash
 * or a lost answer the command is simply run again.
 */
import { currentRevision } from '../backup/source.ts';
import type { ReplicaRecord } from '../etcd/proto/generated/replicapb.ts';
import { sumOfIds } from '../etcd/proto/ids.ts';
import { stopText } from '../etcd/proto/replica-text.ts';
import { compareAll } from './hashes.ts';
import { LeaseCopy } from './leases.ts';
import { failAtSource, Refusal, reachSource, type Sides } from './sides.ts';
import { requireSameUsers } from './users.ts';

export type Planned = {
  /** How long the source's revision must stand still. */
  readonly quietMs: number;
  /** The fingerprint of the changed users that a person has accepted; empty if none. */
  readonly acknowledgedUsers: string;
  /** The operator's request, which must still be open at the end. */
  readonly requestId?: string;
};

export const quietMsDefault = 1_000;
const catchUpStepMs = 20;
/** A follower that runs replays something within this time, even after a failover. */
const stuckMs = 10_000;

/** Promotes the replica if it equals a source that takes no writes. Throws a Refusal otherwise. */
export async function promotePlanned(sides: Sides, planned: Planned): Promise<void> {
  const { source, replica, clock, stop } = sides;
  await replica.refresh();
  if (replica.record.promotion !== undefined) return;
  requireNotStopped(replica.record);
  const { connection, revision } = await reachSource(sides).catch((error: unknown) =>
    failAtSource(source, error),
  );
  const sinceMs = clock.monotonicMs();
  const requireStill = async (forMs: number): Promise<void> => {
    await clock.after(Math.max(0, sinceMs + forMs - clock.monotonicMs()), stop);
    const now = await currentRevision(connection, source.answerMs);
    if (now !== revision) throw stillWriting(revision, now);
  };
  try {
    await requireSameUsers(sides, connection, planned.acknowledgedUsers);
    // The hash would stall the clients of a source that is still in use, so this comes first.
    await requireStill(planned.quietMs / 2);
    await catchUp(sides, revision);
    const reached = async (wanted: number): Promise<void> => {
      if (wanted > revision) throw stillWriting(revision, wanted);
    };
    const { kind, why } = await compareAll(sides, connection, reached);
    if (kind === 'different')
      await replica.replay([{ stop: { reason: 'WrongHash', message: why } }]);
    requireNotStopped(replica.record);
    await requireStill(planned.quietMs);
    // Leases and users change without a revision, so they are compared after the last wait.
    const leaseSum = sumOfIds(await new LeaseCopy(sides).update(connection, reached));
    await requireSameUsers(sides, connection, planned.acknowledgedUsers);
    await requireStill(0);
    if (kind !== 'equal') throw new Refusal('Unverified', `${why}: promote again`);
    const { requestId } = planned;
    await replica.promote({ revision, leaseSum, requestId, atMs: clock.wallMs() });
  } finally {
    connection.close();
  }
}

export async function promoteForced({ replica, clock }: Omit<Sides, 'source'>): Promise<void> {
  await replica.promote({ isForced: true, atMs: clock.wallMs() });
}

function requireNotStopped({ stop }: ReplicaRecord): void {
  if (stop !== undefined) throw new Refusal('Stopped', stopText(stop));
}

async function catchUp({ replica, clock, stop }: Sides, revision: number): Promise<void> {
  let [at, movedMs] = [0, 0];
  for (await replica.refresh(); replica.revision < revision; await replica.refresh()) {
    requireNotStopped(replica.record);
    if (replica.revision !== at) [at, movedMs] = [replica.revision, clock.monotonicMs()];
    if (clock.monotonicMs() - movedMs > stuckMs) {
      const why = replica.record.report?.problem || 'start "etcd-ts replica follow"';
      const where = `the replica stays at revision ${at}, and the source is at ${revision}`;
      throw new Refusal('Behind', `${where}: ${why}`);
    }
    await clock.after(catchUpStepMs, stop);
  }
}

function stillWriting(before: number, now: number): Refusal {
  return new Refusal(
    'SourceWrites',
    `the source went from revision ${before} to ${now}, so a client still writes to it, or a ` +
      `lease has just expired. "etcdctl watch --rev=${before + 1} --prefix ''" shows the ` +
      'changes. Cut all clients off from the source, and promote again',
  );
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
