import { assert } from '../../../../base/assert.ts';
import { emptyBytes } from '../../../../base/bytes.ts';
import type { Bucket } from '../backend.ts';
import { FailedCheck } from '../checksums/damage.ts';
import {
  encodeSums,
  hasRoom,
  isInline,
  keyCrcOf,
  noSums,
  seal,
  sealHistory,
  sideKey,
  sideValue,
  sumsKey,
  withRoom,
} from '../checksums/record-checksum.ts';
import { viewOf } from '../value-ref.ts';
import type { NewStore } from './new-store.ts';
import type { TreeBuilder } from './tree-builder.ts';

export type NewTree = Pick<TreeBuilder, 'add' | 'finish'>;

/**
 * Gives the records of a new store their checksums. The small tables must be built one after the
 * other, in the order of `buckets`, because that is the order of their keys in `checksums`.
 */
export class SealedTrees {
  readonly #store: NewStore;
  readonly #sides: TreeBuilder;
  readonly #sums = noSums();

  constructor(store: NewStore) {
    this.#store = store;
    this.#sides = store.newTree('checksums');
  }

  /**
   * The tree's `add` writes the checksum into the space that a record has reserved for it. Only a
   * record of the table `history` may be passed with a separate `head`.
   */
  newTree(bucket: Bucket): NewTree {
    const tree = this.#store.newTree(bucket);
    const add: NewTree['add'] = (key, keyStart, keyBytes, value, start, end, head, headBytes) => {
      const keyCrc = keyCrcOf(key, keyStart, keyStart + keyBytes);
      if (!isInline(bucket)) {
        const side = sideKey(bucket, key, keyStart, keyStart + keyBytes);
        this.#addSide(side, sideValue(keyCrc, value, start, end));
      } else if (head !== undefined) {
        assert(bucket === 'history' && head[0] === headBytes, 'a head is a whole header');
        sealHistory(keyCrc, head, 0, value, start, end);
        this.#sums.history = (this.#sums.history + keyCrc) | 0;
      } else if (hasRoom(bucket, value, start, end)) {
        this.#sums[bucket] = (this.#sums[bucket] + seal(bucket, keyCrc, value, start, end)) | 0;
      } else {
        const record = withRoom(bucket, viewOf(value, start, end));
        if (!hasRoom(bucket, record, 0, record.length)) {
          throw new FailedCheck(`the store is damaged: a record of the ${bucket} has no header`);
        }
        return add(key, keyStart, keyBytes, record, 0, record.length);
      }
      tree.add(key, keyStart, keyBytes, value, start, end, head ?? emptyBytes, headBytes);
    };
    return { add, finish: () => tree.finish() };
  }

  /** Call it after the last record. */
  finish(): void {
    this.#addSide(sumsKey, encodeSums(this.#sums));
    this.#store.setRoot('checksums', this.#sides.finish());
  }

  #addSide(key: Uint8Array, value: Uint8Array): void {
    this.#sides.add(key, 0, key.length, value, 0, value.length);
  }
}
