/** A member with long calls open, and what it holds for them. */
import assert from 'node:assert/strict';
import { connect, type Socket } from 'node:net';
import { duplexPair } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import { utf8Bytes } from '../../../src/base/bytes.ts';
import type { MethodDescriptor } from '../../../src/proto/descriptor.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import { EtcdClient } from '../../support/etcd-client.ts';
import { freePort } from '../../support/network/ports.ts';
import { ProcessCluster } from '../../support/processes/process-cluster.ts';
import { patienceMs, until } from '../../support/until.ts';
import { heldName, longCalls } from './calls.ts';
import { type Transport, transports } from './transports.ts';

export type Caller = { readonly socket: Socket; readonly cancel: () => void };
type Counts = Record<string, number>;

const gauges: Readonly<Record<string, string>> = {
  etcd_debugging_mvcc_watcher_total: 'watchers',
  etcd_debugging_mvcc_watch_stream_total: 'watch streams',
  etcd_mvcc_db_open_read_transactions: 'pins',
  etcd_server_proposals_pending: 'proposals',
  etcd_ts_client_memory_bytes: 'bytes',
};

export class Scene {
  readonly #cluster: ProcessCluster;
  readonly #client: EtcdClient;
  readonly #port: number;
  #base: Counts = {};

  static async start(): Promise<Scene> {
    const port = await freePort();
    const urls = `--listen-client-urls=http://127.0.0.1:${port},https://127.0.0.1:${port}`;
    const scene = new Scene(
      await ProcessCluster.start({ size: 1, flags: [urls, '--auto-tls'] }),
      port,
    );
    await scene.#fill();
    return scene;
  }

  private constructor(cluster: ProcessCluster, port: number) {
    this.#cluster = cluster;
    this.#client = new EtcdClient(`127.0.0.1:${port}`);
    this.#port = port;
  }

  /** Makes every long call on a connection of its own, and waits until the member is at work. */
  async open(transport: Transport, localAddress = '127.0.0.1'): Promise<readonly Caller[]> {
    const calls = longCalls(BigInt(2 + 2 * transports.indexOf(transport))).filter(
      ({ method }) => !transport.isJson || method.routes.length > 0,
    );
    const before = await this.#read();
    const callers = calls.map((call) => {
      const socket = connect({ host: '127.0.0.1', port: this.#port, localAddress });
      // TLS and HTTP/2 would take the socket over, and it could no longer be reset.
      const [inner, outer] = duplexPair();
      socket
        .on('error', () => {})
        .pipe(inner)
        .pipe(socket);
      const tls = { socket: outer, ALPNProtocols: [transport.protocol], rejectUnauthorized: false };
      const connection = (transport.isSecured ? connectTls(tls) : outer).on('error', () => {});
      return { socket, cancel: transport.start(connection, call) };
    });
    await until(`the calls over ${transport.name} have begun`, async () => {
      const { held, started } = await this.#read();
      const [begun, taken] = [growth(before.started, started), growth(before.held, held)];
      for (const { method } of calls) assert.ok(method.path in begun, method.path);
      for (const name of ['watchers', 'pins', 'bytes']) assert.ok(name in taken, name);
      return taken['lock waiters'] === 2;
    });
    return callers;
  }

  /** Waits until the member holds no more than before the calls, but for `connectionBytes`. */
  async backAtBase(connectionBytes = 0, limitMs = patienceMs): Promise<void> {
    const base = { ...this.#base, bytes: (this.#base['bytes'] ?? 0) + connectionBytes };
    const isBack = async (): Promise<boolean> => {
      assert.deepEqual(growth(base, (await this.#read()).held), {});
      return true;
    };
    await until('the member has let go', isBack, { limitMs, pauseMs: limitMs / 1_000 });
  }

  async close(): Promise<void> {
    this.#client.close();
    await this.#cluster.close();
  }

  async #fill(): Promise<void> {
    const call = ({ path, encodeRequest }: MethodDescriptor, request: object): Promise<void> =>
      this.#client.call(path, encodeRequest(request), () => {});
    for (let id = 1; id < 2 + 2 * transports.length; id += 1) {
      await call(methods.Lease.LeaseGrant, { ID: BigInt(id), TTL: 86_400 });
    }
    await call(methods.Lock.Lock, { name: heldName, lease: 1n });
    this.#base = (await this.#read()).held;
    for (const name of Object.values(gauges)) assert.ok(name in this.#base, name);
    for (let i = 0; i < 16; i += 1) await this.#client.put(`large/${i}`, 'x'.repeat(1_000_000));
  }

  /** `held` has the gauges and, by method, the calls that run or wait in a queue. */
  async #read(): Promise<{ readonly held: Counts; readonly started: Counts }> {
    const queue = { key: heldName, rangeEnd: utf8Bytes('held0'), countOnly: true };
    const held: Counts = { 'lock waiters': (await this.#client.range(queue)).count };
    const started: Counts = {};
    const text = await (await fetch(`http://127.0.0.1:${this.#port}/metrics`)).text();
    for (const [, name = '', labels = '', value] of text.matchAll(/^(\w+)(\S*) (\S+)$/gm)) {
      const label = (key: string) => new RegExp(`grpc_${key}="(.*?)"`).exec(labels)?.[1];
      const gauge = gauges[name];
      if (gauge !== undefined) held[gauge] = Number(value);
      if (value === '0' || !/^grpc_server_(started|handled)_total$/.test(name)) continue;
      const path = `/${label('service')}/${label('method')}`;
      const isStart = name.includes('started');
      if (isStart) started[path] = Number(value);
      held[path] = (held[path] ?? 0) + (isStart ? 1 : -1) * Number(value);
    }
    return { held, started };
  }
}

function growth(before: Counts, after: Counts): Counts {
  const changes = Object.entries(after).map(
    ([name, count]) => [name, count - (before[name] ?? 0)] as const,
  );
  return Object.fromEntries(changes.filter(([, added]) => added > 0));
}
