/**
 * Allows only one `backup stream` process for each cluster in a folder or bucket of backups. The
 * running stream owns a file there, the claim.
 *
 * A second stream sets `isAsked` in the claim, and the owner answers by clearing it. The second
 * stream refuses to start if that happens, and takes over otherwise. So an idle stream only has to
 * read its claim, and never to renew it. A brief overlap is harmless, because both streams write
 * the same changes.
 */
import { randomUUID } from 'node:crypto';
import { identityOf, isRunning, type ProcessIdentity } from '../../base/system/process-identity.ts';
import { fieldsIn } from '../destination/record.ts';
import type { Store } from '../destination/store.ts';
import type { Work } from '../work/work.ts';

const suffix = '.streaming';
const answerMs = 10_000;
/** A claim whose question has no answer after this long is abandoned. */
const standstillMs = 35_000;
/** A claim that stays empty for this long belongs to a process killed while creating it. */
const unwrittenMs = 5_000;
const lookMs = 1_000;

type Owner = ProcessIdentity & {
  readonly machine: string;
  readonly id: string;
  readonly isAsked?: true;
};

export class ClaimLost extends Error {
  override readonly name = 'ClaimLost';
}

export class StreamClaim {
  readonly #store: Store;
  readonly #file: string;
  readonly #owner: Owner;
  readonly #stopAnswering: () => void;
  #answering: Promise<void> = Promise.resolve();

  /** Throws if another stream runs. */
  static async take(work: Work, clusterId: string): Promise<StreamClaim> {
    const { store, machine } = work;
    const file = clusterId + suffix;
    const owner = { id: randomUUID(), machine, ...identityOf(process.pid) };
    while (!(await store.create(file, textOf(owner)))) {
      const text = await store.readText(file);
      if (text === undefined) continue;
      const last = await assertDead(work, file, text);
      if ((await store.readText(file)) === last) await store.remove(file);
    }
    return new StreamClaim(work, file, owner);
  }

  private constructor({ store, clock }: Work, file: string, owner: Owner) {
    this.#store = store;
    this.#file = file;
    this.#owner = owner;
    this.#stopAnswering = clock.every(answerMs, () => {
      this.#answering = this.#answering.then(() => this.#answer()).catch(() => {}); // Retried.
    });
  }

  /** Throws ClaimLost if another stream has taken over. */
  async assertHeld(): Promise<void> {
    if (fieldsIn<Owner>(await this.#store.readText(this.#file)).id === this.#owner.id) return;
    throw new ClaimLost('another stream took over, because this one stalled for too long');
  }

  /** If the claim cannot be removed, it stays behind as it would after a kill. */
  async release(): Promise<void> {
    this.#stopAnswering();
    await this.#answering;
    await this.assertHeld()
      .then(() => this.#store.remove(this.#file))
      .catch(() => {});
  }

  async #answer(): Promise<void> {
    const { id, isAsked } = fieldsIn<Owner>(await this.#store.readText(this.#file));
    if (id === this.#owner.id && isAsked)
      await this.#store.replace(this.#file, textOf(this.#owner));
  }
}

/** Throws if the claim's stream still runs. Otherwise returns the text that the claim has now. */
async function assertDead(work: Work, file: string, text: string): Promise<string> {
  const { store, clock, machine, stop, say } = work;
  const found = fieldsIn<Owner>(text);
  // A claim may be created and not yet written.
  const owner = found.id === undefined ? undefined : (found as Owner);
  const running = owner?.machine === machine ? isRunning(owner) : undefined;
  if (running === false) return text;
  const who = owner === undefined ? '' : `: process ${owner.pid} on ${owner.machine.split(' ')[0]}`;
  const refusal = `another stream writes to ${store.location}${who}`;
  if (running === true) throw new Error(refusal);
  say('found the claim of another stream: waiting to see whether it still runs');
  const asked = owner === undefined ? text : textOf({ ...owner, isAsked: true });
  if (asked !== text) await store.replace(file, asked);
  const deadMs = owner === undefined ? unwrittenMs : standstillMs;
  for (let waitedMs = 0; waitedMs < deadMs; waitedMs += lookMs) {
    await clock.after(lookMs, stop);
    const now = await store.readText(file);
    if (now === undefined) break;
    if (now !== asked) throw new Error(refusal);
  }
  return asked;
}

function textOf(owner: Owner): string {
  return `${JSON.stringify(owner)}\n`;
}
