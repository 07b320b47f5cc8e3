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

/** Decodes a history record. */
export function changeOf(main: number, sub: number, record: Uint8Array): Change {
  const { previous, previousIsTombstone } = readHistoryHeader(record, main);
  const stored = keyValueOf(record);
  const livePrevious = previousIsTombstone ? undefined : previous;
  if (isTombstone(record)) {
    const key = keyOf(stored);
    const keyValue = deletedKeyValue(key, main);
    return { type: 1, main, sub, key, keyValue, isCreate: false, previous: livePrevious };
  }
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
