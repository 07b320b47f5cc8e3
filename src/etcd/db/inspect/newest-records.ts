import { hashBytes } from '../../../base/bytes.ts';
import type { Revision } from '../../state/mvcc/revision.ts';
import { KeyFilter } from '../../storage/backend/bulk-load/key-filter.ts';
import { KeyTable } from './key-table.ts';

/**
 * Keys are tracked in Bloom filters, and this is the number of keys in the first filter. It is not
 * a power of two, so that all bits of a hash decide its place. Each further filter is twice as
 * large.
 */
const firstFilterKeys = 2 * 65_537;

/**
 * Finds each key's newest record in etcd's bucket `key`. Most keys of a large store have only one
 * record. So a key goes into a table only if a filter says that it may have occurred before. The
 * other keys take a few bytes each.
 */
export class NewestRecords {
  readonly #repeated = new KeyTable();
  readonly #seen: KeyFilter[] = [];
  /** How many more keys the last filter takes. */
  #room = 0;

  /** Must be called in revision order. */
  note(key: Uint8Array, revision: Revision): void {
    const hash = hashBytes(key);
    if (this.#seen.some((filter) => filter.mayHave(hash))) {
      this.#repeated.note(key, revision, false);
      return;
    }
    if (this.#room === 0) {
      this.#room = firstFilterKeys * 2 ** this.#seen.length;
      this.#seen.push(new KeyFilter(this.#room));
    }
    (this.#seen.at(-1) as KeyFilter).add(hash);
    this.#room -= 1;
  }

  /** The record must have been noted. */
  isNewest(key: Uint8Array, revision: Revision): boolean {
    return this.#repeated.isNewest(key, revision) ?? true;
  }
}
