import type { Clock } from '../../base/clock.ts';
import type { Turns } from '../../base/end-of-turn.ts';
import type { Client } from '../calls/client.ts';
import { limits } from '../config/limits.ts';
import type { Waiter } from './fair-queue.ts';
import { FairQueue } from './fair-queue.ts';
import type { Job } from './job.ts';
import type { SharingMeter } from './meter.ts';

/**
 * Is told that a response has grown by `addedBytes` to `answerBytes`, and is about to allocate
 * `neededBytes`. Throws NoRoomError if the member has no memory for it.
 */
export type ResponseMemoryGuard = (
  answerBytes: number,
  addedBytes: number,
  neededBytes?: number,
) => void;

export type AccountParts = Pick<Turns, 'atEndOfTurn'> & {
  readonly clock: Pick<Clock, 'monotonicMs' | 'every'>;
  readonly meter: SharingMeter;
  readonly capacityBytes: number;
  /** Measures the process; absent without a memory limit. */
  readonly responseMemoryGuard?: ResponseMemoryGuard | undefined;
};

/** The transport's side of bytes that wait for a client to read them. */
export interface Backlog {
  /** The bytes of the responses that the client has read nothing of since the last call. */
  stalledBytes(): number;
  /** Ends those responses. */
  shed(): void;
}

/** Memory that is held for one connection. Its owner sets it to 0 in the end. */
export interface Hold {
  readonly bytes: number;
  set(bytes: number): void;
}

/** A response that takes more than one slice to build. */
export interface Build extends Hold {
  /** Undefined if it may grow by `bytes` now. Rejects if its job ends. */
  room(bytes: number): Promise<void> | undefined;
  release(): void;
}

type Asker = Waiter & { readonly isReady: () => boolean; readonly go: () => void };

/** Woken work takes its memory a little later, so only a few are woken at a time. */
const wokenPerTurn = 16;

/**
 * Counts the memory that clients' requests, responses, events and watchers take, and makes work
 * wait that would add to it when little is left.
 *
 * A connection may hold half of what is free. Large consumers therefore stop early and leave room
 * for smaller ones. Nothing waits for ever: unsent bytes go when they are read, or are shed if they
 * are not, and once they are few the oldest build may pass the capacity. `responseMemoryGuard` then
 * refuses what the process cannot hold.
 */
export class MemoryAccount {
  readonly capacityBytes: number;
  readonly responseMemoryGuard: ResponseMemoryGuard | undefined;
  readonly #parts: AccountParts;
  readonly #queue: FairQueue<Asker>;
  readonly #byConnection = new Map<string, number>();
  readonly #backlogs = new Map<Backlog, { readonly client: Client; readonly hold: Hold }>();
  /** Oldest first. */
  readonly #builders: Job[] = [];
  #heldBytes = 0;
  #unsentBytes = 0;
  #arrivingBytes = 0;
  #openBytes = 0;
  readonly #openByConnection = new Map<string, number>();
  readonly #openByClient = new Map<string, number>();
  #isWakeDue = false;
  #stopChecks: (() => void) | undefined;

  constructor(parts: AccountParts) {
    this.#parts = parts;
    this.capacityBytes = parts.capacityBytes;
    this.responseMemoryGuard = parts.responseMemoryGuard;
    this.#queue = new FairQueue('memory', limits.sharing.waitingMax, parts);
  }

  get heldBytes(): number {
    return this.#heldBytes;
  }

  get unsentBytes(): number {
    return this.#unsentBytes;
  }

  get isFull(): boolean {
    return this.#heldBytes >= this.capacityBytes;
  }

  /** While this is false, `admits` is true for all, and hot paths need not name their client. */
  get isTight(): boolean {
    return this.#unsentBytes > this.capacityBytes / 4;
  }

  /** Whether the client's connection may be given `bytes` more to send. */
  admits({ address }: Client, bytes: number): boolean {
    if (!this.isTight) return true;
    const { ownBytes, smallBytes } = limits.sharing;
    const freeBytes = this.capacityBytes - this.#heldBytes;
    const wantedBytes = (this.#byConnection.get(address) ?? 0) + bytes;
    if (wantedBytes <= Math.max(ownBytes, freeBytes / 2)) return true;
    return bytes <= smallBytes && freeBytes > 0;
  }

  /** Resolves when `admits` is true. It reserves nothing, so ask again with the bytes in hand. */
  room(job: Job, bytes: number): Promise<void> {
    return this.#when(
      job,
      () => this.admits(job.client, bytes),
      () => {},
    );
  }

  /** With a `backlog`, the bytes are those of responses that wait for the client. */
  hold(client: Client, backlog?: Backlog): Hold {
    const hold = {
      bytes: 0,
      set: (bytes: number): void => {
        const added = bytes - hold.bytes;
        if (added === 0) return;
        if (backlog !== undefined) {
          if (hold.bytes === 0) this.#backlogs.set(backlog, { client, hold });
          if (bytes === 0) this.#backlogs.delete(backlog);
          this.#unsentBytes += added;
        }
        hold.bytes = bytes;
        this.#count(client, added);
      },
    };
    return hold;
  }

  /**
   * Adds to, or takes from, a connection's hold of requests that are still arriving. They cannot
   * wait, since they go only once they are whole. Returns false, and adds nothing, if the
   * connection would then have more than all such requests leave of half the capacity.
   */
  arrive(hold: Hold, bytes: number): boolean {
    const { ownBytes, arrivingBytesMin } = limits.sharing;
    const shareBytes = Math.max(this.capacityBytes / 2, arrivingBytesMin);
    const leftBytes = Math.max(shareBytes - this.#arrivingBytes, ownBytes);
    const isAlone = hold.bytes === this.#arrivingBytes;
    if (bytes > 0 && !isAlone && hold.bytes + bytes > leftBytes) return false;
    this.#arrivingBytes += bytes;
    hold.set(hold.bytes + bytes);
    return true;
  }

  /**
   * Counts a connection, stream or watcher until `close`. A client that leaks these never makes
   * room, so they are refused instead of waiting: past three quarters of the capacity to the
   * connections that have many, and past all of it to the clients that do. Without a memory limit
   * nothing is refused, as in etcd.
   */
  open(client: Client, bytes: number): boolean {
    if (this.responseMemoryGuard === undefined) return true;
    const { modestConnection, modestClient } = limits.openBytes;
    const share = (this.#openBytes + bytes) / this.capacityBytes;
    const isRefused =
      share > 1
        ? (this.#openByClient.get(client.name) ?? 0) + bytes > modestClient
        : share > 3 / 4 &&
          (this.#openByConnection.get(client.address) ?? 0) + bytes > modestConnection;
    if (isRefused) this.#parts.meter.refused('memory', client);
    else this.#countOpen(client, bytes);
    return !isRefused;
  }

  close(client: Client, bytes: number): void {
    if (this.responseMemoryGuard !== undefined) this.#countOpen(client, -bytes);
  }

  /** Begins a build. Returns a promise only if the job has to wait. */
  build(job: Job): Build | Promise<Build> {
    const isReady = (): boolean => this.#mayBuild(job.client);
    if (isReady() && this.#queue.size === 0) return this.#begin(job);
    return this.#when(job, isReady, () => this.#begin(job));
  }

  /** Few builds run at once, so that they end soon. A connection that has none gets a spare one. */
  #mayBuild(client: Client): boolean {
    const { buildsMax } = limits.sharing;
    const hasOne = this.#builders.some((job) => job.client.address === client.address);
    if (this.#builders.length >= (hasOne ? buildsMax : 2 * buildsMax)) return false;
    return this.admits(client, limits.readSlice.bytesMax);
  }

  #begin(job: Job): Build {
    const { clock } = this.#parts;
    const startMs = clock.monotonicMs();
    const hold = this.hold(job.client);
    job.isRefusable = false;
    this.#builders.push(job);
    const mayGrow = (bytes: number): boolean => {
      if (this.#heldBytes + bytes <= this.capacityBytes / 2) return true;
      const freeBytes = this.capacityBytes - this.#heldBytes;
      if (this.#builders[0] !== job) return hold.bytes + bytes <= freeBytes / 8;
      return !this.isTight || hold.bytes + bytes <= freeBytes;
    };
    return Object.assign(hold, {
      room: (bytes: number) =>
        mayGrow(bytes)
          ? undefined
          : this.#when(
              job,
              () => mayGrow(bytes),
              () => {},
            ),
      release: (): void => {
        this.#builders.splice(this.#builders.indexOf(job), 1);
        if (this.#queue.size > 0) this.#queue.charge(job.client, clock.monotonicMs() - startMs);
        hold.set(0);
        this.#wakeLater();
      },
    });
  }

  #count({ address }: Client, added: number): void {
    addTo(this.#byConnection, address, added);
    this.#heldBytes += added;
    if (added < 0) this.#wakeLater();
  }

  #countOpen({ address, name }: Client, added: number): void {
    addTo(this.#openByConnection, address, added);
    addTo(this.#openByClient, name, added);
    this.#openBytes += added;
    this.#heldBytes += added;
    if (added < 0) this.#wakeLater();
  }

  #when<T>(job: Job, isReady: () => boolean, take: () => T): Promise<T> {
    return new Promise((resolve, drop) => {
      this.#queue.add({ job, weight: 1, isReady, go: () => resolve(take()), drop });
      this.#stopChecks ??= this.#startChecks();
      this.#wakeLater();
    });
  }

  #wakeLater(): void {
    if (this.#isWakeDue || this.#queue.size === 0) return;
    this.#isWakeDue = true;
    this.#parts.atEndOfTurn(() => {
      this.#isWakeDue = false;
      for (let woken = 0; woken < wokenPerTurn; woken += 1) {
        const asker = this.#queue.take(({ isReady }) => isReady());
        if (asker === undefined) return;
        asker.go();
      }
      this.#wakeLater();
    });
  }

  #startChecks(): () => void {
    for (const backlog of this.#backlogs.keys()) backlog.stalledBytes();
    return this.#parts.clock.every(limits.sharing.stalledMs, () => {
      if (this.#queue.size > 0) return this.#shedStalled();
      this.#stopChecks?.();
      this.#stopChecks = undefined;
    });
  }

  /** Ends unread responses, the largest first, until the rest cannot keep the account tight. */
  #shedStalled(): void {
    const { meter } = this.#parts;
    const stalled = [...this.#backlogs].map(([backlog, { client, hold }]) => {
      const share = hold.bytes / Math.max(this.capacityBytes, this.#heldBytes);
      meter.used('memory', client, share * limits.sharing.stalledMs);
      return { backlog, client, bytes: backlog.stalledBytes() };
    });
    if (!this.isTight) return;
    let leftBytes = stalled.reduce((sum, { bytes }) => sum + bytes, 0);
    for (const { backlog, client, bytes } of stalled.sort((a, b) => b.bytes - a.bytes)) {
      if (leftBytes <= this.capacityBytes / 8) return;
      leftBytes -= bytes;
      meter.refused('memory', client);
      backlog.shed();
    }
  }
}

function addTo(sums: Map<string, number>, name: string, added: number): void {
  const sum = (sums.get(name) ?? 0) + added;
  if (sum === 0) sums.delete(name);
  else sums.set(name, sum);
}

/** The other half is for garbage, the log, caches and the pages of the store. */
export function capacityUnder(limitBytes: number | undefined): number {
  const { memberBytes, capacityBytesMin, unlimitedBytes } = limits.sharing;
  if (limitBytes === undefined) return unlimitedBytes;
  return Math.max((limitBytes - memberBytes) / 2, capacityBytesMin);
}
