import { afterKey, sizeOf } from '../../../base/bytes.ts';
import { Code, StatusError } from '../../../proto/errors.ts';
import {
  type RangeRequest,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
} from '../../../proto/generated/etcdserverpb.ts';
import { keyValuesIn, takeEntries } from '../../state/mvcc/entry-run.ts';
import { keyOf } from '../../state/mvcc/key-value.ts';
import { hasFilters } from '../../state/mvcc/list-order.ts';
import type { RangeQuery, RangeResult } from '../../state/mvcc/store.ts';
import { checkRange } from './txn-check.ts';

/** etcd's first page size. Later pages adapt to between half and twice the request size limit. */
const FIRST_PAGE_KEYS = 10;
/**
 * One read covers several pages, up to about this size. Such a read is long enough to prefetch in
 * large steps and to use a read thread. It is also the most that a client that stops reading leaves
 * in memory.
 */
const READ_BYTES = 8 * 1024 * 1024;

export type PageSource = {
  range(request: RangeRequest & RangeQuery): Promise<RangeResult>;
  /** Reports how many more reads etcd would make for `result`, so that the metrics match etcd's. */
  spared(result: RangeResult, reads: number): void;
};

/** The pages that one read has completed. */
export type Pages = {
  /** Each page is a list of chunks of encoded `kvs` fields. */
  readonly pages: readonly (readonly Uint8Array[])[];
  /** The stream's last page, which alone has the header, `count` and `more`. */
  readonly last?: RangeResult;
};

/**
 * Yields a Range response in etcd's pages, all at one revision. Merged as protobuf messages, they
 * equal the response of Range. Entries stay encoded: a page is cut out of the chunks of a read.
 */
export async function* rangeInPages(
  request: RangeRequest,
  source: PageSource,
  pageBytesTarget: number,
  readBytes = READ_BYTES,
): AsyncGenerator<Pages, void, undefined> {
  checkRange(request);
  checkStreamed(request);
  const isOnePage = request.countOnly || request.rangeEnd.length === 0 || request.limit < 0;
  if (isOnePage) return yield { pages: [], last: await source.range(request) };
  const { KEY } = RangeRequest_SortTarget;
  if (request.sortTarget !== KEY) {
    // A sort target without an order sorts a single page, as in etcd. With several pages etcd sorts
    // each and resumes after its last element; here they stay in key order, so no key is lost.
    const limit = Math.min(FIRST_PAGE_KEYS, request.limit || FIRST_PAGE_KEYS);
    const last = await source.range({ ...request, limit });
    if (!last.more || limit === request.limit) {
      source.spared(last, last.more ? 1 : 0);
      return yield { pages: [], last };
    }
  }
  yield* inKeyOrder({ ...request, sortTarget: KEY }, source, pageBytesTarget, readBytes);
}

async function* inKeyOrder(
  request: RangeRequest,
  source: PageSource,
  pageBytesTarget: number,
  readBytes: number,
): AsyncGenerator<Pages, void, undefined> {
  /** The key-values that have been read and are not yet part of a page. */
  let chunks: Uint8Array[] = [];
  let length = 0;
  let pageKeys = FIRST_PAGE_KEYS;
  let headerRevision: number | undefined;
  for (let [rest, readKeys] = [request, 0]; ; ) {
    // A page is sent only once a key after it has been read, because the last page must not be
    // empty.
    const enough = { entries: pageKeys - length + 1, bytes: readBytes };
    const read = await source.range({ ...rest, enough });
    headerRevision ??= read.revision;
    chunks = chunks.concat(read.chunks);
    length += read.length;
    const pages: Uint8Array[][] = [];
    while (length > pageKeys) {
      const page = takeEntries(chunks, pageKeys);
      pages.push(page);
      length -= pageKeys;
      pageKeys = nextPageKeys(pageKeys, sizeOf(page), pageBytesTarget);
    }
    const { more } = read;
    if (!more || read.length === rest.limit) {
      source.spared(read, pages.length + (more ? 1 : 0));
      const count = readKeys + read.count;
      return yield { pages, last: { chunks, length, count, more, revision: headerRevision } };
    }
    source.spared(read, pages.length - 1);
    readKeys += read.length;
    // The first read passed the read barrier; the others read at its revision.
    rest = {
      ...request,
      key: afterKey(keyOf(keyValuesIn(chunks.slice(-1)).at(-1) as Uint8Array)),
      limit: request.limit === 0 ? 0 : request.limit - readKeys,
      revision: request.revision > 0 ? request.revision : headerRevision,
      serializable: true,
    };
    yield { pages };
  }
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
  if (hasFilters(request)) throw refused('revision filters');
}

function refused(what: string): StatusError {
  return new StatusError(Code.unimplemented, `RangeStream does not support ${what}`);
}
