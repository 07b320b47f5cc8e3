/**
 * Allows one stream per cluster and destination. The running stream renews its claim; a second one
 * refuses to start, or takes over once renewals stop. A brief overlap is harmless, because both
 * write the same changes.
 */
import { randomUUID } from 'node:crypto';
import { type Clock, systemClock } from '../../base/clock.ts';
import { identityOf, isRunning, type ProcessIdentity } from '../../base/process-identity.ts';
import { machine } from '../claim.ts';
import type { Store } from '../store.ts';

const suffix = '.streaming';
const renewMs = 10_000;
/** A claim that stays unchanged for this long is abandoned. */
const standstillMs = 35_000;
/** A claim that stays empty for this long belongs to a process killed while creating it. */
const unwrittenMs = 5_000;
const lookMs = 1_000;

type Owner = ProcessIdentity & {
  readonly machine: string;
  readonly id: string;
  readonly renewed: number;
};

export class ClaimLost extends Error {
  override readonly name = 'ClaimLost';
}

export class StreamClaim {
  readonly #store: Store;
  readonly #file: string;
  readonly #owner: Owner;
  readonly #stopRenewing: () => void;
  #renewed = 0;
  #renewal: Promise<void> = Promise.resolve();

  /** Throws if another stream runs. Calls `waiting` if finding that out takes a while. */
  static async take(
    store: Store,
    clusterId: string,
    stop: AbortSignal,
    waiting: () => void,
  ): Promise<StreamClaim> {
    const file = clusterId + suffix;
    const owner = { id: randomUUID(), machine: machine(), ...identityOf(process.pid), renewed: 0 };
    while (!(await store.create(file, textOf(owner)))) {
      const text = await store.readText(file);
      if (text === undefined) continue;
      await assertDead(store, file, text, stop, waiting);
      if ((await store.readText(file)) === text) await store.remove(file);
    }
    return new StreamClaim(store, file, owner, systemClock);
  }

  private constructor(store: Store, file: string, owner: Owner, clock: Clock) {
    this.#store = store;
    this.#file = file;
    this.#owner = owner;
    this.#stopRenewing = clock.every(renewMs, () => {
      this.#renewal = this.#renewal.then(() => this.#renew()).catch(() => {}); // Retried later.
    });
  }

  /** Throws ClaimLost if another stream has taken over. */
  async assertHeld(): Promise<void> {
    const text = await this.#store.readText(this.#file);
    if (text !== undefined && maybeOwner(text)?.id === this.#owner.id) return;
    throw new ClaimLost('another stream took over, because this one stalled for too long');
  }

  /** A claim that cannot be removed is a leftover, as after a kill. */
  async release(): Promise<void> {
    this.#stopRenewing();
    await this.#renewal;
    await this.assertHeld()
      .then(() => this.#store.remove(this.#file))
      .catch(() => {});
  }

  async #renew(): Promise<void> {
    await this.assertHeld();
    this.#renewed += 1;
    await this.#store.replace(this.#file, textOf({ ...this.#owner, renewed: this.#renewed }));
  }
}

async function assertDead(
  store: Store,
  file: string,
  text: string,
  stop: AbortSignal,
  waiting: () => void,
): Promise<void> {
  const owner = maybeOwner(text);
  const isHere = owner?.machine === machine();
  const running = isHere && owner !== undefined ? isRunning(owner) : undefined;
  if (running === false) return;
  const who = owner === undefined ? '' : `: process ${owner.pid} on ${owner.machine.split(' ')[0]}`;
  const refusal = `another stream writes to ${store.location}${who}`;
  if (running === true) throw new Error(refusal);
  waiting();
  const deadMs = owner === undefined ? unwrittenMs : standstillMs;
  for (let waitedMs = 0; waitedMs < deadMs; waitedMs += lookMs) {
    await systemClock.after(lookMs, stop);
    const now = await store.readText(file);
    if (now === undefined) return;
    if (now !== text) throw new Error(refusal);
  }
}

function textOf(owner: Owner): string {
  return `${JSON.stringify(owner)}\n`;
}

/** Returns undefined for a claim that was created but not yet written. */
function maybeOwner(text: string): Owner | undefined {
  try {
    return JSON.parse(text) as Owner;
  } catch {
    return undefined;
  }
}
