/**
 * A running save keeps renewing a claim file. Later saves use it to tell the leftovers of a killed
 * save from files that are still being written.
 */
import { readlinkSync } from 'node:fs';
import { hostname } from 'node:os';
import type { Clock } from '../base/clock.ts';
import { identityOf, isRunning, type ProcessIdentity } from '../base/process-identity.ts';
import { maybeParseNote, noteSuffix, snapshotSuffix } from './note.ts';
import type { Store } from './store.ts';

const claimSuffix = '.saving';
const renewMs = 60_000;
/** A save counts as dead if it has not renewed its claim for this long. */
const deadMs = 15 * 60_000;
/** A claim that stays empty for this long belongs to a process killed while creating it. */
const unwrittenMs = 5_000;

type Owner = ProcessIdentity & {
  readonly machine: string;
  readonly renewed: number;
  /** The value of `--once`, if any. */
  readonly request?: string;
};

export class Claim {
  readonly #store: Store;
  readonly #name: string;
  readonly #request: string;
  readonly #stopRenewing: () => void;
  #renewed = 0;
  #renewal: Promise<void> = Promise.resolve();

  /** Returns undefined if a backup of this name exists or is being saved. */
  static async take(
    store: Store,
    name: string,
    clock: Clock,
    request = '',
  ): Promise<Claim | undefined> {
    if (!(await store.create(name + claimSuffix, ownerText(0, request)))) return undefined;
    const claim = new Claim(store, name, clock, request);
    const files = await store.list();
    if (!files.some((file) => isOf(file.name, name))) return claim;
    await claim.release();
    return undefined;
  }

  private constructor(store: Store, name: string, clock: Clock, request: string) {
    this.#request = request;
    this.#store = store;
    this.#name = name;
    this.#stopRenewing = clock.every(renewMs, () => this.#renew());
  }

  /** Throws if another save considered this one dead and removed its files. */
  async assertHeld(): Promise<void> {
    this.#stopRenewing();
    await this.#renewal;
    const text = await this.#store.readText(this.#name + claimSuffix);
    if (text === ownerText(this.#renewed, this.#request)) return;
    throw new Error('this save stalled for too long, and another save removed its files');
  }

  /** A claim that cannot be removed is a leftover, as after a kill. */
  async release(): Promise<void> {
    this.#stopRenewing();
    await this.#renewal;
    await this.#store.remove(this.#name + claimSuffix).catch(() => {});
  }

  #renew(): void {
    const renewed = this.#renewed + 1;
    const renewal = async (): Promise<void> => {
      const path = this.#name + claimSuffix;
      // A claim that was taken away is not recreated.
      if ((await this.#store.readText(path)) !== ownerText(this.#renewed, this.#request)) return;
      await this.#store.replace(path, ownerText(renewed, this.#request));
      this.#renewed = renewed;
    };
    this.#renewal = this.#renewal.then(renewal).catch(() => {}); // The next one may succeed.
  }
}

/**
 * Removes the leftovers of killed saves and returns their names. That happens at once for a process
 * of this machine or an earlier attempt of the same request, and otherwise when the claim is old by
 * the store's clock.
 */
export async function removeLeftovers(
  store: Store,
  own: string,
  request = '',
): Promise<readonly string[]> {
  const files = await store.list();
  const nowMs = Math.max(0, ...files.map(({ modifiedMs }) => modifiedMs));
  const removed: string[] = [];
  for (const file of files) {
    const name = file.name.slice(0, -claimSuffix.length);
    if (!file.name.endsWith(claimSuffix) || name === own) continue;
    const text = await store.readText(file.name);
    if (text === undefined || !isDead(text, nowMs - file.modifiedMs, request)) continue;
    // A backup with a valid note is complete, and only its claim is left over. The note may be
    // truncated: the claim is released only after the note is fully on disk.
    const note = await store.readText(name + noteSuffix);
    const isWhole = note !== undefined && maybeParseNote(note) !== undefined;
    if (!isWhole) {
      await store.remove(name + noteSuffix);
      await store.removeUnfinished(name + snapshotSuffix);
      await store.remove(name + snapshotSuffix);
    }
    await store.remove(file.name);
    if (!isWhole) removed.push(name);
  }
  return removed;
}

function isDead(text: string, ageMs: number, request: string): boolean {
  if (ageMs > deadMs) return true;
  try {
    const owner = JSON.parse(text) as Owner;
    if (owner.machine === machine()) return isRunning(owner) === false;
    // A Job retries in a new pod, and only after the previous one has ended.
    return owner.request === request;
  } catch {
    return ageMs > unwrittenMs;
  }
}

function isOf(file: string, name: string): boolean {
  return file === name + snapshotSuffix || file === name + noteSuffix;
}

function ownerText(renewed: number, request: string): string {
  const owner: Owner = {
    machine: machine(),
    ...identityOf(process.pid),
    renewed,
    ...(request !== '' && { request }),
  };
  return `${JSON.stringify(owner)}\n`;
}

/** Identifies the PID namespace too, because containers can share a host name. */
export function machine(): string {
  try {
    return `${hostname()} ${readlinkSync('/proc/self/ns/pid')}`;
  } catch {
    return hostname();
  }
}
