import { latin1Text } from '../../../base/bytes.ts';
import type { Clock } from '../../../base/clock.ts';
import type { Log } from '../../../base/log.ts';
import {
  Compare_CompareResult,
  Compare_CompareTarget,
  type InternalRaftRequestInit,
} from '../../../proto/generated/etcdserverpb.ts';
import type { Consensus } from '../../consensus/consensus.ts';

export type AbandonedKeysOptions = {
  readonly consensus: Pick<Consensus, 'refusal' | 'health'>;
  /**
   * The deletion runs as root, because the caller's token may have expired by then. The caller
   * wrote the key, so it had the permission.
   */
  readonly proposeAsRoot: (request: InternalRaftRequestInit) => Promise<unknown>;
  /** Whether every other voter answers that it has `--drain-when-unhealthy` too. */
  readonly doAllVotersDrain: () => Promise<boolean>;
  readonly clock: Clock;
  readonly log: Log;
};

/** A key of a lock or an election. */
export type QueuedKey = { readonly key: Uint8Array; readonly createRevision: number };

/** The memory for all remembered keys. Further keys are left to expire with their leases. */
const KEY_BYTES_MAX = 4 * 1024 * 1024;
/** The memory of a key's entry in the map. */
const ENTRY_BYTES = 200;
/**
 * The pause before the next attempt to delete a key. It doubles after each attempt that fails
 * although the member can serve. The attempts end after 17 minutes.
 */
const RETRY = { firstMs: 250, timesMax: 12 };

/**
 * Deletes the keys of the Lock and Campaign calls that a drain has ended, once this member can
 * write again. (In a drain, a member that cannot serve sends its clients to the other members.) The
 * clients of those calls renew their leases on other members, so each key would block its queue
 * forever.
 *
 * Another call with the same lease, earlier or later, uses the same key and may hold the lock by
 * now. A member with `--drain-when-unhealthy` therefore writes the key again for each further call.
 * A key is deleted only if it was written just once and all voters have that flag. A restart
 * forgets the keys, but each of them still ends with its lease.
 */
export class AbandonedKeys {
  readonly #options: AbandonedKeysOptions;
  readonly #keys = new Map<string, QueuedKey>();
  readonly #stopping = new AbortController();
  #bytes = 0;
  #isWorking = false;

  constructor(options: AbandonedKeysOptions) {
    this.#options = options;
  }

  /** Called when a call has failed to delete its key. Outside a drain the key stays, as in etcd. */
  add(queued: QueuedKey): void {
    if (this.#options.consensus.refusal === undefined) return;
    const name = latin1Text(queued.key);
    this.#forget(name);
    if (this.#bytes + name.length + ENTRY_BYTES > KEY_BYTES_MAX) return;
    this.#bytes += name.length + ENTRY_BYTES;
    this.#keys.set(name, queued);
    if (!this.#isWorking) this.#work().catch(() => {});
  }

  stop(): void {
    this.#stopping.abort();
  }

  #forget(name: string): void {
    if (this.#keys.delete(name)) this.#bytes -= name.length + ENTRY_BYTES;
  }

  /** Rejects when the member stops. */
  async #work(): Promise<void> {
    const { consensus, clock, log } = this.#options;
    this.#isWorking = true;
    for (let failures = 0; this.#keys.size > 0; ) {
      await clock.after(RETRY.firstMs * 2 ** failures, this.#stopping.signal);
      if (consensus.health.isInDoubt) continue;
      try {
        const keys = this.#keys.size;
        await this.#deleteAll();
        log.info('cleaned up after lock and election calls that a drain ended', { keys });
      } catch (error) {
        failures += 1;
        if (failures < RETRY.timesMax) continue;
        const fields = { keys: this.#keys.size, error };
        log.warn('failed to delete the keys of lock and election calls that a drain ended', fields);
        for (const name of this.#keys.keys()) this.#forget(name);
      }
    }
    this.#isWorking = false;
  }

  async #deleteAll(): Promise<void> {
    const { doAllVotersDrain, proposeAsRoot } = this.#options;
    if (!(await doAllVotersDrain())) {
      throw new Error('a voter does not answer, is older, or lacks --drain-when-unhealthy');
    }
    for (const [name, queued] of this.#keys) {
      const { key, createRevision: modRevision } = queued;
      const { MOD: target } = Compare_CompareTarget;
      const compare = [{ key, target, result: Compare_CompareResult.EQUAL, modRevision }];
      await proposeAsRoot({ txn: { compare, success: [{ requestDeleteRange: { key } }] } });
      if (this.#keys.get(name) === queued) this.#forget(name);
    }
  }
}
