/** One direction of a link with a bandwidth and a queue. */
import type { World } from './event-queue.ts';

/** The connections between two members. Each keeps its order, and they share the bandwidth. */
export type Connection = 'entries' | 'messages' | 'snapshot';

type Parcel = { leftBytes: number; readonly sent: (queuedMs: number) => void };

/** A connection's turn on the link. */
const turnMs = 5;

export class Wire {
  /** Infinite once the link is fast again. */
  bytesPerMs: number;
  carriedBytes = 0;
  readonly #world: World;
  readonly #queueMs: number;
  /** The connections that have something to send. The first one has the turn. */
  readonly #waiting = new Map<Connection, Parcel[]>();
  #waitingBytes = 0;

  /** A backlog keeps the bottleneck's queue full, which delays every connection by `queueMs`. */
  constructor(world: World, bytesPerMs: number, queueMs: number) {
    this.#world = world;
    this.bytesPerMs = bytesPerMs;
    this.#queueMs = queueMs;
  }

  get isSlow(): boolean {
    return Number.isFinite(this.bytesPerMs) || this.#waiting.size > 0;
  }

  /** Calls `sent` when the last byte has had its turn, with the time that it spends in the queue. */
  send(connection: Connection, bytes: number, sent: Parcel['sent']): void {
    const wasIdle = this.#waiting.size === 0;
    const parcels = this.#waiting.get(connection) ?? [];
    parcels.push({ leftBytes: bytes, sent });
    this.#waiting.set(connection, parcels);
    this.#waitingBytes += bytes;
    if (wasIdle) this.#takeTurn();
  }

  #takeTurn(): void {
    const [first] = this.#waiting;
    if (first === undefined) return;
    const [connection, parcels] = first;
    const parcel = parcels[0] as Parcel;
    const bytes = Math.min(parcel.leftBytes, Math.ceil(turnMs * this.bytesPerMs));
    this.#world.at(this.#world.nowMs + bytes / this.bytesPerMs, () => {
      parcel.leftBytes -= bytes;
      this.#waitingBytes -= bytes;
      this.carriedBytes += bytes;
      if (parcel.leftBytes === 0) parcels.shift();
      this.#waiting.delete(connection);
      if (parcels.length > 0) this.#waiting.set(connection, parcels);
      this.#takeTurn();
      if (parcel.leftBytes > 0) return;
      parcel.sent(Math.min(this.#queueMs, this.#waitingBytes / this.bytesPerMs));
    });
  }
}
