/** An export records the TTL of each lease, and an import grants a new lease with that TTL. */
import { assert } from '../../base/assert.ts';
import type { Connection } from '../../client/connection.ts';
import { methods } from '../../proto/generated/descriptors.ts';

const callMs = 60_000;
const callsAtOnce = 64;

/** Calls `ask` for each distinct item. */
async function answersFor<K, V>(items: Iterable<K>, ask: (item: K) => Promise<V>) {
  const [all, answers] = [[...new Set(items)], new Map<K, V>()];
  for (let at = 0; at < all.length; at += callsAtOnce) {
    const some = all.slice(at, at + callsAtOnce);
    await Promise.all(some.map(async (item) => answers.set(item, await ask(item))));
  }
  return answers;
}

/** Returns the granted TTL of each lease in seconds, or 0 for a lease that has ended. */
export function grantedTtls(
  connection: Connection,
  leases: readonly bigint[],
): Promise<ReadonlyMap<bigint, number>> {
  return answersFor(leases, async (ID) => {
    const answer = await connection.call(
      methods.Lease.LeaseTimeToLive,
      { ID },
      Date.now() + callMs,
    );
    return Math.max(0, answer.grantedTTL);
  });
}

/** A lease as a file names it. `ttlSeconds` is 0 if the file does not have it. */
export type ExportedLease = { readonly id: string; readonly ttlSeconds: number };

/**
 * Maps each lease of the file to a newly granted lease, so that keys that shared a lease still
 * share one.
 */
export class NewLeases {
  readonly #connection: Connection;
  readonly #granted = new Map<string, bigint>();

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /**
   * Grants the leases that have no new lease yet. If no key is attached to one in the end, it just
   * expires.
   */
  async grant(leases: readonly ExportedLease[]): Promise<void> {
    const missing = leases.filter(({ id }) => !this.#granted.has(id));
    const ttls = new Map(missing.map(({ id, ttlSeconds }) => [id, ttlSeconds]));
    await answersFor(ttls, async ([id, TTL]) => {
      const deadline = Date.now() + callMs;
      const { ID } = await this.#connection.call(methods.Lease.LeaseGrant, { TTL }, deadline);
      this.#granted.set(id, ID);
    });
  }

  idOf({ id }: ExportedLease): bigint {
    const granted = this.#granted.get(id);
    assert(granted !== undefined, 'a lease is granted before its keys are written');
    return granted;
  }

  forget(leases: readonly ExportedLease[]): void {
    for (const { id } of leases) this.#granted.delete(id);
  }
}
