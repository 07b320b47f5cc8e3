import { Slab } from '../../../base/buffers/slab.ts';
import { emptyBytes } from '../../../base/bytes.ts';
import { DamageError } from '../../../proto/errors.ts';
import type { ReadTxn } from '../../storage/backend/backend.ts';
import { isTombstone, keyValueOf, readHistoryHeader } from './history-record.ts';
import type { IndexUpdate, LiveKey } from './index-record.ts';
import {
  deletedKeyValue,
  keyOf,
  keyValueOverheadBytesMax,
  parseKeyValue,
  writeKeyValue,
} from './key-value.ts';
import type { Revision } from './revision.ts';
import { historyKey, mainOf, subOf } from './revision.ts';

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

const keyValues = new Slab();

/** The change of a put. Its KeyValue, which copies the value, is built only if it is asked for. */
export class Put implements Change {
  readonly type = 0;
  readonly main: number;
  readonly sub: number;
  readonly key: Uint8Array;
  readonly previous: Revision | undefined;
  readonly #value: Uint8Array;
  readonly #createRevision: number;
  readonly #version: number;
  readonly #lease: bigint;
  #keyValue: Uint8Array | undefined;

  /** Copies `live`. The bytes of `key` and `value` must never change. */
  constructor(key: Uint8Array, value: Uint8Array, live: LiveKey, previous: Revision | undefined) {
    this.main = live.main;
    this.sub = live.sub;
    this.key = key;
    this.previous = previous;
    this.#value = value;
    this.#createRevision = live.createRevision;
    this.#version = live.version;
    this.#lease = live.lease;
  }

  get isCreate(): boolean {
    return this.previous === undefined;
  }

  get keyValue(): Uint8Array {
    if (this.#keyValue === undefined) {
      const start = keyValues.reserve(this.keyValueBytesMax);
      this.#keyValue = keyValues.take(start, this.writeKeyValue(keyValues.bytes, start));
    }
    return this.#keyValue;
  }

  get keyValueBytesMax(): number {
    return keyValueOverheadBytesMax + this.key.length + this.#value.length;
  }

  /** Returns where it ends. */
  writeKeyValue(to: Uint8Array, at: number): number {
    const { key, main } = this;
    const created = this.#createRevision;
    return writeKeyValue(to, at, key, created, main, this.#version, this.#value, this.#lease);
  }
}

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

  /** Copies its arguments. `record` is the key's index record before the deletion. */
  constructor(
    main: number,
    sub: number,
    key: Uint8Array,
    previous: Revision | undefined,
    record: Uint8Array = emptyBytes,
  ) {
    this.main = main;
    this.sub = sub;
    this.#previousMain = previous?.main ?? 0;
    this.#previousSub = previous?.sub ?? 0;
    this.#keyStart = deletedKeys.reserve(key.length + record.length);
    this.#keyEnd = this.#keyStart + key.length;
    this.#bytes = deletedKeys.bytes;
    this.#bytes.set(key, this.#keyStart);
    this.#bytes.set(record, this.#keyEnd);
    deletedKeys.keep(this.#keyEnd + record.length);
  }

  readRecord(into: IndexUpdate): void {
    into.read(this.#bytes, this.#keyEnd);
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

/** Decodes a record of the history, the table that holds every version of every key by revision. */
export function changeOf(main: number, sub: number, record: Uint8Array): Change {
  const { previous, previousIsTombstone } = readHistoryHeader(record, main);
  const stored = keyValueOf(record);
  const livePrevious = previousIsTombstone ? undefined : previous;
  if (isTombstone(record)) return new Deletion(main, sub, keyOf(stored), livePrevious);
  const { key, createRevision } = parseKeyValue(stored);
  const isCreate = createRevision === main;
  return { type: 0, main, sub, key, keyValue: stored, isCreate, previous: livePrevious };
}

/** See `MvccStore.changes`. The revisions before a damaged one are returned without an error. */
export function readChanges(
  txn: ReadTxn,
  from: number,
  currentRevision: number,
  { limit, bytesMax, revisionMax }: Record<'limit' | 'bytesMax' | 'revisionMax', number>,
): { changes: readonly Change[]; nextRevision: number } {
  const changes: Change[] = [];
  let [last, lastStart, bytes] = [-1, 0, 0];
  try {
    for (const [key, record] of txn.range('history', historyKey(Math.max(from, 0), 0), undefined)) {
      const main = mainOf(key);
      if ((changes.length >= limit || bytes >= bytesMax) && main !== last) {
        return { changes, nextRevision: main };
      }
      if (main !== last) lastStart = changes.length;
      if (changes.length - lastStart === revisionMax) {
        return { changes: changes.slice(0, lastStart), nextRevision: main };
      }
      last = main;
      bytes += record.length;
      changes.push(changeOf(main, subOf(key), record));
    }
  } catch (error) {
    if (!(error instanceof DamageError) || lastStart === 0) throw error;
    // The damaged record may belong to the last revision that was read.
    return { changes: changes.slice(0, lastStart), nextRevision: last };
  }
  return { changes, nextRevision: Math.max(from, currentRevision + 1) };
}

/** The encoded KeyValue at the revision before the change's, if the key existed then. */
export function keyValueBefore(txn: ReadTxn, { previous, main }: Change): Uint8Array | undefined {
  if (previous === undefined) return undefined;
  let at = previous;
  // A transaction may change a key more than once.
  while (at.main === main) {
    const record = txn.get('history', historyKey(at.main, at.sub));
    const before = record === undefined ? undefined : readHistoryHeader(record, at.main);
    if (before?.previous === undefined) return undefined;
    if (before.previous.main < main && before.previousIsTombstone) return undefined;
    at = before.previous;
  }
  const record = txn.get('history', historyKey(at.main, at.sub));
  return record === undefined ? undefined : keyValueOf(record);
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
