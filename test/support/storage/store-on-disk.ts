/** A member's state on a real disk, without a process, for tests that damage its file. */
import { hash } from 'node:crypto';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { utf8Bytes } from '../../../src/base/bytes.ts';
import { silentLog } from '../../../src/base/log.ts';
import { SimpleTokens } from '../../../src/etcd/state/auth/simple-token.ts';
import { LiveState } from '../../../src/etcd/state/live-state.ts';
import { systemMachine } from '../../../src/etcd/state/machine.ts';
import { tablesName } from '../../../src/etcd/storage/backend/lmdb/lmdb-page.ts';
import { dataName, pageBytes } from '../../../src/etcd/storage/backend/lmdb/prepare-file.ts';
import { DataDir } from '../../../src/etcd/storage/data-dir/data-dir.ts';
import { nodeDisk } from '../../../src/etcd/storage/file-system/node-disk.ts';
import { DamageError } from '../../../src/proto/errors.ts';
import {
  decodeRangeRequest,
  encodeRangeRequest,
  type InternalRaftRequestInit,
  type RangeRequestInit,
} from '../../../src/proto/generated/etcdserverpb.ts';
import { confChangeEntry, requestEntry } from '../member/state-machine.ts';
import { mapLmdb, type Span } from './store-map.ts';

/** These are views of the file's bytes, so a test damages them in place. */
export type StoredRecord = { readonly table: string; readonly key: Buffer; readonly value: Buffer };
export type StoredPage = { readonly table: string; readonly page: Buffer };
export type StoreMap = { readonly records: StoredRecord[]; readonly pages: StoredPage[] };

export const keyCount = 300;
export const keyOf = (number: number): Uint8Array => utf8Bytes(`key/${1_000 + 2 * number}`);
const longKey = utf8Bytes('long/'.padEnd(2_500, '-'));

export class StoreOnDisk {
  readonly root: string;

  constructor(root: string) {
    this.root = root;
  }

  /** With `walks` it starts as a member does. Without, only reads can find the damage. */
  async open({ walks }: { readonly walks: boolean }): Promise<LiveState> {
    const state = await LiveState.open({
      ...systemMachine,
      dir: new DataDir(this.root, ''),
      log: silentLog,
      leaseTtlSecondsMin: 1,
      quotaBytes: undefined,
      learnersMax: 1,
      tokens: new SimpleTokens({ ttlMs: 300_000, tokensMax: 100 }),
      ...(walks && { storeCheckMs: 86_400_000 }),
    });
    state.identify(7n);
    return state;
  }

  stateDir(): Promise<string> {
    return new DataDir(this.root, '').currentState(nodeDisk);
  }

  async file(): Promise<Buffer> {
    return readFileSync(join(await this.stateDir(), dataName));
  }

  async copyTo(root: string, damage?: (map: StoreMap) => void): Promise<StoreOnDisk> {
    cpSync(this.root, root, { recursive: true });
    const [copy, file] = [new StoreOnDisk(root), await this.file()];
    damage?.(mapOf(file));
    writeFileSync(join(await copy.stateDir(), dataName), file);
    return copy;
  }

  /** Writes to every table. Returns the file as it was before the keys' second versions. */
  async fill(): Promise<Buffer> {
    let state = await this.open({ walks: false });
    const context = utf8Bytes('{"id":7,"peerURLs":["http://a:2380"],"name":"a"}');
    const joins = confChangeEntry(1, { id: 1n, type: 0, nodeId: 7n, context });
    state.current.applier.applyBatch([joins], () => false, 0);
    const password = { password: '', options: { noPassword: true } };
    const requests: InternalRaftRequestInit[] = [
      { authRoleAdd: { name: 'root' } },
      { authUserAdd: { name: 'root', ...password } },
      { authUserGrantRole: { user: 'root', role: 'root' } },
      { leaseGrant: { ID: 1n, TTL: 600 } },
      { put: { key: longKey, value: utf8Bytes('under a long key') } },
    ];
    for (const request of requests) void apply(state, request);
    putAll(state, 'first');
    await state.close();
    const earlier = await this.file();
    state = await this.open({ walks: false });
    putAll(state, 'later');
    for (let i = 5; i < keyCount; i += 20) void apply(state, { deleteRange: { key: keyOf(i) } });
    await state.close();
    return earlier;
  }
}

export function putAll(state: LiveState, word: string): void {
  for (let i = 0; i < keyCount; i++) {
    const value = utf8Bytes(`${word} ${i};`.padEnd(i % 50 === 49 ? 6_000 : 40, '.'));
    void apply(state, { put: { key: keyOf(i), value, lease: i % 7 === 0 ? 1n : 0n } });
  }
}

/** Returns the end of the compaction that the request starts, if it starts one. */
export function apply(state: LiveState, request: InternalRaftRequestInit) {
  const { applier } = state.current;
  const index = applier.appliedIndex + 1;
  const [entry] = applier.applyBatch([requestEntry(index, BigInt(index), request)], () => false, 0);
  return entry?.compaction?.done;
}

export function range(state: LiveState, query: RangeRequestInit): string {
  const { count, chunks } = state.current.store.range(
    decodeRangeRequest(encodeRangeRequest(query)),
  );
  return `${count} ${Buffer.concat(chunks).toString('latin1')}`;
}

export async function snapshotOf(state: LiveState): Promise<string> {
  const database = await state.openDatabase();
  const chunks: Buffer[] = [];
  try {
    for await (const chunk of database.chunks) chunks.push(Buffer.from(chunk));
  } finally {
    database.close();
  }
  return hash('md5', Buffer.concat(chunks));
}

export const refused = 'refused';

/** Asks for all that a client can read. A question that ends with DamageError gets `refused`. */
export async function answersOf(state: LiveState): Promise<Map<string, string>> {
  const { store } = state.current;
  const answers = new Map<string, string>();
  const ask = async (question: string, read: () => unknown): Promise<void> => {
    try {
      answers.set(question, hash('md5', String(await read())));
    } catch (error) {
      if (!(error instanceof DamageError)) throw error;
      answers.set(question, refused);
    }
  };
  const all = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };
  const queries: Record<string, RangeRequestInit> = {
    list: all,
    count: { ...all, countOnly: true },
    'old list': { ...all, revision: keyCount },
    'long key': { key: longKey },
  };
  for (let i = 0; i < keyCount; i++) {
    queries[`get ${i}`] = { key: keyOf(i) };
    queries[`old get ${i}`] = { key: keyOf(i), revision: keyCount + 2 };
    queries[`miss ${i}`] = { key: keyOf(i + 0.5) };
    if (i % 10 !== 0) continue;
    queries[`page ${i}`] = { key: keyOf(i), rangeEnd: keyOf(i + 25), limit: 8 };
    queries[`count ${i}`] = { key: keyOf(i), rangeEnd: keyOf(i + 25), countOnly: true };
  }
  for (const [question, query] of Object.entries(queries)) {
    await ask(question, () => range(state, query));
  }
  for (let from = 2; from <= 2 * keyCount; from += 50) {
    await ask(`events ${from}`, () => {
      // A read may end before a damaged revision, and then the next one fails.
      const { changes, nextRevision } = store.changes(from, 50);
      const left = 50 - changes.length;
      const rest = left > 0 ? store.changes(nextRevision, left).changes : [];
      return Buffer.concat([...changes, ...rest].map((one) => one.keyValue)).toString('latin1');
    });
  }
  await ask('revision', () => store.currentRevision);
  await ask('hash', async () => (await state.hashKv(0, new AbortController().signal)).hash);
  await ask('snapshot', () => snapshotOf(state));
  return answers;
}

/** Finds the pages and the records of the newest commit. */
export function mapOf(file: Buffer): StoreMap {
  const view = ({ start, end }: Span): Buffer => file.subarray(start, end);
  const tables = mapLmdb(file).filter(({ name }) => name !== 'free list');
  return {
    records: tables
      .filter(({ name }) => name !== tablesName)
      .flatMap(({ name: table, records }) =>
        records.map(({ key, value }) => ({ table, key: view(key), value: view(value) })),
      ),
    pages: tables.flatMap(({ name: table, pages }) =>
      pages
        .filter(({ kind }) => kind !== 'overflow')
        .map(({ number }) => ({
          table,
          page: file.subarray(number * pageBytes, (number + 1) * pageBytes),
        })),
    ),
  };
}
