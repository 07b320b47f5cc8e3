/**
 * The load of a Kubernetes control plane. Leases here are Kubernetes' Lease objects: small keys
 * that each node rewrites by compare-and-put. Every tenth write updates an object of 2 kB instead.
 * Twenty watches with previous values divide the keys between them, as resource types do.
 */
import { setTimeout } from 'node:timers/promises';
import { afterKey } from '../../../src/base/bytes.ts';
import {
  decodeCompactionResponse,
  decodeTxnResponse,
  encodeCompactionRequest,
  encodeTxnRequest,
} from '../../../src/proto/generated/etcdserverpb.ts';
import { KeyWalk, keyAt, loadKeys, txnPath, valueAt } from '../keyspace.ts';
import { type Requests, runUnaryLoad, type Shape } from '../load/unary-load.ts';
import { type WatcherConfig, Watchers } from '../load/watchers.ts';
import { type Figures, fresh, isHuge, keysAt, type Scale, type Scenario } from '../scenario.ts';
import type { Target } from '../target.ts';

const shape: Shape = { connections: 10, streams: 20 };
const slots = shape.connections * shape.streams;
const objectBytes = 2_000;
const leaseBytes = 500;
const watchesPerResource = 10;
const listKeys = 5_000;
const pageKeys = 500;
const listEveryMs = 1_000;
/** The run lasts this many compaction intervals. */
const intervals = 3;

type Size = {
  readonly objects: number;
  readonly leases: number;
  /** How often each object is written before the run. */
  readonly versions: number;
  readonly compactionSeconds: number;
};

/** Consecutive keys of one size. Each slot owns its share of them, so every compare must hold. */
class Resource {
  updates = 0;
  readonly #first: number;
  readonly #versions: Uint32Array;
  readonly #value: Uint8Array;
  readonly #walks: readonly KeyWalk[];

  constructor(first: number, count: number, bytes: number, version: number) {
    this.#first = first;
    this.#versions = new Uint32Array(count).fill(version);
    this.#value = valueAt(first, bytes);
    this.#walks = Array.from({ length: slots }, () => new KeyWalk(Math.floor(count / slots)));
  }

  update(slot: number): Uint8Array {
    const share = Math.floor(this.#versions.length / slots);
    const index = slot * share + (this.#walks[slot] as KeyWalk).next();
    const version = this.#versions[index] as number;
    this.#versions[index] = version + 1;
    this.updates += 1;
    const key = keyAt(this.#first + index);
    return encodeTxnRequest({
      compare: [{ key, target: 0, result: 0, version }],
      success: [{ requestPut: { key, value: this.#value } }],
      failure: [{ requestRange: { key } }],
    });
  }

  /** One stream per watch. */
  watches(): WatcherConfig[][] {
    const border = (i: number): Uint8Array =>
      keyAt(this.#first + Math.floor((i * this.#versions.length) / watchesPerResource));
    return Array.from({ length: watchesPerResource }, (_, i) => [
      { key: border(i), rangeEnd: border(i + 1), prevKv: true },
    ]);
  }
}

async function run(target: Target, scale: Scale, size: Size): Promise<Figures> {
  const objectCount = keysAt(scale, size.objects);
  const leaseCount = keysAt(scale, size.leases);
  for (let version = 0; version < size.versions; version += 1) {
    await loadKeys(target, objectCount, { bytes: objectBytes });
  }
  await loadKeys(target, objectCount + leaseCount, { bytes: leaseBytes, from: objectCount });
  const objects = new Resource(0, objectCount, objectBytes, size.versions);
  const leases = new Resource(objectCount, leaseCount, leaseBytes, 1);
  const writes = (): number => objects.updates + leases.updates;
  const requests: Requests = {
    next: (slot) => (writes() % 10 === 9 ? objects : leases).update(slot),
    check: (_, bytes, from, to) => {
      const { succeeded } = decodeTxnResponse(bytes.subarray(from, to));
      if (!succeeded) throw new Error('a compare failed on a key with one writer');
    },
  };
  const watchers = new Watchers(target.endpoint, [objects.watches(), leases.watches()]);
  try {
    await watchers.created(2 * watchesPerResource);
    await runUnaryLoad([target.endpoint], txnPath, shape, keysAt(scale, 20_000), requests);
    const [warmUpdates, cpuBefore] = [leases.updates, target.cpuSeconds()];
    const intervalMs = 1000 * (scale.isQuick ? 1 : size.compactionSeconds);
    const startMs = performance.now();
    const isOver = (): boolean => performance.now() > startMs + intervals * intervalMs;
    const [{ latencies }] = await Promise.all([
      runUnaryLoad([target.endpoint], txnPath, shape, 2 ** 30, { ...requests, isOver }),
      listAndCompact(target, objectCount, intervalMs, isOver),
    ]);
    await watchers.delivered(writes());
    const updates = leases.updates - warmUpdates;
    return {
      perSecond: (1000 * updates) / (performance.now() - startMs),
      p50Ms: latencies.percentile(0.5),
      p99Ms: latencies.percentile(0.99),
      worstMs: latencies.percentile(1),
      cpuMicros: ((target.cpuSeconds() - cpuBefore) * 1e6) / updates,
      ...target.memory(),
    };
  } finally {
    watchers.close();
  }
}

/** Lists once a second, and compacts to the revision of one interval ago, as kube-apiserver does. */
async function listAndCompact(
  target: Target,
  objectCount: number,
  intervalMs: number,
  isOver: () => boolean,
): Promise<void> {
  const startMs = performance.now();
  let compactAtMs = startMs + intervalMs;
  let revision = await target.revision();
  for (let lists = 0; !isOver(); lists += 1) {
    if (performance.now() >= compactAtMs) {
      const request = encodeCompactionRequest({ revision });
      await target.client.call('/etcdserverpb.KV/Compact', request, decodeCompactionResponse);
      revision = await target.revision();
      compactAtMs += intervalMs;
    }
    await listInPages(target, (lists * listKeys) % objectCount);
    await setTimeout(Math.max(0, startMs + (lists + 1) * listEveryMs + 2 - performance.now()));
  }
}

/** Later pages are read at the first page's revision. */
async function listInPages({ client }: Target, first: number): Promise<void> {
  const rangeEnd = keyAt(first + listKeys);
  let key = keyAt(first);
  let revision = 0;
  for (let listed = 0; listed < listKeys; listed += pageKeys) {
    const { kvs, header } = await client.range({ key, rangeEnd, revision, limit: pageKeys });
    const last = kvs[pageKeys - 1];
    if (last === undefined) throw new Error(`a page has only ${kvs.length} keys`);
    revision ||= header?.revision ?? 0;
    key = afterKey(last.key);
  }
}

function controlPlane(name: string, title: string, size: Size): Scenario {
  return {
    name,
    title: `Control plane, ${title}: lease updates`,
    server: fresh,
    table: 'ceiling',
    isLong: true,
    goals: [
      { figure: 'perSecond', min: 13_000, isAbsolute: true },
      { figure: 'p99Ms', max: 50, isAbsolute: true },
      { figure: 'worstMs', max: 200, isAbsolute: true },
    ],
    run: (target, scale) => run(target, scale, size),
  };
}

const usual: Size = { objects: 250_000, leases: 32_000, versions: 1, compactionSeconds: 4 };
const huge: Size = { objects: 1_000_000, leases: 130_000, versions: 10, compactionSeconds: 180 };

export const controlPlaneScenarios: readonly Scenario[] = [
  controlPlane('control-plane-250k', '250,000 objects', usual),
  ...(isHuge
    ? [controlPlane('control-plane-1m', '1,000,000 objects, 20 GB of history', huge)]
    : []),
];
