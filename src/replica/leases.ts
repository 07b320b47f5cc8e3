/**
 * Copies leases to a replica from the cluster that it is a copy of, its source. A watch shows
 * neither TTLs nor leases without keys, so they are read from the source's list of leases.
 */
import { deadlineOf } from '../backup/source/source.ts';
import type { Connection } from '../client/connection.ts';
import { currentHeader } from '../client/current-revision.ts';
import { methods } from '../proto/generated/descriptors.ts';
import type { StepInit } from '../proto/generated/replicapb.ts';
import type { Sides } from './sides.ts';

/** Resolves once the replica has this revision of the source. */
export type Reach = (revision: number) => Promise<void>;

type Options = {
  /**
   * Also asks for the TTLs of leases that the replica already has. A lease without keys may have
   * ended and been granted again with another TTL, and no watch shows that.
   */
  readonly asksAll?: boolean;
  /**
   * These steps are added to each `Replay` call. `replica promote` uses them to keep other replays
   * on hold.
   */
  readonly alongside?: readonly StepInit[];
};

/** Over a link of 100 ms, this asks for 2,500 TTLs a second. */
const queriesAtOnce = 256;
const leasesPerStep = 1_024;

export class LeaseCopy {
  readonly #sides: Sides;
  readonly #options: Options;

  constructor(sides: Sides, options: Options = {}) {
    this.#sides = sides;
    this.#options = options;
  }

  /** Gives the replica the source's leases, and returns their ids. */
  async update(source: Connection, reach: Reach): Promise<ReadonlySet<bigint>> {
    const { replica } = this.#sides;
    const { asksAll = false, alongside = [] } = this.#options;
    // List the replica's leases before the source's. In the other order, another `replica follow`
    // process could copy a new lease in between. That lease would be missing from the source's
    // list, and would be taken for ended.
    const { revision, ids: unsure } = await replica.unsureLeases();
    const ours = await this.#list(replica.connection);
    const theirs = await this.#currentList(source);
    const dueOf = (ids: readonly bigint[], unknown: ReadonlySet<bigint> | undefined) =>
      ids.filter((id) => asksAll || !ours.ids.has(id) || (unknown?.has(id) ?? true));
    for (let due = dueOf([...theirs.ids], unsure); due.length > 0; ) {
      const some = due.splice(0, leasesPerStep);
      const granted = await this.#withTtls(source, some);
      await replica.replay([...alongside, { leases: { granted, revision } }]);
      // Drop the leases that have ended since they were listed. The replica would otherwise keep
      // them, with the provisional TTL that it gives a lease when it first sees a key with it.
      for (const id of some) theirs.ids.delete(id);
      for (const { ID } of granted) theirs.ids.add(ID);
      // Skip the leases that `replica check` has copied meanwhile. Otherwise these queries might
      // still run while the clients are cut off for a promotion.
      if (due.length > 0 && !asksAll) due = dueOf(due, (await replica.unsureLeases()).ids);
    }
    // Wait before ending leases, because a revision that is still on its way may use a lease that
    // has since ended.
    await reach(theirs.revision);
    const ended = [...ours.ids].filter((id) => !theirs.ids.has(id));
    for (const endedLeases of inParts(ended, leasesPerStep))
      await replica.replay([...alongside, { leases: { endedLeases } }]);
    return theirs.ids;
  }

  /**
   * A lagging member would list outdated leases, so the member must first answer a linearizable
   * read.
   */
  async #currentList(source: Connection) {
    const current = await currentHeader(source, this.#sides.source.answerMs);
    const list = await this.#list(source);
    if (list.memberId === current?.memberId) return list;
    throw new Error("the connection changed members while the source's leases were listed");
  }

  async #list(connection: Connection) {
    const deadline = deadlineOf(this.#sides.source);
    const { header, leases } = await connection.call(methods.Lease.LeaseLeases, {}, deadline);
    const ids = new Set(leases.map(({ ID }) => ID));
    return { revision: header?.revision ?? 0, memberId: header?.memberId, ids };
  }

  /** Leaves out the leases that have ended meanwhile. */
  async #withTtls(source: Connection, ids: readonly bigint[]) {
    const ask = async (ID: bigint) => {
      const deadline = deadlineOf(this.#sides.source);
      const { grantedTTL } = await source.call(methods.Lease.LeaseTimeToLive, { ID }, deadline);
      return { ID, TTL: grantedTTL };
    };
    const found = [];
    for (const some of inParts(ids, queriesAtOnce))
      found.push(...(await Promise.all(some.map(ask))));
    return found.filter(({ TTL }) => TTL > 0);
  }
}

function* inParts<T>(items: readonly T[], size: number): Iterable<readonly T[]> {
  for (let at = 0; at < items.length; at += size) yield items.slice(at, at + size);
}
