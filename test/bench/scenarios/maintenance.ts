import { setTimeout as pause } from 'node:timers/promises';
import {
  decodeCompactionResponse,
  decodeDefragmentResponse,
  encodeCompactionRequest,
  encodeRangeRequest,
} from '../../../src/proto/generated/etcdserverpb.ts';
import { keyAt, loadKeys, putRequests, rangePath } from '../keyspace.ts';
import { runGoClient } from '../load/go-client.ts';
import { GrpcConnection } from '../load/grpc-connection.ts';
import { runH2load } from '../load/h2load.ts';
import { PacedPuts } from '../load/paced-puts.ts';
import { alone } from '../load/unary-load.ts';
import type { Figures, Scale, Scenario } from '../scenario.ts';
import { atLeast, keysAt, million } from '../scenario.ts';
import type { Target } from '../target.ts';

const keyCount = 10_000;
/** Puts before and after the work, so that its beginning and end are seen as well. */
const marginMs = 100;
/** Both servers still write to disk in the second after a load: let that end first. */
const settleMs = 1_200;

/** Latencies of 500 puts a second while `work` goes on; throughput is what `work` says it did. */
async function whileWriting(
  target: Target,
  scale: Scale,
  work: () => Promise<number>,
): Promise<Figures> {
  if (scale.pair === 0) await pause(settleMs);
  const cpuBefore = target.cpuSeconds();
  const before = await target.revision();
  const puts = await PacedPuts.start(target.endpoint, putRequests(keyCount));
  const margin = (): Promise<unknown> => Promise.race([puts.failed, pause(marginMs)]);
  let [done, perSecond] = [0, 0];
  try {
    await margin();
    const startMs = performance.now();
    done = await Promise.race([puts.failed, work()]);
    perSecond = done / ((performance.now() - startMs) / 1000);
    await margin();
    await puts.stop();
  } finally {
    puts.close();
  }
  const advanced = (await target.revision()) - before;
  if (advanced !== puts.sent) throw new Error(`${puts.sent} puts made ${advanced} revisions`);
  return {
    perSecond,
    p50Ms: puts.latencies.percentile(0.5),
    p99Ms: puts.latencies.percentile(0.99),
    worstMs: puts.latencies.percentile(1),
    cpuMicros: ((target.cpuSeconds() - cpuBefore) * 1e6) / done,
    ...target.memory(),
  };
}

/** Ten versions of 10,000 keys, compacted to the newest; answered when all are gone. */
async function compaction(target: Target, scale: Scale): Promise<Figures> {
  const versions = scale.isQuick ? 2 : 10;
  for (let version = 0; version < versions; version += 1) await loadKeys(target, keyCount);
  if (scale.pair > 0) await pause(settleMs);
  const revision = await target.revision();
  return await whileWriting(target, scale, async () => {
    const request = encodeCompactionRequest({ revision, physical: true });
    await target.client.call('/etcdserverpb.KV/Compact', request, decodeCompactionResponse);
    return versions * keyCount;
  });
}

/** One Go client lists all keys, and another reads ranges of about 100 MB. */
async function largeLists(target: Target, scale: Scale): Promise<Figures> {
  return await whileWriting(target, scale, async () => {
    const { units } = await runGoClient({
      load: 'large-list',
      endpoint: target.endpoint,
      prefix: 'key-',
      workers: 2,
      seconds: scale.seconds,
      seed: scale.seed + scale.pair,
      objects: keysAt(scale, 1_000_000),
      batch: [keysAt(scale, 300_000), keysAt(scale, 400_000)],
    });
    return units;
  });
}

/** The same from two processes that decode nothing. */
async function largeReads(target: Target, scale: Scale): Promise<Figures> {
  return await whileWriting(target, scale, async () => {
    const endMs = performance.now() + 2_000 * scale.seconds;
    let keysRead = 0;
    const read = async (keys: number, keysOnly: boolean): Promise<void> => {
      const message = encodeRangeRequest({ key: keyAt(0), rangeEnd: keyAt(keys), keysOnly });
      const request = { path: rangePath, message, answerBytesMin: keys * (keysOnly ? 26 : 286) };
      do {
        await runH2load(target, target.endpoint, alone, 1, request);
        keysRead += keys;
      } while (performance.now() < endMs);
    };
    await Promise.all([read(keysAt(scale, 350_000), false), read(keysAt(scale, 1_000_000), true)]);
    return keysRead;
  });
}

async function defragment(target: Target, scale: Scale): Promise<Figures> {
  const mebibytes = (await target.client.status()).dbSize / 2 ** 20;
  return await whileWriting(target, scale, async () => {
    const path = '/etcdserverpb.Maintenance/Defragment';
    await target.client.call(path, new Uint8Array(0), decodeDefragmentResponse);
    return mebibytes;
  });
}

async function snapshot(target: Target, scale: Scale): Promise<Figures> {
  const wantedMib = (keysAt(scale, 1_000_000) * 256) / 2 ** 20;
  return await whileWriting(target, scale, async () => {
    const mebibytes = await receiveSnapshot(target.endpoint);
    if (mebibytes < wantedMib) throw new Error(`a snapshot of ${mebibytes} MiB`);
    return mebibytes;
  });
}

/** Streams a snapshot and returns its size in MiB. */
export async function receiveSnapshot(endpoint: string): Promise<number> {
  let bytes = 0;
  let finish: () => void = () => {};
  const finished = new Promise<void>((resolve) => (finish = resolve));
  const connection = new GrpcConnection(endpoint, '/etcdserverpb.Maintenance/Snapshot', {
    message: (_, __, from, to) => (bytes += to - from),
    done: () => finish(),
  });
  try {
    connection.call(new Uint8Array(0), true);
    await Promise.race([connection.failed, finished]);
    return bytes / 1024 / 1024;
  } finally {
    connection.close();
  }
}

const common = { table: 'writing', server: million } as const;
const listGoals = [atLeast(1), { figure: 'p50Ms', max: 1 }, { figure: 'p99Ms', max: 1 }] as const;

export const maintenanceScenarios: readonly Scenario[] = [
  {
    name: 'large-lists',
    title: 'List a million keys beside a writer: keys',
    ...common,
    goals: listGoals,
    run: largeLists,
  },
  {
    name: 'large-reads',
    title: 'The same with h2load',
    ...common,
    isLong: true,
    goals: listGoals,
    run: largeReads,
  },
  {
    name: 'snapshot',
    title: 'Snapshot of a million keys: MiB',
    ...common,
    goals: [atLeast(1)],
    run: snapshot,
  },
  {
    name: 'defragment',
    title: 'Defragment a million keys: MiB',
    ...common,
    isLong: true,
    run: defragment,
  },
  {
    name: 'compaction',
    title: 'Compact 100,000 versions',
    table: 'writing',
    server: { members: 1 },
    goals: [{ figure: 'worstMs', max: 0.5 }],
    run: compaction,
  },
];
