import type { Clock } from '../../../base/clock.ts';
import {
  decodeLeaseGrantResponse,
  type LeaseKeepAliveRequest,
} from '../../../proto/generated/etcdserverpb.ts';
import type { Holder } from '../../../proto/generated/etcdtspb.ts';
import type { Lessor } from '../../state/lease/lessor.ts';
import type { WatchHub } from '../../state/watch/watch-hub.ts';
import type { WatchStream } from '../../state/watch/watch-stream.ts';
import type { Client } from '../../telemetry/calls/client.ts';
import type { EndedCall } from '../../telemetry/calls/observer.ts';
import { HeavyHitters, largest } from './heavy-hitters.ts';

type HolderParts = {
  readonly hub: WatchHub;
  readonly lessor: () => Lessor;
  readonly clock: Clock;
  readonly yieldToLoop: () => Promise<void>;
};

/**
 * The owner is tracked for at most this many leases. Further leases are left out until some end.
 */
const leasesMax = 20_000;
const rowsMax = 1_024;
const visitsPerTurn = 5_000;
/**
 * The table of clients evicts the rows with the least weight. A slow watcher or a lease that is
 * renewed late weighs as much as this many others, so that its client's row stays.
 */
const troubleWeight = 1_000;
/**
 * A renewal counts as late after this fraction of the time to live. Clients renew after a third.
 */
const lateShare = 2 / 3;

type Row = { -readonly [Field in keyof Holder]: Holder[Field] };
type Held = { readonly name: string; readonly seenMs: number; readonly isRenewed: boolean };

/**
 * Tracks for `etcd-ts top` which client has each watch stream, and which one granted or last
 * renewed each lease.
 */
export class Holders {
  readonly #parts: HolderParts;
  readonly #streams = new WeakMap<WatchStream, string>();
  readonly #leases = new Map<bigint, Held>();

  constructor(parts: HolderParts) {
    this.#parts = parts;
  }

  watches(stream: WatchStream, { name }: Client): void {
    this.#streams.set(stream, name);
  }

  ended({ method, client, request, response, error }: EndedCall): void {
    const isRenewed = method === 'LeaseKeepAlive';
    if (error !== undefined || (!isRenewed && method !== 'LeaseGrant')) return;
    const { ID } = isRenewed
      ? (request as LeaseKeepAliveRequest)
      : decodeLeaseGrantResponse(response);
    if (this.#leases.size >= leasesMax && !this.#leases.has(ID)) return;
    this.#leases.set(ID, { name: client.name, seenMs: this.#parts.clock.monotonicMs(), isRenewed });
  }

  forgetLeases(): void {
    this.#leases.clear();
  }

  async report(): Promise<Holder[]> {
    const table = new HeavyHitters(rowsMax, (name): Row => {
      const watched = { watchers: 0, slowWatchers: 0, revisionsBehind: 0 };
      return { name, ...watched, heldLeases: 0, lateLeases: 0 };
    });
    await this.#countWatchers(table);
    this.#countLeases(table);
    return largest(
      table.rows,
      (row) => row.watchers + row.heldLeases,
      (row) => row.slowWatchers + row.lateLeases,
    );
  }

  async #countWatchers(table: HeavyHitters<Row>): Promise<void> {
    const { hub, yieldToLoop } = this.#parts;
    let visits = 0;
    for (const stream of hub.streams) {
      const name = this.#streams.get(stream) ?? '';
      for (const { state, nextRevision } of stream.watchers) {
        const behind = state === 'synced' ? 0 : hub.revision + 1 - nextRevision;
        const row = table.hit(name, behind > 0 ? troubleWeight : 1);
        row.watchers += 1;
        if (behind > 0) row.slowWatchers += 1;
        row.revisionsBehind = Math.max(row.revisionsBehind, behind);
        if (++visits % visitsPerTurn === 0) await yieldToLoop();
      }
    }
  }

  #countLeases(table: HeavyHitters<Row>): void {
    const nowMs = this.#parts.clock.monotonicMs();
    const lessor = this.#parts.lessor();
    for (const [id, { name, seenMs, isRenewed }] of this.#leases) {
      const ttlMs = (lessor.status(id, nowMs)?.ttlSeconds ?? 0) * 1_000;
      // The lease has ended, or it lives on because another member receives its renewals.
      if (nowMs - seenMs >= ttlMs) {
        this.#leases.delete(id);
        continue;
      }
      const isLate = isRenewed && nowMs - seenMs > ttlMs * lateShare;
      const row = table.hit(name, isLate ? troubleWeight : 1);
      row.heldLeases += 1;
      if (isLate) row.lateLeases += 1;
    }
  }
}
