import assert from 'node:assert/strict';
import { createInterface } from 'node:readline';
import { json } from 'node:stream/consumers';
import { afterKey, utf8Bytes } from '../../../src/base/bytes.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import { password, times } from './loads.ts';
import { askHttp, type Dialing, PlainConnection } from './plain-connection.ts';
import { watchRanges } from './watch-ranges.ts';

const { Auth, KV, Lease, Lock } = methods;
/** More keys than a member handles in one slice. */
const manyKeys = 1_500;

export function prefixed(prefix: string): { key: Uint8Array; rangeEnd: Uint8Array } {
  const key = utf8Bytes(prefix);
  return { key, rangeEnd: key.with(-1, (key.at(-1) as number) + 1) };
}

const folder = (name: string) => prefixed(`bystander/${name}/`);
const keyIn = (name: string, index: number) => utf8Bytes(`bystander/${name}/${index}/key`);
const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64');

/** What a well-behaved application does. A chore rejects on an error or a wrong result. */
export class Application {
  readonly chores: Readonly<Record<string, () => Promise<unknown>>> = {
    'a list in pages': () => this.#listPages(),
    'a whole list': () => this.#listWhole(),
    '300 watchers': () => this.#connected((connection) => this.#watchMany(connection)),
    'a burst of calls': () => this.#burst(),
    'a watched deletion': () => this.#connected((connection) => this.#cleanUp(connection)),
    'a contended lock': () => Promise.all(times(2, () => this.#lock())),
    'a list of leases': () => this.#listLeases(),
    'a large value': () => this.#putLarge(),
    'a new connection': () => this.#connected((connection) => this.#logIn(connection)),
    JSON: () => this.#useJson(),
    probes: () => this.#probe(),
  };
  readonly #endpoint: string;
  readonly #dialing: Dialing;
  readonly #connection: PlainConnection;
  /** A list of leases takes the right to read all their keys. */
  readonly #root: PlainConnection;
  #lease = 0n;

  constructor(endpoint: string, dialing: Dialing, rootToken: string) {
    this.#endpoint = endpoint;
    this.#dialing = dialing;
    this.#connection = new PlainConnection(endpoint, dialing);
    this.#root = new PlainConnection(endpoint, { ...dialing, token: rootToken });
  }

  async prepare(): Promise<void> {
    this.#lease = (await this.#connection.ask(Lease.LeaseGrant, { TTL: 600 })).ID;
    await Promise.all([this.#fill('listed', manyKeys, this.#lease), this.#probe()]);
  }

  close(): void {
    this.#connection.close();
    this.#root.close();
  }

  async #connected(use: (connection: PlainConnection) => Promise<void>): Promise<void> {
    const connection = new PlainConnection(this.#endpoint, this.#dialing);
    await use(connection).finally(() => connection.close());
  }

  async #fill(name: string, keys: number, lease = 0n): Promise<void> {
    const value = new Uint8Array(50);
    const write = (batch: number): Promise<void> => {
      const put = (i: number) => ({ key: keyIn(name, 100 * batch + i), value, lease });
      return this.#connection.call(KV.Txn, {
        success: times(100, (i) => ({ requestPut: put(i) })),
      });
    };
    await Promise.all(times(keys / 100, write));
  }

  async #listPages(): Promise<void> {
    const request = { ...folder('listed'), limit: 150 };
    for (let left = manyKeys; left > 0; left -= request.limit) {
      const { kvs, count } = await this.#connection.ask(KV.Range, request);
      assert.deepEqual([kvs.length, count], [request.limit, left]);
      request.key = afterKey(kvs.at(-1)?.key as Uint8Array);
    }
  }

  async #listWhole(): Promise<void> {
    const requestRange = { ...folder('listed'), sortTarget: 3, sortOrder: 2 };
    assert.equal((await this.#connection.ask(KV.Range, requestRange)).kvs.length, manyKeys);
    const success = [{ requestPut: { key: keyIn('marks', 0) } }, { requestRange }];
    const { responses } = await this.#connection.ask(KV.Txn, { success });
    assert.equal(responses[1]?.responseRange?.kvs.length, manyKeys);
  }

  async #watchMany(connection: PlainConnection): Promise<void> {
    const names = times(300, (i) => `watched/${i}`);
    const next = await watchRanges(connection, names.map(folder));
    await this.#fill('watched', names.length);
    const told = new Set<bigint>();
    for (const _name of names) told.add((await next()).watchId);
    assert.equal(told.size, names.length);
  }

  async #burst(): Promise<void> {
    const call = (i: number): Promise<void> =>
      this.#connection.call(i % 2 === 0 ? KV.Put : KV.Range, { key: keyIn('burst', i >> 1) });
    await Promise.all(times(200, call));
  }

  async #cleanUp(connection: PlainConnection): Promise<void> {
    await this.#fill('old', manyKeys);
    const next = await watchRanges(connection, [folder('old')]);
    await connection.call(KV.DeleteRange, folder('old'));
    const { events } = await next();
    assert.equal(events.filter(({ prevKv }) => prevKv !== undefined).length, manyKeys);
    await connection.call(KV.Put, { key: keyIn('old', 0) });
    assert.equal((await next()).events.length, 1);
  }

  async #lock(): Promise<void> {
    const connection = this.#connection;
    const { ID } = await connection.ask(Lease.LeaseGrant, { TTL: 600 });
    const { key } = await connection.ask(Lock.Lock, { name: keyIn('locks', 0), lease: ID });
    await connection.call(Lock.Unlock, { key });
    await connection.call(Lease.LeaseRevoke, { ID });
  }

  async #listLeases(): Promise<void> {
    const { leases } = await this.#root.ask(Lease.LeaseLeases, {});
    assert.ok(leases.some(({ ID }) => ID === this.#lease));
    const request = { ID: this.#lease, keys: true };
    const { keys } = await this.#connection.ask(Lease.LeaseTimeToLive, request);
    assert.equal(keys.length, manyKeys);
  }

  async #putLarge(): Promise<void> {
    const [key, value] = [keyIn('large', 0), new Uint8Array(300_000)];
    await this.#connection.call(KV.Put, { key, value });
    const { kvs } = await this.#connection.ask(KV.Range, { key });
    assert.equal(kvs[0]?.value.length, value.length);
  }

  async #logIn(connection: PlainConnection): Promise<void> {
    if (this.#dialing.token) await connection.call(Auth.Authenticate, { name: 'app', password });
    await connection.call(KV.Range, { key: keyIn('listed', 0) });
  }

  async #useJson(): Promise<void> {
    const post = (path: string, body: object) =>
      askHttp(this.#endpoint, this.#dialing, `/v3/${path}`, JSON.stringify(body));
    const listed = folder('listed');
    const range = { key: base64(listed.key), range_end: base64(listed.rangeEnd) };
    const { kvs } = (await json(await post('kv/range', range))) as { kvs: unknown[] };
    assert.equal(kvs.length, manyKeys);
    const [key, value] = [base64(keyIn('json', 0)), base64(new Uint8Array(100_000))];
    const input = await post('watch', { create_request: { key } });
    const lines = createInterface({ input })
      .on('error', () => {})
      [Symbol.asyncIterator]();
    assert.doesNotMatch((await lines.next()).value as string, /canceled/);
    await json(await post('kv/put', { key, value }));
    assert.ok(String((await lines.next()).value).includes(value), 'the event is missing');
    input.destroy();
  }

  async #probe(): Promise<void> {
    for (const path of ['/health', '/livez', '/readyz', '/metrics'])
      await (await askHttp(this.#endpoint, this.#dialing, path)).toArray();
  }
}
