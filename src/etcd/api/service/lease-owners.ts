import { EtcdError } from '../../../proto/errors.ts';
import { limits } from '../../config/limits.ts';
import type { MemoryAccount } from '../../scheduling/memory-account.ts';
import { type Client, clientOf, hostOf } from '../../telemetry/calls/client.ts';
import { endedFor } from '../../telemetry/calls/endings.ts';

type Leases = { readonly size: number; has(id: bigint): boolean };

/**
 * Each grant checks this many earlier leases, so ended leases are forgotten faster than new ones
 * are added.
 */
const checkedPerGrant = 8;

/**
 * Counts leases in the memory account, which is the budget for memory that clients hold. Every
 * lease takes memory on every member, but only the member that granted a lease knows its client,
 * and only until that member restarts.
 */
export class LeaseOwners {
  readonly #memory: MemoryAccount;
  readonly #leases: () => Leases;
  /**
   * The host that asked for each lease. The host is charged, since a lease outlives its connection.
   */
  readonly #hosts = new Map<bigint, string>();
  #unchecked: Iterator<bigint, undefined> = this.#hosts.keys();

  constructor(memory: MemoryAccount, leases: () => Leases) {
    this.#memory = memory;
    this.#leases = leases;
    memory.leaseCount = () => leases().size;
  }

  /** Runs `grant`, or rejects with "too many requests" if the client may have no more leases. */
  async admit<T>(client: Client, id: bigint, grant: () => Promise<T>): Promise<T> {
    if (!this.#memory.isLimited) return await grant();
    this.#forgetEnded();
    const host = hostOf(client);
    if (!this.#memory.open(clientOf('', host), limits.openBytes.lease, 'leases'))
      throw endedFor('too-much-open', new EtcdError('RequestTooManyRequests'));
    try {
      const answer = await grant();
      this.#forget(id);
      this.#hosts.set(id, host);
      return answer;
    } catch (error) {
      this.#release(host);
      throw error;
    }
  }

  #forgetEnded(): void {
    for (let checked = 0; checked < checkedPerGrant; checked += 1) {
      const id = this.#unchecked.next().value;
      if (id === undefined) this.#unchecked = this.#hosts.keys();
      else if (!this.#leases().has(id)) this.#forget(id);
    }
  }

  #forget(id: bigint): void {
    const host = this.#hosts.get(id);
    this.#hosts.delete(id);
    if (host !== undefined) this.#release(host);
  }

  #release(host: string): void {
    this.#memory.close(clientOf('', host), limits.openBytes.lease, 'leases');
  }
}
