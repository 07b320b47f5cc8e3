import type { Log } from '../../base/log.ts';
import { DamageError, EtcdError } from '../../proto/errors.ts';
import type { DamageListener, Hole, WalkFinding } from '../storage/backend/checksums/damage.ts';
import type { ReplaceableBackend } from '../storage/backend/replaceable-backend.ts';
import { readDamageRecord, writeDamageRecord } from '../storage/data-dir/damage-record.ts';
import type { DataDir } from '../storage/data-dir/data-dir.ts';
import type { Machine } from './machine.ts';
import type { StoreDamage } from './store-damage.ts';
import { type StoreWalk, walkStore } from './store-walk.ts';

export type StoreCheckerParts = Machine & {
  readonly dir: DataDir;
  readonly log: Log;
  readonly damage: StoreDamage;
  /**
   * The time between two walks. A walk reads all pages and records of the store, to find damage.
   * Without this setting, as in offline commands, there are no walks.
   */
  readonly storeCheckMs?: number | undefined;
  readonly hasOtherVoters: () => boolean;
  /**
   * A hole is a range of keys that damage makes unreliable, and that is then fenced off: reads and
   * writes in it fail. This drops the Range responses that were cached before a hole was known.
   */
  readonly forgetLists: () => void;
};

/** A start waits this long for its walk. The rest of the walk runs while the member serves. */
const startMs = 2_000;
/** A walk after a start or a failed read takes half of a core, and a routine walk a tenth. */
const restPerWork = { urgent: 1, routine: 9 };
/** Urgent walks are at least this far apart, however many reads fail. */
const gapMs = 10_000;
const retryMs = 600_000;

/**
 * Decides when the store is walked, which checks all of its pages and records, and keeps this
 * member's finding: one sentence that describes the damage. A finding comes from a read or a walk,
 * survives a restart, and is cleared by a walk that finds nothing (docs/adr/0034-checksums.md).
 */
export class StoreChecker implements DamageListener {
  readonly #parts: StoreCheckerParts;
  readonly #closing = new AbortController();
  #backend: ReplaceableBackend | undefined;
  /** Ends the wait for the next routine walk. */
  #woken = new AbortController();
  #isStarting = false;
  /**
   * Counts the damage that reads have reported, so that a walk does not clear a finding that was
   * reported after the walk began.
   */
  #reports = 0;
  #unfinishedWalks = 0;
  #indexHoles: readonly Hole[] = [];
  #recorded = Promise.resolve();
  #running: Promise<void> | undefined;

  constructor(parts: StoreCheckerParts) {
    this.#parts = parts;
  }

  found(finding: string, hole?: Hole): void {
    if (hole !== undefined) {
      this.#fence(hole);
      this.#indexHoles = this.#backend?.holesOf('index') ?? [];
    }
    const wasKnown = this.#parts.damage.finding !== undefined;
    this.#note(finding);
    this.#reports += 1;
    if (hole !== undefined && wasKnown) void this.#record(this.#unfinishedWalks);
  }

  suspect(): void {
    this.#woken.abort();
  }

  hasOtherCopies(): boolean {
    return this.#parts.hasOtherVoters();
  }

  /** Call it before anything reads the store. It resolves when the member may go on. */
  async start(backend: ReplaceableBackend): Promise<void> {
    const { dir, disk, clock, damage, storeCheckMs } = this.#parts;
    this.#backend = backend;
    if (storeCheckMs === undefined) return;
    if (backend.hasChecksums !== true) {
      this.#running = this.#repeat(storeCheckMs, Promise.resolve(true));
      return;
    }
    const { finding, indexHoles, unfinishedWalks } = await readDamageRecord(dir, disk);
    this.#indexHoles = indexHoles;
    for (const hole of indexHoles) backend.fence(hole);
    if (finding !== undefined) damage.found(finding);
    this.#unfinishedWalks = unfinishedWalks;
    this.#isStarting = true;
    const first = this.#check(restPerWork.urgent);
    this.#running = this.#repeat(storeCheckMs, first);
    // A damaged page can abort the process when a client reads it. So the wait doubles for each
    // process that ended before its walk did, until the walk reaches the page before any client. If
    // damage is known, the start waits for the whole walk, which fences the damage off.
    const waitMs = finding === undefined ? startMs * 2 ** unfinishedWalks : Infinity;
    const ended = new AbortController();
    const late = waitMs < Infinity ? [clock.after(waitMs, ended.signal).then(noop, noop)] : [];
    const isLate = (await Promise.race([first, ...late])) === undefined;
    ended.abort();
    this.#isStarting = false;
    if (isLate) await this.#record(unfinishedWalks + 1);
  }

  /**
   * Switches to another backend. A store from a snapshot is new, so the finding is cleared. A
   * reopened store has the same damage, so its holes are fenced off again.
   */
  follow(backend: ReplaceableBackend, how: 'replaced' | 'reopened'): void {
    this.#backend = backend;
    if (how === 'replaced') return this.#clear('a snapshot has replaced the damaged store');
    for (const hole of this.#indexHoles) backend.fence(hole);
    this.suspect();
  }

  errorAbout(subject: string): DamageError {
    return new DamageError(subject, this.hasOtherCopies(), new Error(this.#parts.damage.finding));
  }

  /**
   * Throws DamageError if the index has lost records, or has outdated versions of them. Entries may
   * have been applied on top of that index, and the versions that they have stored are then wrong
   * although their checksums match.
   */
  async verifyIndex(backend: ReplaceableBackend, signal: AbortSignal | undefined): Promise<void> {
    if (backend.hasChecksums !== true) return;
    if (backend.holesOf('index').length === 0) {
      const signals = signal ? [signal, this.#closing.signal] : [this.#closing.signal];
      const walk = this.#walkOf(backend, () => 0);
      const only = ['index', 'checksums'] as const;
      await walkStore({ ...walk, only, signal: AbortSignal.any(signals) }).catch(
        (error: unknown) => {
          throw signal?.aborted === true ? new EtcdError('Canceled') : error;
        },
      );
    }
    if (backend.holesOf('index').length > 0) throw this.errorAbout('the table index');
  }

  async close(): Promise<void> {
    this.#closing.abort();
    this.#woken.abort();
    await this.#running;
    await (this.#unfinishedWalks > 0 ? this.#record(0) : this.#recorded);
  }

  async #repeat(intervalMs: number, first: Promise<boolean>): Promise<void> {
    const { clock } = this.#parts;
    const { signal } = this.#closing;
    for (let hasEnded = await first; !signal.aborted; ) {
      const { promise: woken, resolve } = Promise.withResolvers<void>();
      // The timer of `clock.every` does not keep the process alive.
      const stop = clock.every(hasEnded ? intervalMs : Math.min(intervalMs, retryMs), resolve);
      if (this.#woken.signal.aborted) resolve();
      this.#woken.signal.addEventListener('abort', () => resolve());
      await woken;
      stop();
      if (signal.aborted) return;
      const isUrgent = this.#woken.signal.aborted;
      this.#woken = new AbortController();
      hasEnded = await this.#check(isUrgent ? restPerWork.urgent : restPerWork.routine);
      if (isUrgent) await clock.after(Math.min(gapMs, intervalMs), signal).catch(noop);
    }
  }

  /** Walks the store. Returns false if the walk did not finish. Never rejects. */
  async #check(rest: number): Promise<boolean> {
    const { clock, log, damage } = this.#parts;
    const backend = this.#backend;
    if (backend?.hasChecksums !== true) return true;
    const [beganMs, reports] = [clock.monotonicMs(), this.#reports];
    try {
      const isClean = await walkStore(this.#walkOf(backend, () => (this.#isStarting ? 0 : rest)));
      if (isClean && reports === this.#reports) this.#clear('a walk found the store whole again');
      const tookMs = Math.round(clock.monotonicMs() - beganMs);
      log.info('checked the store', { 'took-ms': tookMs, finding: damage.finding });
      return true;
    } catch (error) {
      if (!this.#closing.signal.aborted) log.info('the check of the store did not end', { error });
      return false;
    } finally {
      if (this.#unfinishedWalks > 0) void this.#record(0);
    }
  }

  #walkOf(backend: ReplaceableBackend, restPerWork: () => number): StoreWalk {
    const found = ({ finding, hole }: WalkFinding): void => {
      if (backend !== this.#backend) return;
      if (hole !== undefined) this.#fence(hole);
      this.#note(finding, 'walk');
    };
    return { ...this.#parts, backend, restPerWork, signal: this.#closing.signal, found };
  }

  #fence(hole: Hole): void {
    this.#backend?.fence(hole);
    this.#parts.forgetLists();
  }

  /** A read has seen only one record, so a walk follows it to find what else is damaged. */
  #note(finding: string, source: 'read' | 'walk' = 'read'): void {
    const { damage, log } = this.#parts;
    if (damage.finding !== undefined) return;
    log.error('found damage in the store', { finding, next: 'see docs/damaged-data.md' });
    damage.found(finding);
    void this.#record(this.#unfinishedWalks);
    if (source === 'read') this.suspect();
  }

  #clear(reason: string): void {
    const { damage, log } = this.#parts;
    if (damage.finding === undefined) return;
    log.info(reason, { finding: damage.finding });
    this.#backend?.fence(undefined);
    this.#indexHoles = [];
    damage.clear();
    void this.#record(this.#unfinishedWalks);
  }

  /** A full or failing volume must not stop the member, so this never rejects. */
  #record(unfinishedWalks: number): Promise<void> {
    const { dir, disk, log, damage, storeCheckMs } = this.#parts;
    if (storeCheckMs === undefined) return this.#recorded;
    this.#unfinishedWalks = unfinishedWalks;
    const record = { finding: damage.finding, indexHoles: this.#indexHoles, unfinishedWalks };
    this.#recorded = this.#recorded
      .then(() => writeDamageRecord(dir, disk, record))
      .catch((error: unknown) => log.warn('failed to record the check of the store', { error }));
    return this.#recorded;
  }
}

function noop(): undefined {}
