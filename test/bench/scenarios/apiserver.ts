/**
 * A real kube-apiserver on three members, over mutual TLS: it starts on a full store, and then
 * updates objects at a fixed rate while clients watch them and the history is compacted.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { createInterface } from 'node:readline';
import { setTimeout } from 'node:timers/promises';
import { utf8Bytes } from '../../../src/base/bytes.ts';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import { bytesFieldSize, writeFieldHead } from '../../../src/proto/fields.ts';
import {
  decodeCompactionResponse,
  encodeCompactionRequest,
  encodeTxnRequest,
} from '../../../src/proto/generated/etcdserverpb.ts';
import { until } from '../../support/until.ts';
import { txnPath, valueAt } from '../keyspace.ts';
import { atRate } from '../load/at-rate.ts';
import { KubeApiserver } from '../load/kube-apiserver.ts';
import { Latencies } from '../load/latencies.ts';
import { runUnaryLoad } from '../load/unary-load.ts';
import { type Figures, keysAt, type Scale, type Scenario } from '../scenario.ts';
import type { Target } from '../target.ts';

const objectCount = 50_000;
/** Two cores are about half busy with this, so a latency is not the wait for kube-apiserver's. */
const updatesPerSecond = 100;
const watchCount = 4;
/** The updates last as long as this many loads of other rows. */
const loads = 15;
const compactions = 6;
/** Their transaction fits into a stream's window. */
const objectsPerTxn = 10;
const path = '/api/v1/namespaces/default/configmaps';

type List = { metadata: { resourceVersion: string; remainingItemCount?: number } };

const nameOf = (object: number): string =>
  `app-${(Math.imul(object, 0x85ebca6b) >>> 0).toString(16)}`;

function drawText(random: Random): string {
  return Buffer.from(valueAt(random.below(2 ** 30), 1_000 + random.below(3_001))).toString();
}

/** A protobuf message whose fields all have a length. */
function message(fields: Readonly<Record<number, string | Uint8Array>>): Uint8Array {
  const encoded = Object.entries(fields).map(([number, value]) => {
    const bytes = Buffer.from(value);
    const field = Buffer.alloc(bytesFieldSize(bytes.length));
    field.set(bytes, writeFieldHead(field, 0, 8 * Number(number) + 2, bytes.length));
    return field;
  });
  return Buffer.concat(encoded);
}

/** A ConfigMap as kube-apiserver stores it: a magic number, then a `runtime.Unknown`. */
function storedConfigMap(name: string, text: string): Uint8Array {
  const metadata = message({ 1: name, 3: 'default', 5: randomUUID() });
  const configMap = message({ 1: metadata, 2: message({ 1: 'text', 2: text }) });
  const unknown = message({ 1: message({ 1: 'v1', 2: 'ConfigMap' }), 2: configMap });
  return Buffer.concat([utf8Bytes('k8s\0'), unknown]);
}

function start(target: Target): Promise<KubeApiserver> {
  const { urls, ca, cert, key } = target.mutualTls;
  return KubeApiserver.start(target.folder, [
    `--etcd-servers=${urls.join(',')}`,
    `--etcd-cafile=${ca}`,
    `--etcd-certfile=${cert}`,
    `--etcd-keyfile=${key}`,
    '--etcd-compaction-interval=0',
  ]);
}

/** Writes the objects straight to etcd, because creating them would take minutes. */
async function fill(target: Target, scale: Scale): Promise<void> {
  {
    // The first start creates the cluster's own objects.
    await using server = await start(target);
    await server.answers('/readyz');
  }
  const random = seededRandom(scale.seed);
  const txns = keysAt(scale, objectCount) / objectsPerTxn;
  let object = 0;
  const put = () => {
    const name = nameOf(object++);
    const key = utf8Bytes(`/registry/configmaps/default/${name}`);
    return { requestPut: { key, value: storedConfigMap(name, drawText(random)) } };
  };
  await runUnaryLoad([await target.leader()], txnPath, { connections: 4, streams: 4 }, txns, {
    next: () => encodeTxnRequest({ success: Array.from({ length: objectsPerTxn }, put) }),
  });
}

/**
 * Returns a function that tells how many updates the watch has delivered. kube-apiserver ends a
 * watch that falls behind, so it resumes as an informer does.
 */
async function watch(server: KubeApiserver, first: string): Promise<() => number> {
  let [updates, version] = [0, first];
  const open = () => server.open('GET', `${path}?watch=1&resourceVersion=${version}`);
  const follow = async (opened: IncomingMessage): Promise<void> => {
    for (let response = opened; ; response = await open()) {
      for await (const line of createInterface(response)) {
        if (!line.startsWith('{"type":"MODIFIED"')) return console.error(`a watch got ${line}`);
        updates += 1;
        version = /"resourceVersion":"(\d+)"/.exec(line)?.[1] ?? '';
      }
    }
  };
  // The watch ends with the server. An earlier end shows in the count.
  follow(await open()).catch(() => {});
  return () => updates;
}

/** Open loop: a latency counts from the moment that its update was due. */
async function update(server: KubeApiserver, scale: Scale): Promise<Latencies> {
  const random = seededRandom(scale.seed + scale.pair + 1);
  const latencies = new Latencies();
  const send = async (dueMs: number): Promise<void> => {
    const name = nameOf(random.below(keysAt(scale, objectCount)));
    const body = { metadata: { name }, data: { text: drawText(random) } };
    const { code, text } = await server.send('PUT', `${path}/${name}`, body);
    if (code !== 200) throw new Error(`an update failed: ${text}`);
    latencies.add(performance.now() - dueMs);
  };
  const count = loads * scale.seconds * updatesPerSecond;
  await atRate(updatesPerSecond, (calls) => calls >= count, send);
  return latencies;
}

/**
 * Compacts as kube-apiserver does, to the revision of one interval ago. At such a short interval
 * its own compactions would make the lists of a slow start begin again and again.
 */
async function compact({ client }: Target, scale: Scale, first: number): Promise<void> {
  const intervalMs = (loads * scale.seconds * 1000) / compactions;
  const startMs = performance.now();
  for (let done = 0, revision = first; done < compactions; done += 1) {
    await setTimeout(Math.max(0, startMs + (done + 0.5) * intervalMs - performance.now()));
    const request = encodeCompactionRequest({ revision, physical: true });
    const mark = await client.put('compact_rev_key', String(revision));
    revision = mark.header?.revision ?? 0;
    await client.call('/etcdserverpb.KV/Compact', request, decodeCompactionResponse);
  }
}

async function run(target: Target, scale: Scale): Promise<Figures> {
  const cpuAtStart = target.cpuSeconds();
  await using server = await start(target);
  await server.answers('/readyz');
  // A list with a selector is refused until the watch cache has all objects.
  await server.answers(`${path}?resourceVersion=0&labelSelector=none`);
  const seconds = (performance.now() - server.startMs) / 1000;
  const cpuSeconds = target.cpuSeconds() - cpuAtStart;
  const { metadata } = JSON.parse((await server.send('GET', `${path}?limit=1`)).text) as List;
  const objects = 1 + (metadata.remainingItemCount ?? 0);
  if (objects !== keysAt(scale, objectCount)) throw new Error(`it lists ${objects} objects`);
  const watches = await Promise.all(
    Array.from({ length: watchCount }, () => watch(server, metadata.resourceVersion)),
  );
  const cpuAtUpdates = target.cpuSeconds();
  const [latencies] = await Promise.all([
    update(server, scale),
    compact(target, scale, Number(metadata.resourceVersion)),
  ]);
  const cpuMicros = ((target.cpuSeconds() - cpuAtUpdates) * 1e6) / latencies.count;
  const memory = target.memory();
  const hasAll = (): boolean => {
    for (const count of watches) assert.equal(count(), latencies.count);
    return true;
  };
  await until('each watch has every update', hasAll, { limitMs: 15_000 });
  const [p50Ms, p99Ms] = [latencies.percentile(0.5), latencies.percentile(0.99)];
  return { seconds, cpuSeconds, p50Ms, p99Ms, cpuMicros, ...memory };
}

export const apiserverScenario: Scenario = {
  name: 'apiserver',
  title: 'kube-apiserver starts on 50,000 objects, then updates',
  table: 'kubernetes',
  server: { members: 3, isMutual: true, fill },
  goals: [
    { figure: 'cpuSeconds', max: 0.5 },
    { figure: 'cpuMicros', max: 0.5 },
    { figure: 'p99Ms', max: 1 },
  ],
  run,
};
