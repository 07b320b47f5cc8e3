import type { Clock } from '../../base/clock.ts';
import type { Turns } from '../../base/end-of-turn.ts';
import { limits } from '../config/limits.ts';
import { type Client, hostOf } from '../telemetry/calls/client.ts';
import type { Endings } from '../telemetry/calls/endings.ts';
import type { Waiter } from './fair-queue.ts';
import { FairQueue } from './fair-queue.ts';
import type { Job } from './job.ts';
import { Ledger } from './ledger.ts';
import type { SharingMeter } from './meter.ts';
import { SharedBytes } from './shared-bytes.ts';

/**
 * Is told that a response has grown by `addedBytes` to `answerBytes`, and is about to allocate
 * `neededBytes`. Throws MemoryLimitError if the member has no memory for it.
 */
export type ResponseMemoryGuard = (
  answerBytes: number,
  addedBytes: number,
  neededBytes?: number,
) => void;

export type AccountParts = Pick<Turns, 'atEndOfTurn'> & {
  readonly clock: Pick<Clock, 'monotonicMs' | 'every'>;
  readonly meter: SharingMeter;
  readonly endings: Endings;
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

/** Memory that is counted but never refused. Its owner sets it to 0 in the end. */
export interface MemoryHold {
  readonly bytes: number;
  set(bytes: number): void;
}

/** The requests of one connection that are still arriving. Its owner releases all in the end. */
export interface InboundMemory {
  readonly bytes: number;
  /** Negative `bytes` release. Returns false, and adds nothing, if the request must be refused. */
  add(bytes: number): boolean;
}

/** The memory of a response that takes more than one slice to build. */
export interface ResponseReservation {
  /** False if there is no room for `bytes` in all. The work must then drop what it has. */
  growTo(bytes: number): boolean;
  /** May be called more than once. */
  release(): void;
}

type OpenKind = 'open' | 'leases';
type Kind = OpenKind | 'requests' | 'responses';

type Asker = Waiter & { readonly isReady: () => boolean; readonly go: () => void };

/** Woken work takes its memory a little later, so only a few are woken at a time. */
const wokenPerTurn = 16;

/** The one proportion in the rules below. */
const QUARTER = 1 / 4;

/**
 * Counts four kinds of memory for each client, which here is a host: responses, requests that are
 * arriving, leases, and what is kept open (connections, streams and watchers). A quarter of the
 * capacity is the reserve. docs/adr/0022-sharing.md has the reasons for these rules.
 *
 * 1. Memory is first come, first served until only the reserve is free. Each kind can take as
 *    much as the reserve in this way, whatever the other kinds hold.
 * 2. After that, a client gets its fair share at once: an equal part of the reserve.
 * 3. Beyond its share, a response waits and holds nothing. While unsent responses take less than
 *    the reserve, one at a time may have any size. The other kinds cannot wait and are refused,
 *    unless the client has less than a quarter of what the largest has.
 * 4. If a kind outgrows the capacity, the client with the most loses its largest connection. While
 *    work waits, responses that are beyond their share and are not being read are reset.
 */
export class MemoryAccount {
  readonly capacityBytes: number;
  readonly responseMemoryGuard: ResponseMemoryGuard | undefined;
  /** Transports report here the chunks behind their backlogs. */
  readonly shared = new SharedBytes();
  /** Set by the owner of the sockets. */
  closeConnection: (client: Client) => void = () => {};
  /** Set by the lease service. It includes the leases that other members have granted. */
  leaseCount: () => number = () => 0;
  readonly #parts: AccountParts;
  readonly #reserveBytes: number;
  readonly #queue: FairQueue<Asker>;
  readonly #ledgers: Readonly<Record<Kind, Ledger>> = {
    responses: new Ledger(),
    requests: new Ledger(),
    leases: new Ledger(),
    open: new Ledger(),
  };
  readonly #backlogs = new Map<Backlog, { readonly client: Client; readonly hold: MemoryHold }>();
  readonly #builders: Client[] = [];
  /** The build that may have any size. */
  #oversized: ResponseReservation | undefined;
  #backlogBytes = 0;
  #otherBytes = 0;
  #isWakeDue = false;
  #isShedDue = false;
  #stopChecks: (() => void) | undefined;

  constructor(parts: AccountParts) {
    this.#parts = parts;
    this.capacityBytes = parts.capacityBytes;
    this.#reserveBytes = parts.capacityBytes * QUARTER;
    this.responseMemoryGuard = parts.responseMemoryGuard;
    this.#queue = new FairQueue('memory', limits.sharing.waitingMax, parts);
  }

  /** Without a memory limit, clients may keep as much open as in etcd, and it is not counted. */
  get isLimited(): boolean {
    return this.responseMemoryGuard !== undefined;
  }

  get heldBytes(): number {
    const { requests, open } = this.#ledgers;
    const bytes = this.#bytesOf('responses') + this.#bytesOf('leases');
    return bytes + requests.bytes + open.bytes + this.#otherBytes;
  }

  get unsentBytes(): number {
    return this.#backlogBytes - this.shared.repeatedBytes;
  }

  /** While this is false, `admits` is true for all, and hot paths need not name their client. */
  get isTight(): boolean {
    return this.unsentBytes > this.#reserveBytes;
  }

  /** Whether the client may be sent a response of `bytes` that is ready. */
  admits(client: Client, bytes: number): boolean {
    if (!this.isTight || this.#fits(client, bytes)) return true;
    return bytes <= limits.sharing.smallBytes && this.heldBytes < this.capacityBytes;
  }

  /** Resolves when `admits` and `reserve` would agree. It takes nothing, so ask them again. */
  room(job: Job, bytes: number): Promise<void> {
    const isReady = (): boolean => this.#mayOversize() || this.#fits(job.client, bytes);
    return this.#when(job, isReady, () => {});
  }

  /** Counts the responses that wait for the client to read them. */
  backlog(client: Client, backlog: Backlog): MemoryHold {
    const hold = newHold((added) => {
      if (hold.bytes === added) this.#backlogs.set(backlog, { client, hold });
      if (hold.bytes === 0) this.#backlogs.delete(backlog);
      this.#backlogBytes += added;
      this.#count('responses', client, added);
      if (added > 0 && this.unsentBytes > this.capacityBytes) this.#shedResponsesLater();
    });
    return hold;
  }

  /** Counts memory that has a bound of its own. It leaves less to rule 1, and is no client's. */
  hold(): MemoryHold {
    return newHold((added) => {
      this.#otherBytes += added;
      if (added < 0) this.#wakeLater();
    });
  }

  /** The only connection that is sending is never refused: its own limits bound it. */
  arrivals(client: Client): InboundMemory {
    const arrivals = {
      bytes: 0,
      add: (bytes: number): boolean => {
        if (bytes === 0) return true;
        const isAlone = arrivals.bytes === this.#ledgers.requests.bytes;
        if (bytes > 0 && !isAlone && !this.#makeRoom('requests', client, bytes)) return false;
        arrivals.bytes += bytes;
        this.#count('requests', client, bytes);
        return true;
      },
    };
    return arrivals;
  }

  /** Counts a connection, stream, watcher or lease until `close`. False if it must be refused. */
  open(client: Client, bytes: number, kind: OpenKind = 'open'): boolean {
    if (!this.isLimited) return true;
    const hasRoom = this.#makeRoom(kind, client, bytes);
    if (hasRoom) this.#count(kind, client, bytes);
    else this.#parts.meter.refused('memory', client);
    return hasRoom;
  }

  close(client: Client, bytes: number, kind: OpenKind = 'open'): void {
    if (this.isLimited) this.#count(kind, client, -bytes);
  }

  /** Takes the memory for a response whose size is known, if there is room now. */
  reserve(client: Client, bytes: number): ResponseReservation | undefined {
    const build = this.#newBuild(client, () => {});
    return build.growTo(bytes) ? build : undefined;
  }

  /**
   * Begins a response of at least `bytes`. Returns a promise only if the job has to wait. Beyond
   * its share it begins with room for twice as much, so that it seldom has to start over.
   */
  build(job: Job, bytes: number): ResponseReservation | Promise<ResponseReservation> {
    const { client } = job;
    const hasPlenty = (): boolean => this.#isFree('responses', 2 * bytes);
    const isReady = (): boolean =>
      this.#hasPlace(client) &&
      (hasPlenty() || this.#mayOversize() || this.#isFairResponse(client, bytes));
    const begin = (): ResponseReservation => {
      const isFair = this.#isFairResponse(client, bytes);
      const build = this.#takePlace(job);
      build.growTo(isFair ? bytes : 2 * bytes);
      return build;
    };
    return isReady() && this.#queue.size === 0 ? begin() : this.#when(job, isReady, begin);
  }

  #bytesOf(kind: Kind): number {
    if (kind === 'leases') return this.isLimited ? this.leaseCount() * limits.openBytes.lease : 0;
    return this.#ledgers[kind].bytes - (kind === 'responses' ? this.shared.repeatedBytes : 0);
  }

  /** Rule 1. */
  #isFree(kind: Kind, bytes: number): boolean {
    if (this.#bytesOf(kind) + bytes <= this.#reserveBytes) return true;
    return this.heldBytes + bytes + this.#reserveBytes <= this.#capacityOf(kind);
  }

  #capacityOf(kind: Kind): number {
    return Math.max(this.capacityBytes, kind === 'requests' ? limits.sharing.arrivingBytesMin : 0);
  }

  /** Rule 2. */
  #isFairResponse(client: Client, bytes: number): boolean {
    const { responses } = this.#ledgers;
    if (responses.isLeaving(client)) return false;
    if (responses.isWithinShare(client, bytes, this.#reserveBytes)) return true;
    return responses.connectionBytes(client) + bytes <= limits.sharing.ownBytes;
  }

  #fits(client: Client, bytes: number): boolean {
    return this.#isFree('responses', bytes) || this.#isFairResponse(client, bytes);
  }

  /** Rule 3. `responseMemoryGuard` refuses what the process cannot hold. */
  #mayOversize(build?: ResponseReservation): boolean {
    return !this.isTight && (this.#oversized === undefined || this.#oversized === build);
  }

  /** All rules for the kinds that cannot wait. */
  #makeRoom(kind: Exclude<Kind, 'responses'>, client: Client, bytes: number): boolean {
    if (this.#isFree(kind, bytes)) return true;
    const ledger = this.#ledgers[kind];
    if (ledger.isLeaving(client)) return false;
    const isFair = ledger.isWithinShare(client, bytes, this.#reserveBytes);
    if (!isFair && !this.#isFarBelowLargest(ledger, client, bytes)) return false;
    while (this.#bytesOf(kind) - ledger.leavingBytes + bytes > this.#capacityOf(kind)) {
      // Nothing may end a lease before its time.
      const largest = kind === 'leases' ? undefined : ledger.largest();
      if (largest === undefined || largest.client.address === client.address) return false;
      this.#shed(ledger, largest.client);
    }
    return true;
  }

  /** Within the largest host, this spares the neighbours of a connection that has leaked. */
  #isFarBelowLargest(ledger: Ledger, client: Client, bytes: number): boolean {
    const largest = ledger.largest();
    if (largest === undefined) return false;
    if (ledger.hostBytes(client) + bytes <= largest.hostBytes * QUARTER) return true;
    if (hostOf(client) !== hostOf(largest.client) || largest.bytes < this.#reserveBytes)
      return false;
    return ledger.connectionBytes(client) + bytes <= largest.bytes * QUARTER;
  }

  #shed(ledger: Ledger, client: Client): void {
    ledger.markLeaving(client);
    this.#parts.meter.refused('memory', client);
    this.#parts.endings.report('memory-exhausted', { remote: client.address });
    this.closeConnection(client);
  }

  /**
   * Rule 4, once this turn's output has gone to the kernel. An oversized response stays while the
   * others have no more than they had when it was admitted, a reserve, and another for the shares.
   */
  #shedResponsesLater(): void {
    if (this.#isShedDue) return;
    this.#isShedDue = true;
    this.#parts.atEndOfTurn(() => {
      this.#isShedDue = false;
      const { responses } = this.#ledgers;
      for (let largest = responses.largest(); largest; largest = responses.largest()) {
        const bytesMax = Math.max(this.capacityBytes, largest.bytes + 2 * this.#reserveBytes);
        if (this.unsentBytes - responses.leavingBytes <= bytesMax) return;
        this.#shed(responses, largest.client);
      }
    });
  }

  /**
   * Few builds run at once, so that they end soon. A connection that has none gets a spare place,
   * and so does a host. A build never waits for memory in its place.
   */
  #hasPlace(client: Client): boolean {
    const { buildsMax } = limits.sharing;
    const builders = this.#builders;
    if (builders.length < buildsMax.any) return true;
    if (builders.length < buildsMax.firstOfConnection)
      return builders.every(({ address }) => address !== client.address);
    const host = hostOf(client);
    return (
      builders.length < buildsMax.firstOfHost && builders.every((other) => hostOf(other) !== host)
    );
  }

  #takePlace(job: Job): ResponseReservation {
    const { clock } = this.#parts;
    const { client, isRefusable } = job;
    const startMs = clock.monotonicMs();
    job.isRefusable = false;
    this.#builders.push(client);
    return this.#newBuild(client, () => {
      job.isRefusable = isRefusable;
      this.#builders.splice(this.#builders.indexOf(client), 1);
      if (this.#queue.size > 0) this.#queue.charge(client, clock.monotonicMs() - startMs);
    });
  }

  #newBuild(client: Client, released: () => void): ResponseReservation {
    const hold = newHold((added) => this.#count('responses', client, added));
    let isReleased = false;
    const build: ResponseReservation = {
      growTo: (bytes) => {
        if (bytes <= hold.bytes) return true;
        if (!this.#fits(client, bytes - hold.bytes)) {
          if (!this.#mayOversize(build)) return false;
          this.#oversized = build;
        }
        hold.set(bytes);
        return true;
      },
      release: () => {
        if (isReleased) return;
        isReleased = true;
        if (this.#oversized === build) this.#oversized = undefined;
        hold.set(0);
        released();
        this.#wakeLater();
      },
    };
    return build;
  }

  #count(kind: Kind, client: Client, added: number): void {
    this.#ledgers[kind].add(client, added);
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

  /** Rule 4. What stays is within the shares, so it cannot keep the account tight. */
  #shedStalled(): void {
    const { meter } = this.#parts;
    const stalled = [...this.#backlogs].filter(([backlog, { client, hold }]) => {
      const share = hold.bytes / Math.max(this.capacityBytes, this.#backlogBytes);
      meter.used('memory', client, share * limits.sharing.stalledMs);
      return backlog.stalledBytes() > 0;
    });
    stalled.sort(([, a], [, b]) => b.hold.bytes - a.hold.bytes);
    for (const [backlog, { client }] of stalled) {
      if (this.#ledgers.responses.isWithinShare(client, 0, this.#reserveBytes)) continue;
      if (!this.isTight) return;
      meter.refused('memory', client);
      this.#parts.endings.report('response-stalled', { remote: client.address });
      backlog.shed();
    }
  }
}

function newHold(changed: (addedBytes: number) => void): MemoryHold {
  const hold = {
    bytes: 0,
    set: (bytes: number): void => {
      const added = bytes - hold.bytes;
      hold.bytes = bytes;
      if (added !== 0) changed(added);
    },
  };
  return hold;
}

/** The other half is for garbage, the log, caches and the pages of the store. */
export function capacityUnder(limitBytes: number | undefined): number {
  const { memberBytes, capacityBytesMin, unlimitedBytes } = limits.sharing;
  if (limitBytes === undefined) return unlimitedBytes;
  return Math.max((limitBytes - memberBytes) / 2, capacityBytesMin);
}
