/**
 * Reads the keys under a prefix at one revision, page by page, and turns the pages into the lines
 * of an export.
 */
import { afterKey, prefixEnd } from '../../base/bytes.ts';
import { CallError, received } from '../../client/call-error.ts';
import type { Connection } from '../../client/connection.ts';
import { Code } from '../../proto/errors.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import type { RangeResponse } from '../../proto/generated/etcdserverpb.ts';
import type { KeyValue } from '../../proto/generated/mvccpb.ts';
import { formatId } from '../../proto/ids.ts';
import { grantedTtls } from './key-leases.ts';
import { endLine, headerLine, type KeysHeader, recordLine } from './keys-file.ts';

/** A source of pages yields at least one page, and all its pages have the same header. */
export type KeyPage = {
  readonly header: KeysHeader;
  readonly kvs: readonly KeyValue[];
  /** The TTL of each lease, in seconds. */
  readonly ttls: ReadonlyMap<bigint, number>;
};

const pageMs = 60_000;
export const pageBytes = 4 * 1024 * 1024;
const pageKeysFirst = 100;
const pageNamesMax = 10_000;
/**
 * The number of values is limited, because a Range has no limit in bytes, and the member holds the
 * whole page in memory.
 */
const pageValuesMax = 500;

type Reader = Pick<Connection, 'call' | 'serverStream' | 'receivedBytes'>;
type Rest = { key: Uint8Array; rangeEnd: Uint8Array; revision: number; keysOnly: boolean };

/**
 * Reads the keys at one revision (0: current) in pages of a few megabytes. It yields at least one
 * page, and only the first page is sure to have a header.
 */
export async function* pagesOf(
  connection: Reader,
  prefix: Uint8Array,
  revision: number,
  { keysOnly = false } = {},
): AsyncGenerator<RangeResponse> {
  const key = prefix.length === 0 ? Buffer.of(0) : prefix;
  const rest: Rest = { key, rangeEnd: prefixEnd(prefix), revision, keysOnly };
  const pageKeysMax = keysOnly ? pageNamesMax : pageValuesMax;
  for (let [limit, triesStream] = [pageKeysFirst, true]; ; ) {
    const before = connection.receivedBytes;
    let page: RangeResponse;
    try {
      page = await connection.call(methods.KV.Range, { ...rest, limit }, Date.now() + pageMs);
    } catch (error) {
      if (limit === 1 || !isTooLarge(error, connection.receivedBytes - before)) throw error;
      limit = Math.ceil(limit / 8);
      continue;
    }
    yield page;
    rest.revision ||= page.header?.revision ?? 0;
    const last = page.kvs.at(-1);
    if (!page.more || last === undefined) return;
    const from = (rest.key = afterKey(last.key));
    if (triesStream && (yield* streamed(connection, rest))) return;
    // Try the stream again only if it delivered keys. A server before etcd 3.7 has no RangeStream.
    triesStream = rest.key !== from;
    const bytes = page.kvs.reduce((sum, kv) => sum + kv.key.length + kv.value.length, 1);
    const fitting = Math.floor((pageBytes * page.kvs.length) / bytes);
    limit = Math.min(pageKeysMax, 4 * limit, Math.max(1, fitting));
  }
}

/**
 * Reads the remaining keys with RangeStream, which needs no round trip for each page, and advances
 * `rest.key`. Returns false if the stream fails or times out. The caller then sends a Range, which
 * the client retries, and which reports a lasting error.
 */
async function* streamed(connection: Reader, rest: Rest): AsyncGenerator<RangeResponse, boolean> {
  let stream: Awaited<ReturnType<typeof open>> | undefined;
  const open = () =>
    connection.serverStream(methods.KV.RangeStream, { ...rest }, Date.now() + pageMs);
  try {
    stream = await open();
    for await (const { rangeResponse: page } of received(stream)) {
      const last = page?.kvs.at(-1);
      if (page === undefined || last === undefined) continue;
      rest.key = afterKey(last.key);
      yield page;
    }
    return true;
  } catch (error) {
    if (!(error instanceof CallError)) throw error;
    return false;
  } finally {
    stream?.cancel();
  }
}

/**
 * Whether the page was too large. If large values follow small ones, a page may exceed the member's
 * memory, the message size or the deadline.
 */
function isTooLarge(error: unknown, receivedBytes: number): boolean {
  if (!(error instanceof CallError)) return false;
  const isLate = error.code === Code.deadlineExceeded && receivedBytes > pageBytes;
  return isLate || error.code === Code.resourceExhausted;
}

/** The keys of a running cluster, at one revision (0: current). */
export async function* livePages(
  connection: Connection,
  prefix: Uint8Array,
  revision: number,
): AsyncGenerator<KeyPage> {
  let header: KeysHeader | undefined;
  for await (const page of pagesOf(connection, prefix, revision)) {
    const clusterId = formatId(page.header?.clusterId ?? 0n);
    header ??= { clusterId, revision: revision || (page.header?.revision ?? 0), prefix };
    const leases = page.kvs.map(({ lease }) => lease).filter((lease) => lease !== 0n);
    yield { header, kvs: page.kvs, ttls: await grantedTtls(connection, leases) };
  }
}

/**
 * Yields a whole export. `seen` is called with each page before its lines are yielded, and may
 * throw to end the export.
 */
export async function* exportLines(
  pages: AsyncIterable<KeyPage>,
  seen: (page: KeyPage) => void,
): AsyncGenerator<Uint8Array> {
  let keys = 0;
  for await (const page of pages) {
    seen(page);
    let text = keys === 0 ? headerLine(page.header) : '';
    for (const kv of page.kvs) {
      // A page of large values can exceed JavaScript's maximum string length.
      if (text.length >= pageBytes) {
        yield Buffer.from(text);
        text = '';
      }
      text += recordLine(kv, page.ttls.get(kv.lease));
    }
    yield Buffer.from(text);
    keys += page.kvs.length;
  }
  yield Buffer.from(endLine(keys));
}
