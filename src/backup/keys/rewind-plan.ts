/**
 * Plans a rewind, which gives the keys under a prefix their earlier values again. The plan holds
 * the name of every key and a digest of its value, but not the value itself.
 */
import { hash } from 'node:crypto';
import { latin1Text } from '../../base/bytes.ts';
import { quoted } from '../../base/text/go-text.ts';
import { plural } from '../../base/text/plural.ts';
import { encodeKeyValue, type KeyValue } from '../../proto/generated/mvccpb.ts';
import type { KeyWrite } from './key-batches.ts';
import type { KeyToImport } from './keys-file.ts';

/**
 * What the rewind does to one key. `shrink` and `grow` put back an old value that is shorter or
 * longer than the present one; the same length counts as `shrink`. `skip` is for a key that had a
 * lease or has one now.
 */
export type Step = 'delete' | 'shrink' | 'grow' | 'create' | 'same' | 'skip';

export type PlannedKey = {
  readonly step: Step;
  /** The digest of the old value. It is cleared once the present value has been compared. */
  readonly digest: string;
  /** The length of the old value. */
  readonly oldBytes: number;
  /**
   * These describe the present key, and are 0 if there is none. `storedBytes` is what `top` counts.
   */
  readonly modRevision: number;
  readonly version: number;
  readonly storedBytes: number;
  readonly isLeased: boolean;
};

const absent = { modRevision: 0, version: 0, storedBytes: 0, isLeased: false };
const shown = [
  ['to delete', ['delete']],
  ['to change', ['shrink', 'grow']],
  ['to create', ['create']],
  ['the same', ['same']],
  ['skipped for a lease, then or now', ['skip']],
] as const;
const examplesMax = 3;

/** The caller must note all old keys first, and then all present keys. */
export class RewindPlan {
  /** By the key in Latin-1. */
  readonly #keys = new Map<string, PlannedKey>();

  noteOld({ key, value, lease, line }: KeyToImport): void {
    const name = latin1Text(key);
    if (this.#keys.has(name)) {
      throw new Error(`line ${line}: the file has the key ${quoted(key)} twice`);
    }
    const step = lease === undefined ? 'create' : 'skip';
    this.#keys.set(name, { step, digest: digestOf(value), oldBytes: value.length, ...absent });
  }

  notePresent(kv: KeyValue): void {
    const name = latin1Text(kv.key);
    const old = this.#keys.get(name);
    this.#keys.set(name, {
      step: stepFor(old, kv),
      digest: '',
      oldBytes: old?.oldBytes ?? 0,
      modRevision: kv.modRevision,
      version: kv.version,
      storedBytes: encodeKeyValue(kv).length,
      isLeased: kv.lease !== 0n,
    });
  }

  of(key: Uint8Array): PlannedKey | undefined {
    return this.#keys.get(latin1Text(key));
  }

  count(isCounted: (planned: PlannedKey) => boolean): number {
    let count = 0;
    for (const planned of this.#keys.values()) if (isCounted(planned)) count += 1;
    return count;
  }

  *keysWith(...steps: readonly Step[]): Generator<PlannedKey & { readonly key: Uint8Array }> {
    for (const [name, planned] of this.#keys) {
      if (steps.includes(planned.step)) yield { ...planned, key: Buffer.from(name, 'latin1') };
    }
  }

  /**
   * Yields the puts for these steps. `old` must yield the same keys that were given to `noteOld`.
   */
  async *puts(old: AsyncIterable<KeyToImport>, steps: readonly Step[]): AsyncGenerator<KeyWrite> {
    if (this.count(({ step }) => steps.includes(step)) === 0) return;
    for await (const { key, value } of old) {
      const planned = this.of(key);
      if (planned === undefined || !steps.includes(planned.step)) continue;
      yield { key, value, modRevision: planned.modRevision };
    }
  }

  /** The counts, with the first keys of each kind. */
  lines(): readonly string[] {
    return shown.map(([words, kinds]) => {
      const steps: readonly Step[] = kinds;
      const count = this.count(({ step }) => steps.includes(step));
      const names: string[] = [];
      for (const { key } of steps.includes('same') ? [] : this.keysWith(...steps)) {
        if (names.push(quoted(key)) === examplesMax) break;
      }
      const listed = `: ${names.join(', ')}${count > names.length ? ', ...' : ''}`;
      return `  ${plural(count, 'key')} ${words}${names.length > 0 ? listed : ''}`;
    });
  }
}

export function isWritten({ step }: PlannedKey): boolean {
  return step !== 'same' && step !== 'skip';
}

function stepFor(old: PlannedKey | undefined, { value, lease }: KeyValue): Step {
  if (lease !== 0n || old?.step === 'skip') return 'skip';
  if (old === undefined) return 'delete';
  if (old.oldBytes > value.length) return 'grow';
  return old.oldBytes === value.length && old.digest === digestOf(value) ? 'same' : 'shrink';
}

function digestOf(value: Uint8Array): string {
  return hash('sha256', value, 'base64');
}
