import { Slab } from '../../base/slab.ts';
import { isTombstone, keyValueOf, readHistoryHeader } from './history-record.ts';
import { deletedKeyValue, keyOf, parseKeyValue } from './key-value.ts';
import type { Revision } from './revision.ts';

/** One change as watchers see it. */
export type Change = {
  /** 0 PUT, 1 DELETE, as in mvccpb.Event. */
  readonly type: 0 | 1;
  readonly main: number;
  readonly sub: number;
  readonly key: Uint8Array;
  /** Encoded mvccpb.KeyValue; a DELETE has only key and mod_revision. */
  readonly keyValue: Uint8Array;
  readonly isCreate: boolean;
  /** The key's live version before this change; undefined when there was none. */
  readonly previous: Revision | undefined;
};

const deletedKeys = new Slab();

/**
 * The change of a deleted key. One request can make millions, so it builds its views on demand:
 * keeping them would take four times the memory.
 */
export class Deletion implements Change {
  readonly main: number;
  readonly sub: number;
  /** 0 if there was no live version. */
  readonly #previousMain: number;
  readonly #previousSub: number;
  readonly #bytes: Uint8Array;
  readonly #keyStart: number;
  readonly #keyEnd: number;

  /** Copies `key` and `previous`. */
  constructor(main: number, sub: number, key: Uint8Array, previous: Revision | undefined) {
    this.main = main;
    this.sub = sub;
    this.#previousMain = previous?.main ?? 0;
    this.#previousSub = previous?.sub ?? 0;
    this.#keyStart = deletedKeys.reserve(key.length);
    this.#keyEnd = this.#keyStart + key.length;
    this.#bytes = deletedKeys.bytes;
    deletedKeys.take(this.#keyStart, this.#keyEnd).set(key);
  }

  get type(): 1 {
    return 1;
  }

  get isCreate(): false {
    return false;
  }

  get key(): Uint8Array {
    return this.#bytes.subarray(this.#keyStart, this.#keyEnd);
  }

  get keyValue(): Uint8Array {
    return deletedKeyValue(this.key, this.main);
  }

  get previous(): Revision | undefined {
    const main = this.#previousMain;
    return main === 0 ? undefined : { main, sub: this.#previousSub };
  }
}

/** Decodes a history record. */
export function changeOf(main: number, sub: number, record: Uint8Array): Change {
  const { previous, previousIsTombstone } = readHistoryHeader(record, main);
  const stored = keyValueOf(record);
  const livePrevious = previousIsTombstone ? undefined : previous;
  if (isTombstone(record)) return new Deletion(main, sub, keyOf(stored), livePrevious);
  const { key, createRevision } = parseKeyValue(stored);
  const isCreate = createRevision === main;
  return { type: 0, main, sub, key, keyValue: stored, isCreate, previous: livePrevious };
}

/** Keys created minus keys deleted. */
export function growthOf(changes: readonly Change[]): number {
  let growth = 0;
  for (const change of changes) growth += deltaOf(change);
  return growth;
}

/** A change's effect on the number of live keys. */
export function deltaOf({ type, isCreate }: Change): number {
  return type === 1 ? -1 : isCreate ? 1 : 0;
}
