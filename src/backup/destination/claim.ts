/**
 * A running `backup save` keeps renewing a small file beside its backup, the claim. Later saves use
 * the claim to tell the leftovers of a killed save from files that are still being written.
 */
import { readlinkSync } from 'node:fs';
import { hostname } from 'node:os';
import type { Clock } from '../../base/clock.ts';
import { identityOf, isRunning, type ProcessIdentity } from '../../base/system/process-identity.ts';
import { encryptedSuffix, maybeParseMetadata, metadataSuffix, snapshotSuffix } from './metadata.ts';
import type { Store } from './store.ts';

export const claimSuffix = '.saving';
/** Marks a backup that is being removed. */
export const removalSuffix = '.removing';
const renewMs = 60_000;
/** A save counts as dead if it has not renewed its claim for this long. */
const deadMs = 15 * 60_000;
/** A claim that stays empty for this long belongs to a process killed while creating it. */
const unwrittenMs = 5_000;

type Owner = ProcessIdentity & {
  readonly machine: string;
  /** The value of `--once`, if any: a token that all attempts at one backup share. */
  readonly request?: string;
};

export type Claimant = { readonly store: Store; readonly clock: Clock; readonly machine: string };

export class Claim {
  readonly #store: Store;
  readonly #name: string;
  readonly #owner: Owner;
  readonly #stopRenewing: () => void;
  #renewed = 0;
  #renewal: Promise<void> = Promise.resolve();

  /** Returns undefined if a backup of this name exists or is being saved. */
  static async take(work: Claimant, name: string, request = ''): Promise<Claim | undefined> {
    const { store, machine } = work;
    const owner = { machine, ...identityOf(process.pid), ...(request !== '' && { request }) };
    if (!(await store.create(name + claimSuffix, ownerText(owner, 0)))) return undefined;
    const claim = new Claim(work, name, owner);
    const files = await store.list().catch(async (error: Error) => {
      await claim.release();
      throw error;
    });
    const own = [...filesOf(name), name + removalSuffix];
    if (!files.some((file) => own.includes(file.name))) return claim;
    await claim.release();
    return undefined;
  }

  private constructor({ store, clock }: Claimant, name: string, owner: Owner) {
    this.#owner = owner;
    this.#store = store;
    this.#name = name;
    this.#stopRenewing = clock.every(renewMs, () => this.#renew());
  }

  /** Throws if another save has considered this save dead and removed its files. */
  async assertHeld(): Promise<void> {
    this.#stopRenewing();
    await this.#renewal;
    const text = await this.#store.readText(this.#name + claimSuffix);
    if (text === ownerText(this.#owner, this.#renewed)) return;
    throw new Error('this save stalled for too long, and another save removed its files');
  }

  /** If the claim cannot be removed, a later save cleans it up, as it does after a kill. */
  async release(failed: (error: Error) => void = () => {}): Promise<void> {
    this.#stopRenewing();
    await this.#renewal;
    await this.#store.remove(this.#name + claimSuffix).catch(failed);
  }

  /**
   * Ends a failed save and removes its files. If they cannot be removed, the claim stays, so that
   * the next save removes them.
   */
  async abandon(): Promise<void> {
    this.#stopRenewing();
    await removeBackup(this.#store, this.#name).then(
      () => this.release(),
      () => {},
    );
  }

  #renew(): void {
    const renewed = this.#renewed + 1;
    const renewal = async (): Promise<void> => {
      const path = this.#name + claimSuffix;
      // A claim that was taken away is not recreated.
      if ((await this.#store.readText(path)) !== ownerText(this.#owner, this.#renewed)) return;
      await this.#store.replace(path, ownerText(this.#owner, renewed));
      this.#renewed = renewed;
    };
    this.#renewal = this.#renewal.then(renewal).catch(() => {}); // The next one may succeed.
  }
}

/**
 * Removes the leftovers of killed saves and returns their names. A save counts as killed at once if
 * its process on this machine has ended, or if it was an earlier attempt with the same `--once`.
 * Any other save counts as killed when its claim is old by the store's clock.
 */
export async function removeLeftovers(
  { store, machine }: Claimant,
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
    if (text === undefined || !isDead(text, nowMs - file.modifiedMs, { machine, request }))
      continue;
    // A backup with valid metadata is complete, and only its claim is left over. The metadata is
    // parsed because it may be truncated: the claim is released only after the metadata is fully on
    // disk.
    const isWhole = maybeParseMetadata(await store.readText(name + metadataSuffix)) !== undefined;
    if (!isWhole) {
      // Some S3 servers find an unfinished upload only by its whole name.
      for (const file of filesOf(name).slice(1)) await store.removeUnfinished(file);
      await removeBackup(store, name);
    }
    await store.remove(file.name);
    if (!isWhole) removed.push(name);
  }
  return removed;
}

/**
 * Removes every backup that is marked for removal, whether by this process or by a killed process.
 */
export async function finishRemovals(store: Store, stop: AbortSignal): Promise<void> {
  const names = (await store.list()).map(({ name }) => name);
  for (const mark of names.filter((name) => name.endsWith(removalSuffix))) {
    stop.throwIfAborted();
    const files = filesOf(mark.slice(0, -removalSuffix.length));
    for (const file of files.filter((one) => names.includes(one))) await store.remove(file);
    await store.remove(mark);
  }
}

export async function removeBackup(store: Store, name: string): Promise<void> {
  for (const file of filesOf(name)) await store.remove(file);
}

function filesOf(name: string): readonly string[] {
  return [name + metadataSuffix, name + snapshotSuffix, name + snapshotSuffix + encryptedSuffix];
}

function isDead(text: string, ageMs: number, own: Pick<Owner, 'machine' | 'request'>): boolean {
  if (ageMs > deadMs) return true;
  try {
    const owner = JSON.parse(text) as Owner;
    if (owner.machine === own.machine) return isRunning(owner) === false;
    // An earlier attempt with the same `--once` is dead, because a Job retries in a new pod only
    // after the previous pod has ended.
    return owner.request === own.request;
  } catch {
    return ageMs > unwrittenMs;
  }
}

function ownerText(owner: Owner, renewed: number): string {
  return `${JSON.stringify({ ...owner, renewed })}\n`;
}

/**
 * Returns the host name together with the PID namespace, because containers can share a host name.
 */
export function machine(): string {
  try {
    return `${hostname()} ${readlinkSync('/proc/self/ns/pid')}`;
  } catch {
    return hostname();
  }
}
