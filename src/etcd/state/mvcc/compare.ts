import { compareBytes, emptyBytes } from '../../../base/bytes.ts';
import {
  type Compare,
  Compare_CompareResult as Result,
  Compare_CompareTarget as Target,
} from '../../../proto/generated/etcdserverpb.ts';
import type { LiveKey } from './index-record.ts';

/** The fields that a compare can test; `main` is the key's mod revision. */
type Compared = Omit<LiveKey, 'sub'>;

/**
 * Whether a transaction's compare holds for all `keys`, the live keys of its range. If there are
 * none, a VALUE compare fails whatever its operator, and the other targets count as zero.
 */
export function compareHolds<Key extends Compared>(
  compare: Compare,
  keys: Iterable<Key>,
  readValue: (key: Key) => Uint8Array,
): boolean {
  const isOfValue = compare.target === Target.VALUE;
  let hasKeys = false;
  for (const key of keys) {
    hasKeys = true;
    const order = isOfValue
      ? compareBytes(readValue(key), compare.value ?? emptyBytes)
      : orderOf(compare, key);
    if (!accepts(compare, order)) return false;
  }
  return hasKeys || (!isOfValue && accepts(compare, orderOf(compare, undefined)));
}

function accepts(compare: Compare, order: number): boolean {
  switch (compare.result) {
    case Result.EQUAL:
      return order === 0;
    case Result.NOT_EQUAL:
      return order !== 0;
    case Result.GREATER:
      return order > 0;
    case Result.LESS:
      return order < 0;
    default:
      return true;
  }
}

/** A value that the client left out counts as zero or empty. */
function orderOf(compare: Compare, live: Compared | undefined): number {
  switch (compare.target) {
    case Target.VERSION:
      return (live?.version ?? 0) - (compare.version ?? 0);
    case Target.CREATE:
      return (live?.createRevision ?? 0) - (compare.createRevision ?? 0);
    case Target.MOD:
      return (live?.main ?? 0) - (compare.modRevision ?? 0);
    case Target.LEASE: {
      const lease = live?.lease ?? 0n;
      const wanted = compare.lease ?? 0n;
      return lease < wanted ? -1 : lease > wanted ? 1 : 0;
    }
    default:
      return 0;
  }
}
