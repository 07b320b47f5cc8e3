/** Which keys of a file an import takes, under which names, and whether it may delete others. */
import { slash } from '../../base/key-prefix.ts';
import { quoted } from '../../base/text/go-text.ts';
import { plural } from '../../base/text/plural.ts';
import { Neighbours } from '../work/neighbours.ts';
import type { KeyToImport } from './keys-file.ts';

export type Prefixes = {
  /** The prefix in the file's first line. */
  readonly exported: Uint8Array;
  /** `--prefix` and `--to-prefix`; undefined if not given. */
  readonly from: Uint8Array | undefined;
  readonly to: Uint8Array | undefined;
  readonly withNeighbours?: boolean | undefined;
};

export class ChosenKeys {
  /** The prefix in the cluster. */
  readonly to: Uint8Array;
  /**
   * Checks for keys of neighbouring prefixes, as `/ab/x` is for the target prefix `/a`. This class
   * shows it the chosen keys. A caller that deletes keys must also show it the keys of the cluster.
   */
  readonly neighboursInCluster: Neighbours;
  readonly #neighboursInFile: Neighbours;
  readonly #from: Uint8Array;
  readonly #exported: Uint8Array;
  readonly #isFiltered: boolean;
  /** These counts start again each time that `of` reads the file. */
  #taken = 0;
  #leftOut = 0;
  #firstLeftOut = '';

  constructor({ exported, from, to, withNeighbours = false }: Prefixes) {
    this.#exported = exported;
    this.#from = from ?? exported;
    this.#isFiltered = from !== undefined;
    this.to = to ?? this.#from;
    this.#neighboursInFile = new Neighbours(this.#from, withNeighbours);
    this.neighboursInCluster = new Neighbours(this.to, withNeighbours);
  }

  /** Yields the keys under the prefix, with their names in the cluster. */
  async *of(keys: AsyncIterable<KeyToImport>): AsyncGenerator<KeyToImport> {
    [this.#taken, this.#leftOut] = [0, 0];
    for await (const one of keys) {
      if (!startsWith(one.key, this.#from)) {
        this.#leaveOut(one);
        continue;
      }
      const key = Buffer.concat([this.to, one.key.subarray(this.#from.length)]);
      if (key.length === 0) {
        throw new Error(`line ${one.line}: the key would be empty without its prefix`);
      }
      this.#neighboursInFile.note(one.key);
      this.neighboursInCluster.note(key);
      this.#taken += 1;
      yield { ...one, key };
    }
    const overlaps = this.isCovered || startsWith(this.#exported, this.#from);
    if (this.#taken === 0 && !overlaps) {
      const has = `the file has the keys of ${quoted(this.#exported)}`;
      throw new Error(`${has}, none of ${quoted(this.#from)}: --to-prefix gives them a new prefix`);
    }
  }

  /** Says what `--prefix` left out, if anything. */
  get leftOutWords(): string | undefined {
    if (this.#leftOut === 0) return undefined;
    const which = `${plural(this.#leftOut, 'key')} without the prefix ${quoted(this.#from)}`;
    return `left out ${which}, such as ${this.#firstLeftOut}`;
  }

  /**
   * Whether the file covers the prefix, so that a key that the file lacks should not exist. Valid
   * only after `of` has read the whole file.
   */
  get coversPrefix(): boolean {
    return this.#whyNotCovered() === undefined;
  }

  assertMayDelete(others: number): void {
    const why = this.#whyNotCovered();
    if (others === 0 || why === undefined) return;
    const would = `--delete-others would delete ${plural(others, 'key')} under ${quoted(this.to)}`;
    throw new Error(`${would}, but ${why}: nothing was imported or deleted`);
  }

  /** Whether the export was made of the whole prefix. */
  get isCovered(): boolean {
    return startsWith(this.#from, this.#exported);
  }

  #whyNotCovered(): string | undefined {
    // An empty --to-prefix means the whole cluster, and is often a variable that was not set.
    const isWidened = this.to.length === 0 && this.#from.length > 0;
    if (!this.isCovered) return `the file covers only ${quoted(this.#exported)}`;
    if (isWidened) return `the file's keys come only from ${quoted(this.#from)}`;
    // Without its last slash, a prefix also matches its neighbours: `/a` matches `/ab/`.
    if (this.#from.at(-1) === slash && this.to.at(-1) !== slash) {
      return `${quoted(this.#from)} ends with a slash and the new prefix does not`;
    }
    return this.#taken === 0 ? 'the file has no key for that prefix' : undefined;
  }

  #leaveOut({ key, line }: KeyToImport): void {
    if (!this.#isFiltered) {
      const lacks = `the key ${quoted(key)} lacks the export's prefix ${quoted(this.#from)}`;
      throw new Error(`line ${line}: ${lacks}; choose keys with --prefix (--prefix="" takes all)`);
    }
    if (this.#leftOut === 0) this.#firstLeftOut = `${quoted(key)} in line ${line}`;
    this.#leftOut += 1;
  }
}

function startsWith(bytes: Uint8Array, prefix: Uint8Array): boolean {
  return Buffer.compare(bytes.subarray(0, prefix.length), prefix) === 0;
}
