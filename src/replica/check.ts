/**
 * `etcd-ts replica check` compares a replica with the cluster that it copies, its source. This is
 * the slow part of switching clients over to the replica, so it runs while they still use the
 * source. The promotion then makes the replica an ordinary cluster.
 *
 * The follower is the process that replays the source's changes on the replica (not a raft
 * follower).
 */
import type { Connection } from '../client/connection.ts';
import type { ReplicaRecord } from '../proto/generated/replicapb.ts';
import { stopText, whyNotFollowing } from '../proto/replica-text.ts';
import { compareAll } from './hashes.ts';
import { LeaseCopy } from './leases.ts';
import { failAtSource, Refusal, reachSource, type Sides } from './sides.ts';
import { requireSameUsers } from './users.ts';

/** A promotion relies on a comparison of the hashes for this long. */
const checkedMsMax = 3_600_000;
const catchUpStepMs = 20;
/** A running follower replays something within this time, even after a failover. */
const stuckMs = 10_000;

/** Throws a Refusal unless hashes, leases and users are equal. It may be repeated at any time. */
export async function check(sides: Sides, acknowledgedUsers: string) {
  const { source, replica, say } = sides;
  const { promotion } = replica.record;
  if (promotion !== undefined) throw new Refusal('Promoted', 'the replica is already promoted');
  requireNotStopped(replica.record);
  const { connection } = await reachSource(sides).catch((error) => failAtSource(source, error));
  try {
    await requireSameUsers(sides, connection, acknowledgedUsers);
    say('asking the source for the TTL of each lease');
    const leases = await new LeaseCopy(sides, { asksAll: true }).update(connection, (revision) =>
      catchUp(sides, revision),
    );
    say('comparing the hashes of all keys');
    return { revision: await requireSameHash(sides, connection), leases: leases.size };
  } finally {
    connection.close();
  }
}

/**
 * Whether the last comparison of the hashes is recent enough for a promotion. A follower must also
 * be running, because nothing else would have noticed if the source was restored since.
 */
export function isChecked(record: ReplicaRecord, nowMs: number): boolean {
  const ageMs = Math.abs(nowMs - (record.verified?.atMs ?? Number.NEGATIVE_INFINITY));
  return ageMs <= checkedMsMax && whyNotFollowing(record, nowMs) === undefined;
}

/** Returns the revision at which both sides are equal. */
export async function requireSameHash(sides: Sides, connection: Connection): Promise<number> {
  const { replica, clock } = sides;
  const reach = (revision: number) => catchUp(sides, revision);
  const { kind, revision, why } = await compareAll(sides, connection, reach);
  if (kind === 'unverified') throw new Refusal('Unverified', `${why}: try again`);
  const stop = { reason: 'WrongHash', message: why };
  await replica.replay([
    kind === 'equal' ? { check: { revision, atMs: clock.wallMs() } } : { stop },
  ]);
  requireNotStopped(replica.record);
  return revision;
}

export function requireNotStopped({ stop }: ReplicaRecord): void {
  if (stop !== undefined) throw new Refusal('Stopped', stopText(stop));
}

/** Waits until a follower has brought the replica to this revision. */
export async function catchUp({ replica, clock, stop }: Sides, revision: number): Promise<void> {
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
