import { concatBytes } from '../../base/bytes.ts';
import { Code, StatusError } from '../errors.ts';
import {
  encodeRangeResponse,
  type RangeRequest,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
  type RangeResponse,
  type RangeResponseInit,
} from '../proto/generated/etcdserverpb.ts';
import { checkRange } from './txn-check.ts';

/** etcd's first page size. Later pages adapt to between half and twice the request size limit. */
const FIRST_PAGE_KEYS = 10;
const keyEnd = Uint8Array.of(0);

type AskRange = (request: RangeRequest) => Promise<RangeResponse>;

/**
 * Yields a Range response in pages of bounded size, all at one revision. Merged as protobuf
 * messages, they equal the response of Range. Only the last page has the header, `count` and
 * `more`.
 */
export async function* rangeInPages(
  request: RangeRequest,
  range: AskRange,
  pageBytesTarget: number,
): AsyncGenerator<RangeResponseInit, void, undefined> {
  checkRange(request);
  checkStreamed(request);
  const isOnePage = request.countOnly || request.rangeEnd.length === 0 || request.limit < 0;
  if (isOnePage) return yield await range(request);
  let pageKeys = FIRST_PAGE_KEYS;
  let remaining = request.limit > 0 ? request.limit : Number.POSITIVE_INFINITY;
  const first = await range({ ...request, limit: Math.min(pageKeys, remaining) });
  const { header } = first;
  const revision = request.revision > 0 ? request.revision : (header?.revision ?? 0);
  // The first page passed the read barrier; the other pages read at its revision.
  const { KEY: sortTarget } = RangeRequest_SortTarget;
  const rest = { ...request, sortTarget, revision, serializable: true };
  const isSorted = request.sortTarget !== sortTarget;
  // A sort target without an order sorts a single page, as in etcd. With several pages etcd sorts
  // each and resumes after its last element; here they stay in key order, so no key is lost.
  if (isSorted && (!first.more || first.kvs.length >= remaining)) {
    const count = first.more ? await countOf(rest, range) : first.kvs.length;
    return yield { ...first, count };
  }
  // Sorting may have dropped a key other than the last, so reread the first page in key order.
  let page = isSorted ? await range({ ...rest, limit: pageKeys }) : first;
  for (let sent = 0; ; ) {
    const { kvs, more } = page;
    sent += kvs.length;
    remaining -= kvs.length;
    const last = kvs.at(-1);
    if (last === undefined) return yield { header, kvs, more, count: sent };
    const key = concatBytes([last.key, keyEnd]);
    if (!more || remaining <= 0) {
      const count = sent + (more ? await countOf({ ...rest, key }, range) : 0);
      return yield { header, kvs, more, count };
    }
    yield { kvs };
    pageKeys = nextPageKeys(pageKeys, encodeRangeResponse({ kvs }).length, pageBytesTarget);
    page = await range({ ...rest, key, limit: Math.min(pageKeys, remaining) });
  }
}

async function countOf(request: RangeRequest, range: AskRange): Promise<number> {
  return (await range({ ...request, limit: 0, countOnly: true })).count;
}

function nextPageKeys(keys: number, bytes: number, bytesTarget: number): number {
  if (bytes < bytesTarget / 2) return keys * 2;
  if (bytes > bytesTarget * 2) return Math.max(1, Math.floor(keys / 2));
  return keys;
}

/** Rejects options that would require reading the whole range first. */
function checkStreamed(request: RangeRequest): void {
  const { sortOrder, sortTarget } = request;
  const isByKey = sortTarget === RangeRequest_SortTarget.KEY;
  const isSorted =
    sortOrder === RangeRequest_SortOrder.DESCEND ||
    (sortOrder === RangeRequest_SortOrder.ASCEND && !isByKey);
  if (isSorted) throw refused('custom sort orders');
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request;
  const bounds = [minModRevision, maxModRevision, minCreateRevision, maxCreateRevision];
  if (bounds.some((bound) => bound !== 0)) throw refused('revision filters');
}

function refused(what: string): StatusError {
  return new StatusError(Code.unimplemented, `RangeStream does not support ${what}`);
}
