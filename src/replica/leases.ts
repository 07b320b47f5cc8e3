/** A watch shows neither TTLs nor leases without keys, so they are read from the source's list. */
import { currentHeader, deadlineOf } from '../backup/source.ts';
import type { Connection } from '../client/connection.ts';
import { methods } from '../etcd/proto/generated/descriptors.ts';
import type { Sides } from './sides.ts';

/** Resolves once the replica has this revision of the source. */
export type Reach = (revision: number) => Promise<void>;

const queriesAtOnce = 32;
const leasesPerStep = 1_024;

export class LeaseCopy {
  readonly #sides: Sides;
  /** The leases that have the source's TTL on the replica. */
  #copied = new Set<bigint>();

  constructor(sides: Sides) {
    this.#sides = sides;
  }

  /** Gives the replica the source's leases, and returns their ids. */
  async update(source: Connection, reach: Reach): Promise<ReadonlySet<bigint>> {
    const { replica } = this.#sides;
    // The replica is listed first: a later list could have a lease that another follower has just
    // copied, which is missing from the source's list because it is newer, and has not ended.
    const ours = await this.#list(replica.connection);
    const theirs = await this.#currentList(source);
    this.#copied = new Set(
      [...this.#copied].filter((id) => ours.ids.has(id) && theirs.ids.has(id)),
    );
    for (const some of inParts(without(theirs.ids, this.#copied), leasesPerStep)) {
      const granted = await this.#withTtls(source, some);
      await replica.replay([{ leases: { granted } }]);
      for (const { ID } of granted) this.#copied.add(ID);
      // The others have ended since the list, and would keep their provisional TTL.
      for (const id of some) if (!this.#copied.has(id)) theirs.ids.delete(id);
    }
    // Until then, a revision that is still on its way may use a lease that has since ended.
    await reach(theirs.revision);
    for (const endedLeases of inParts(without(ours.ids, theirs.ids), leasesPerStep))
      await replica.replay([{ leases: { endedLeases } }]);
    return theirs.ids;
  }

  /** A member lists its leases however far behind it is, so it first answers a linearizable read. */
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

function without(ids: ReadonlySet<bigint>, others: ReadonlySet<bigint>): bigint[] {
  return [...ids].filter((id) => !others.has(id));
}

function* inParts<T>(items: readonly T[], size: number): Iterable<readonly T[]> {
  for (let at = 0; at < items.length; at += size) yield items.slice(at, at + size);
}
