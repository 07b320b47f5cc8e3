/** The keys under a prefix at one revision, page by page, and the lines that an export has for them. */
import { afterKey, prefixEnd } from '../../base/bytes.ts';
import { CallError } from '../../client/call-error.ts';
import type { Connection } from '../../client/connection.ts';
import { Code } from '../../proto/errors.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import type { RangeResponse } from '../../proto/generated/etcdserverpb.ts';
import type { KeyValue } from '../../proto/generated/mvccpb.ts';
import { formatId } from '../../proto/ids.ts';
import { grantedTtls } from './key-leases.ts';
import { endLine, headerLine, type KeysHeader, recordLine } from './keys-file.ts';

/** A source of pages yields at least one, and all with the same header. */
export type KeyPage = {
  readonly header: KeysHeader;
  readonly kvs: readonly KeyValue[];
  /** In seconds, by lease. */
  readonly ttls: ReadonlyMap<bigint, number>;
};

const pageMs = 60_000;
export const pageBytes = 4 * 1024 * 1024;
const pageKeysFirst = 100;
const pageNamesMax = 10_000;
/** A Range has no limit in bytes, and the member holds a page whole, whatever its values' sizes. */
const pageValuesMax = 500;

/** Reads the keys at one revision (0: current) in pages of a few megabytes; yields at least one. */
export async function* pagesOf(
  connection: Pick<Connection, 'call' | 'receivedBytes'>,
  prefix: Uint8Array,
  wantedRevision: number,
  { keysOnly = false } = {},
): AsyncGenerator<RangeResponse> {
  const rangeEnd = prefixEnd(prefix);
  let key = prefix.length === 0 ? Buffer.of(0) : prefix;
  let [revision, limit] = [wantedRevision, pageKeysFirst];
  const pageKeysMax = keysOnly ? pageNamesMax : pageValuesMax;
  for (;;) {
    const request = { key, rangeEnd, revision, limit, keysOnly };
    const before = connection.receivedBytes;
    let page: RangeResponse;
    try {
      page = await connection.call(methods.KV.Range, request, Date.now() + pageMs);
    } catch (error) {
      if (limit === 1 || !isTooLarge(error, connection.receivedBytes - before)) throw error;
      limit = Math.ceil(limit / 8);
      continue;
    }
    yield page;
    revision ||= page.header?.revision ?? 0;
    const last = page.kvs.at(-1);
    if (!page.more || last === undefined) return;
    key = afterKey(last.key);
    const bytes = page.kvs.reduce((sum, kv) => sum + kv.key.length + kv.value.length, 1);
    const fitting = Math.floor((pageBytes * page.kvs.length) / bytes);
    limit = Math.min(pageKeysMax, 4 * limit, Math.max(1, fitting));
  }
}

/** Large values that follow small ones may exceed the member's memory, a message or the time. */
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

/** A whole export. `seen` gets each page before its lines, and may throw to end the export. */
export async function* exportLines(
  pages: AsyncIterable<KeyPage>,
  seen: (page: KeyPage) => void,
): AsyncGenerator<Uint8Array> {
  let keys = 0;
  for await (const page of pages) {
    seen(page);
    let text = keys === 0 ? headerLine(page.header) : '';
    for (const kv of page.kvs) {
      // A page of large values can exceed the longest string.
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
