/** The careless clients. They talk to the leader, from 127.0.0.1 unless they name a host. */

import type { IncomingMessage } from 'node:http';
import { setTimeout } from 'node:timers/promises';
import { utf8Bytes } from '../../../src/base/bytes.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import { keyAt, valueAt } from '../keyspace.ts';
import { brought, type Dialing, type PlainConnection } from './plain-connection.ts';
import { watchRanges } from './watch-ranges.ts';

export type Site = {
  /** Where there are users, these two are root unless `dialing` has another token. */
  connect(dialing?: Dialing): PlainConnection;
  http(path: string, body?: string | Buffer, dialing?: Dialing): Promise<IncomingMessage>;
  /** A count within a fifth of `usual`, drawn from the seed. */
  about(usual: number): number;
  /** Runs `count` loops of `work` for the length of a load, and counts their outcomes. */
  repeat(count: number, work: (loop: number) => Promise<unknown>): Promise<void>;
  /** Counts the outcomes of work that is done once. */
  once(work: readonly Promise<unknown>[]): Promise<void>;
};

export type Load = {
  readonly name: string;
  readonly title: string;
  readonly hasUsers?: true;
  /** Multiplies `about` in the tests, where a smaller load reaches the same limits. */
  readonly testScale?: number;
  /** Its calls must succeed too. */
  readonly isServed?: true;
  /** Prepares the cluster, and returns the part that is measured. What it leaves open stays. */
  prepare(site: Site): Promise<() => Promise<void>>;
};

const { KV, Watch, Lease, Auth } = methods;
const all = { key: keyAt(0), rangeEnd: utf8Bytes('key.') };
const newest = { ...all, sortTarget: 3, sortOrder: 2, limit: 1 };
const onePut = { requestPut: { key: utf8Bytes('other') } };
const narrow = { windowBytes: 65_535 };
export const password = 'secret';

export const times = <T>(count: number, make: (i: number) => T): T[] =>
  Array.from({ length: count }, (_, i) => make(i));

/** Returns a connection for the load. */
async function fill(site: Site, keys: number, bytes: number, lease = 0n): Promise<PlainConnection> {
  const connection = site.connect();
  if (lease !== 0n) await connection.call(Lease.LeaseGrant, { ID: lease, TTL: 600 });
  const write = async (writer: number): Promise<void> => {
    for (let from = 100 * writer; from < keys; from += 400) {
      const put = (i: number) => ({ key: keyAt(from + i), value: valueAt(from + i, bytes), lease });
      const success = times(Math.min(100, keys - from), (i) => ({ requestPut: put(i) }));
      await connection.call(KV.Txn, { success });
    }
  };
  await Promise.all(times(4, write));
  return connection;
}

/** Runs `each` loops on each of `count` connections. */
function crowd(
  site: Site,
  count: number,
  each: number,
  work: (connection: PlainConnection, loop: number) => Promise<unknown>,
  dialing?: Dialing,
) {
  const connections = times(site.about(count), () => site.connect(dialing));
  return () =>
    site.repeat(connections.length * each, (loop) =>
      work(connections[loop % connections.length] as PlainConnection, loop),
    );
}

export const loads: readonly Load[] = [
  {
    name: 'nothing',
    title: 'nothing',
    prepare: async (site) => () => site.repeat(1, () => setTimeout(100)),
  },
  {
    name: 'slow-txn',
    title: 'puts with 16 sorted reads of 50,000 keys',
    isServed: true,
    testScale: 0.1,
    prepare: async (site) => {
      const connection = await fill(site, site.about(50_000), 100);
      const success = [...times(16, () => ({ requestRange: newest })), onePut];
      return () => site.repeat(1, () => connection.call(KV.Txn, { success }));
    },
  },
  {
    name: 'compares',
    title: 'a put with 16 compares of 50,000 keys',
    isServed: true,
    testScale: 0.2,
    prepare: async (site) => {
      const connection = await fill(site, site.about(50_000), 100);
      const compare = times(16, () => ({ ...all, result: 1, version: 0 }));
      return () => site.once([connection.call(KV.Txn, { compare, success: [onePut] })]);
    },
  },
  {
    name: 'deletion',
    title: 'a deletion of 100,000 keys with `prev_kv`',
    isServed: true,
    testScale: 0.3,
    prepare: async (site) => {
      const connection = await fill(site, site.about(100_000), 100);
      return () => site.once([connection.call(KV.DeleteRange, { ...all, prevKv: true })]);
    },
  },
  {
    name: 'large-lease',
    title: "a user's puts on a lease of 5,000 keys",
    hasUsers: true,
    isServed: true,
    prepare: async (site) => {
      const root = await fill(site, site.about(5_000), 10, 7n);
      const { token } = await root.ask(Auth.Authenticate, { name: 'careless', password });
      const connection = site.connect({ token });
      const success = times(128, (i) => ({ requestPut: { key: keyAt(i), lease: 7n } }));
      return () => site.repeat(1, () => connection.call(KV.Txn, { success }));
    },
  },
  {
    name: 'json-watchers',
    title: '40 JSON watchers of a deletion of 12 MB',
    isServed: true,
    testScale: 0.5,
    prepare: async (site) => {
      const keys = site.about(5_000);
      const connection = await fill(site, keys, 2_500);
      const create = { key: btoa('key-'), range_end: btoa('key.'), prev_kv: true };
      const watch = () => site.http('/v3/watch', JSON.stringify({ create_request: create }));
      const responses = await Promise.all(times(site.about(40), watch));
      const events = responses.map((response) => brought(response, keys * 3_333));
      return () => site.once([connection.call(KV.DeleteRange, all), ...events]);
    },
  },
  {
    name: 'whole-lists',
    title: '8 lists of 80 MB at a time',
    prepare: async (site) => {
      await fill(site, site.about(10_000), 8_000);
      return crowd(site, 1, 8, (connection) => connection.call(KV.Range, all));
    },
  },
  {
    name: 'sorted-lists',
    title: '16 sorted lists of 100,000 keys at a time',
    isServed: true,
    testScale: 0.4,
    prepare: async (site) => {
      await fill(site, site.about(100_000), 100);
      const byValue = { ...all, sortTarget: 4, sortOrder: 1 };
      return crowd(site, 8, 2, (connection, loop) =>
        connection.call(KV.Range, loop % 4 === 0 ? byValue : newest),
      );
    },
  },
  {
    name: 'slow-readers',
    title: '500 slow readers of pages of 1.5 MB',
    isServed: true,
    testScale: 0.3,
    prepare: async (site) => {
      await fill(site, 10_000, 8_000);
      const page = (loop: number) => ({ ...all, key: keyAt((loop * 190) % 9_800), limit: 190 });
      return crowd(
        site,
        500,
        1,
        (connection, loop) => connection.call(KV.Range, page(loop), 30),
        narrow,
      );
    },
  },
  {
    name: 'old-watches',
    title: '20 watches of 50 MB of history',
    isServed: true,
    testScale: 0.4,
    prepare: async (site) => {
      const keys = site.about(50_000);
      await fill(site, keys, 1_000);
      return crowd(site, 20, 1, (connection, loop) => {
        const stream = connection.open(Watch.Watch, [
          { createRequest: { ...all, startRevision: 1 + loop } },
        ]);
        return brought(stream, keys * 900).finally(() => stream.destroy());
      });
    },
  },
  {
    name: 'leaked-watchers',
    title: '50,000 leaked watchers of a busy key',
    prepare: async (site) => {
      const [leaking, writer] = [site.connect(), site.connect()];
      const creates = times(site.about(1_000), () => ({ createRequest: { key: keyAt(0) } }));
      for (let i = 0; i < 50; i += 1)
        await brought(leaking.open(Watch.Watch, creates), 30 * creates.length);
      return () =>
        site.repeat(1, () => writer.call(KV.Put, { key: keyAt(0) }).then(() => setTimeout(100)));
    },
  },
  {
    name: 'large-puts',
    title: '200 puts of 1 MB at a time',
    prepare: async (site) => {
      const value = valueAt(0, site.about(1_000_000));
      return crowd(site, 20, 10, (connection, loop) =>
        connection.call(KV.Put, { key: keyAt(loop), value }),
      );
    },
  },
  {
    name: 'json-puts',
    title: '50 JSON puts of 1 MB at a time',
    prepare: async (site) => {
      const value = Buffer.from(valueAt(0, site.about(1_000_000))).toString('base64');
      const body = Buffer.from(JSON.stringify({ key: btoa('json'), value }));
      const put = async () => (await site.http('/v3/kv/put', body)).resume();
      return () => site.repeat(site.about(50), put);
    },
  },
  {
    name: 'logins',
    title: '100 logins at a time',
    hasUsers: true,
    testScale: 0.5,
    prepare: async (site) => {
      // Only a wrong password costs a bcrypt every time.
      return crowd(site, 10, 10, (connection) =>
        connection.call(Auth.Authenticate, { name: 'careless', password: 'outdated' }),
      );
    },
  },
  {
    name: 'mass-expiry',
    title: '3,000 leases of 10 keys that expire together',
    testScale: 0.2,
    prepare: async (site) => {
      const connection = site.connect();
      const each = site.about(60);
      const endMs = Date.now() + 200 * each;
      const grant = async (writer: number): Promise<void> => {
        for (let i = writer * each; i < (writer + 1) * each; i += 1) {
          const lease = BigInt(100 + i);
          await connection.call(Lease.LeaseGrant, {
            ID: lease,
            TTL: Math.max(1, Math.ceil((endMs - Date.now()) / 1_000)),
          });
          const success = times(10, (key) => ({ requestPut: { key: keyAt(10 * i + key), lease } }));
          await connection.call(KV.Txn, { success });
        }
      };
      await Promise.all(times(50, grant));
      await setTimeout(Math.max(0, endMs - Date.now() - 1_000));
      const expired = async (): Promise<void> => {
        while ((await connection.ask(KV.Range, { ...all, countOnly: true })).count > 0)
          await setTimeout(200);
      };
      return () => site.once([expired()]);
    },
  },
  {
    name: 'slow-lists',
    title: '40 hosts that read lists of 40 MB at 0.5 Mbit/s',
    prepare: async (site) => {
      await fill(site, site.about(5_000), 8_000);
      return async () => {
        for (let host = 2; host < 42; host += 1) {
          const connection = site.connect({ ...narrow, host: `127.0.0.${host}` });
          connection.call(KV.Range, all, 250).catch(() => {});
          await setTimeout(50);
        }
      };
    },
  },
  {
    name: 'leaked-ranges',
    title: '3 hosts that leak watchers of 100,000 ranges',
    prepare: async (site) => {
      const leak = async (host: string, streams: number): Promise<void> => {
        const connection = site.connect({ host });
        for (let from = 0; from < 500 * streams; from += 500) {
          const range = (i: number) => ({ key: keyAt(from + i), rangeEnd: keyAt(from + i + 1) });
          const creates = times(500, (i) => ({ createRequest: range(i) }));
          await brought(connection.open(Watch.Watch, creates), 30 * creates.length);
        }
      };
      return async () => {
        for (const [at, streams] of [120, 40, 40].entries())
          await site.once([leak(`127.0.0.${2 + at}`, site.about(streams))]);
      };
    },
  },
  {
    name: 'leaked-connections',
    title: 'a host that leaks 3,000 connections, and probes',
    isServed: true,
    prepare: async (site) => async () => {
      const dialing = { host: '127.0.0.2' };
      const leak = () => site.connect(dialing).call(KV.Range, { key: keyAt(0) });
      for (let batch = 0; batch < 60; batch += 1) {
        const outcomes = await Promise.allSettled(times(50, leak));
        if (outcomes.every(({ status }) => status === 'rejected')) break;
      }
      await site.once(['/health', '/readyz'].map((path) => site.http(path, undefined, dialing)));
    },
  },
  {
    name: 'unfinished-requests',
    title: '120 puts of 1 MB that stop before their end',
    prepare: async (site) => async () => {
      const value = valueAt(0, site.about(1_000_000));
      for (const connection of times(12, () => site.connect())) {
        const send = () =>
          new Promise((sent) => {
            connection
              .open(KV.Put, [{ key: keyAt(0), value }])
              .on('drain', sent)
              .on('close', sent);
          });
        await Promise.all(times(10, send));
      }
    },
  },
  {
    name: 'compactions',
    title: 'a watched deletion of 20,000 keys, then compactions',
    isServed: true,
    prepare: async (site) => {
      const connection = await fill(site, site.about(20_000), 10);
      const next = await watchRanges(site.connect(), [all]);
      return async () => {
        await site.once([connection.call(KV.DeleteRange, all)]);
        await site.repeat(1, async () => {
          for (let i = 0; i < 25; i += 1) {
            const { header } = await connection.ask(KV.Put, onePut.requestPut);
            await connection.call(KV.Compact, { revision: header?.revision ?? 0 });
          }
        });
        await site.once([connection.call(KV.Put, { key: keyAt(0) }), next().then(next)]);
      };
    },
  },
];
