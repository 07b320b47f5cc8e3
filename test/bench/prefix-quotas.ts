/**
 * Measures prefix quotas: `node test/bench/prefix-quotas.ts [rate] [overshoot] [neighbor]`, by
 * default all three. It exits with 1 if a figure misses its bound.
 */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { utf8Bytes } from '../../src/base/bytes.ts';
import { Code } from '../../src/proto/errors.ts';
import { methods } from '../../src/proto/generated/descriptors.ts';
import type { EtcdClient } from '../support/etcd-client.ts';
import { ProcessCluster } from '../support/processes/process-cluster.ts';
import { countedQuotas, QuotaFile } from '../support/processes/quota-file.ts';
import { Latencies } from './load/latencies.ts';
import { crowd, runUnaryLoad } from './load/unary-load.ts';

const { KV } = methods;
const mib = 2 ** 20;

async function start(size: number, quotas?: readonly object[], ...flags: string[]) {
  const file = new QuotaFile(JSON.stringify({ quotas }));
  const cluster = await ProcessCluster.start({
    size,
    flags: quotas ? [file.flag, ...flags] : flags,
  });
  const clients = cluster.members.map((member) => cluster.client(member));
  for (const client of clients) await countedQuotas(client);
  return {
    cluster,
    clientAt: (i: number) => clients[i % size] as EtcdClient,
    [Symbol.asyncDispose]: () => cluster.close().finally(() => file[Symbol.dispose]()),
  };
}

function report(line: string, isMet: boolean): void {
  console.log(isMet ? line : `${line}: MISSED`);
  if (!isMet) process.exitCode = 1;
}

/** Two members take turns, so that both meet the same machine. Every key has a quota. */
async function rate(): Promise<void> {
  const prefixAt = (i: number): string => `/tenants/${i % 1_000}/`;
  const quotas = Array.from({ length: 1_000 }, (_, i) => ({ prefix: prefixAt(i), size: '1Gi' }));
  const [value, count] = [new Uint8Array(256), 20_000];
  for (const [title, keys] of [
    ['new keys', Number.POSITIVE_INFINITY],
    ['updates of 100,000 keys', 100_000],
    ['updates of 300,000 keys', 300_000],
  ] as const) {
    await using plain = await start(1);
    await using limited = await start(1, quotas);
    const measure = async ({ cluster }: typeof plain, round: number) => {
      const { endpoint, pid } = cluster.member(0);
      const busy = () => Number.parseInt(readFileSync(`/proc/${pid}/schedstat`, 'utf8'), 10);
      let sent = round * count;
      const next = (): Uint8Array => {
        const i = (sent++ * 7_919) % keys;
        return KV.Put.encodeRequest({ key: utf8Bytes(`${prefixAt(i)}pods/${i}`), value });
      };
      const before = busy();
      const { seconds } = await runUnaryLoad([endpoint], KV.Put.path, crowd, count, { next });
      return { seconds, busy: busy() - before };
    };
    const [ratios, busyRatios, rates] = [new Latencies(), new Latencies(), new Latencies()];
    for (let round = 0; round < 45; round++) {
      const early = round % 2 === 0 ? await measure(limited, round) : undefined;
      const none = await measure(plain, round);
      const some = early ?? (await measure(limited, round));
      if (round < 15) continue;
      ratios.add(none.seconds / some.seconds);
      busyRatios.add(none.busy / some.busy);
      rates.add(count / none.seconds);
    }
    const quartiles = (of: Latencies) =>
      [0.25, 0.5, 0.75].map((at) => of.percentile(at).toFixed(2));
    report(
      `${title}, 1,000 quotas against none (${Math.round(rates.percentile(0.5))} puts/s), quartiles ` +
        `of 30 pairs: rate ${quartiles(ratios).join(' ')}, ` +
        `puts per processor second ${quartiles(busyRatios).join(' ')}`,
      ratios.percentile(0.5) >= 0.9,
    );
  }
}

/** Resolves with false if a quota has refused the put. */
function tryPut(client: EtcdClient, key: string, value: string): Promise<boolean> {
  return client.put(key, value).then(
    () => true,
    (error: { code?: number }) => error.code !== Code.resourceExhausted && Promise.reject(error),
  );
}

/** 32 writers on three members each add keys until they are refused. */
async function fill({ clientAt }: Awaited<ReturnType<typeof start>>, value: string): Promise<void> {
  const write = async (writer: number): Promise<void> => {
    for (let i = 0; await tryPut(clientAt(writer), `/a/${writer}/${i}`, value); ) i += 1;
  };
  await Promise.all(Array.from({ length: 32 }, (_, writer) => write(writer)));
}

async function overshoot(): Promise<void> {
  for (const valueBytes of [10_000, 100_000, 1_500_000]) {
    await using started = await start(3, [{ prefix: '/a/', size: '200Mi' }]);
    await fill(started, 'v'.repeat(valueBytes));
    await started.clientAt(0).get('a barrier');
    const [quota] = await countedQuotas(started.clientAt(0));
    const share = (quota?.usedBytes ?? 0) / (200 * mib) - 1;
    const line = `values of ${valueBytes} bytes overshoot 200 MiB by ${(100 * share).toFixed(2)} %`;
    report(line, share >= 0 && share <= 0.25);
  }
}

/** One tenant fills its prefix and then rewrites it, across two compactions. */
async function neighbor(): Promise<void> {
  const quotas = ['/a/', '/b/'].map((prefix) => ({ prefix, size: '100Mi' }));
  await using started = await start(3, quotas, `--quota-backend-bytes=${512 * mib}`);
  const { clientAt, cluster } = started;
  const value = 'v'.repeat(900_000);
  const [latencies, isOver] = [new Latencies(), new AbortController()];
  let [failed, refused] = [0, 0];
  const callOn = async (): Promise<void> => {
    for (let i = 0; !isOver.signal.aborted; i++) {
      const [client, key, startMs] = [clientAt(i), `/b/${i % 100}`, performance.now()];
      await (i % 2 === 0 ? client.put(key, 'v'.repeat(2_000)) : client.get(key)).catch(
        () => failed++,
      );
      latencies.add(performance.now() - startMs);
      await sleep(5);
    }
  };
  const calling = Promise.all([callOn(), callOn()]);
  const churn = async (writer: number): Promise<void> => {
    for (let left = 20; left > 0; ) {
      if (await tryPut(clientAt(writer), '/a/hot', value)) continue;
      left -= 1;
      refused += 1;
    }
  };
  try {
    await clientAt(0).put('/a/hot', value);
    await fill(started, value);
    for (let round = 0; round < 3; round++) {
      const { header } = await clientAt(0).put('/b/revision', '');
      if (round > 0) await cluster.ctl('compaction', `${header?.revision}`);
      await countedQuotas(clientAt(0), ([quota]) => quota?.isHistoryLimited === false);
      await Promise.all(Array.from({ length: 32 }, (_, writer) => churn(writer)));
    }
  } finally {
    isOver.abort();
    await calling;
  }
  const [median, slow] = [0.5, 0.99].map((at) => Math.round(latencies.percentile(at)));
  report(
    `beside ${refused} refused rewrites, ${failed} of a neighbor's ${latencies.count} calls ` +
      `failed (median ${median} ms, p99 ${slow} ms)`,
    failed === 0,
  );
}

const parts = new Map(Object.entries({ rate, overshoot, neighbor }));
for (const name of process.argv.length > 2 ? process.argv.slice(2) : parts.keys()) {
  const part = parts.get(name);
  if (part === undefined) throw new Error(`${name} is none of ${[...parts.keys()].join(', ')}`);
  await part();
}
