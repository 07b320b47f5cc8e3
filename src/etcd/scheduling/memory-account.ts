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
 * Called when a response has grown by `addedBytes` to `answerBytes`, and is about to allocate
 * `neededBytes`. Throws MemoryLimitError if the member does not have that memory.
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

/**
 * The responses of a connection that wait for the client to read them. A transport implements it.
 */
export interface Backlog {
  /** The size of the responses from which the client has read nothing since the previous call. */
  stalledBytes(): number;
  /** Ends the stalled responses. */
  shed(): void;
}

/** Memory that is counted but never refused. The owner must set it to 0 when it is done. */
export interface MemoryHold {
  readonly bytes: number;
  set(bytes: number): void;
}

/**
 * The memory of one connection's requests that are still arriving. The owner must release all of it
 * when the connection ends.
 */
export interface InboundMemory {
  readonly bytes: number;
  /**
   * Returns false, and adds nothing, if the request must be refused. A negative `bytes` releases
   * memory.
   */
  add(bytes: number): boolean;
}

/** The memory of a response that takes more than one turn of the event loop to build. */
export interface ResponseReservation {
  /**
   * Grows the reservation to a total of `bytes`. Returns false if there is no room, and the work
   * must then drop what it has built.
   */
  growTo(bytes: number): boolean;
  /** May be called more than once. */
  release(): void;
}

type OpenKind = 'open' | 'leases';
type Kind = OpenKind | 'requests' | 'responses';

type Asker = Waiter & { readonly isReady: () => boolean; readonly go: () => void };

/** Woken work takes its memory a little later, so only a few are woken at a time. */
const wokenPerTurn = 16;

/** Every fraction in the rules of `MemoryAccount` is a quarter. */
const QUARTER = 1 / 4;

/**
 * Counts four kinds of memory for each client, which here is a host: responses, requests that are
 * arriving, leases, and what is kept open (connections, streams and watchers). A quarter of the
 * capacity is the reserve. docs/adr/0022-sharing.md has the reasons for these rules.
 *
 * 1. Memory is first come, first served until only the reserve is free. Each kind can take as
 *    much as the reserve in this way, whatever the other kinds hold.
 * 2. After that, a client gets its fair share at once: an equal part of the reserve.
 * 3. A response beyond the client's share waits, and holds no memory meanwhile. While unsent
 *    responses take less than the reserve, one response at a time may have any size. The other
 *    kinds cannot wait. They are refused, unless the client has less than a quarter of what the
 *    largest client has.
 * 4. If one kind outgrows the capacity, the client with the most of it loses its largest
 *    connection. While work waits for memory, responses are reset if they are beyond their
 *    client's share and are not being read.
 */
export class MemoryAccount {
  readonly capacityBytes: number;
  readonly responseMemoryGuard: ResponseMemoryGuard | undefined;
  /**
   * Transports report the chunks of their unsent responses here, so that a chunk that several
   * responses share counts only once.
   */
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
  /** The one response under construction that may have any size (rule 3). */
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

  /**
   * Without a memory limit, clients may keep as many connections, streams, watchers and leases as
   * in etcd, and the account does not count them.
   */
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

  /**
   * While this is false, `admits` is true for every client, so hot paths can skip identifying the
   * client.
   */
  get isTight(): boolean {
    return this.unsentBytes > this.#reserveBytes;
  }

  /** Whether the client may be sent a response of `bytes` that is ready. */
  admits(client: Client, bytes: number): boolean {
    if (!this.isTight || this.#fits(client, bytes)) return true;
    return bytes <= limits.sharing.smallBytes && this.heldBytes < this.capacityBytes;
  }

  /**
   * Resolves when `admits` and `reserve` would succeed. It reserves nothing, so call them again.
   */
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

  /**
   * Counts memory that belongs to no client and is bounded elsewhere. It reduces the free memory of
   * rule 1.
   */
  hold(): MemoryHold {
    return newHold((added) => {
      this.#otherBytes += added;
      if (added < 0) this.#wakeLater();
    });
  }

  /**
   * Counts a connection's arriving requests. If it is the only connection that is sending, it is
   * never refused, because the limits of a connection already bound it.
   */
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
   * Reserves memory to build a response of at least `bytes`. Returns a promise only if the job has
   * to wait. A response beyond the client's fair share starts with twice that room, so that it
   * seldom has to start over.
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

  /** Applies all four rules to the kinds of memory that cannot wait. Returns false to refuse. */
  #makeRoom(kind: Exclude<Kind, 'responses'>, client: Client, bytes: number): boolean {
    if (this.#isFree(kind, bytes)) return true;
    const ledger = this.#ledgers[kind];
    if (ledger.isLeaving(client)) return false;
    const isFair = ledger.isWithinShare(client, bytes, this.#reserveBytes);
    if (!isFair && !this.#isFarBelowLargest(ledger, client, bytes)) return false;
    while (this.#bytesOf(kind) - ledger.leavingBytes + bytes > this.#capacityOf(kind)) {
      // A lease must not end before it expires, so leases are never shed.
      const largest = kind === 'leases' ? undefined : ledger.largest();
      if (largest === undefined || largest.client.address === client.address) return false;
      this.#shed(ledger, largest.client);
    }
    return true;
  }

  /**
   * Whether the client has far less than the largest consumer. Within the largest host, connections
   * are compared, so that one leaking connection does not get the others refused.
   */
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
   * Applies rule 4 once this turn's output has gone to the kernel. The largest connection may
   * exceed the capacity with an oversized response, as long as all other connections together hold
   * at most twice the reserve. They may have held one reserve when that response was admitted, and
   * may take a second one as their fair shares.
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
   * Only a few responses are built at once, so that each finishes soon. There are spare places for
   * a connection that has no response being built, and further ones for a host that has none. A
   * response never waits for memory while it holds a place.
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

  /**
   * Applies rule 4 to stalled responses. The responses that stay are within their fair shares, so
   * they cannot keep other work waiting for memory.
   */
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

/**
 * The account's capacity: half of the memory limit, after the member's own needs. The other half is
 * for garbage, the log, caches and the pages of the store.
 */
export function capacityUnder(limitBytes: number | undefined): number {
  const { memberBytes, capacityBytesMin, unlimitedBytes } = limits.sharing;
  if (limitBytes === undefined) return unlimitedBytes;
  return Math.max((limitBytes - memberBytes) / 2, capacityBytesMin);
}
