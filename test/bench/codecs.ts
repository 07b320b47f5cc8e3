/**
 * Compares the hand-written codecs of hot messages with the generated ones, in CPU time per call.
 * The generated codecs and the counters are compared with the packages that they stand in for.
 * Run it with `node test/bench/codecs.ts`. A hand-written codec that is not faster should go.
 */
import { Counter, Histogram } from 'prom-client';
import protobuf from 'protobufjs';
import { parseKeyValue, writeKeyValue } from '../../src/etcd/state/mvcc/key-value.ts';
import { exponentialBuckets, Instruments } from '../../src/etcd/telemetry/metrics/instruments.ts';
import { readEntryAt, writeEntryAt } from '../../src/proto/entry-bytes.ts';
import { decodeKeyValue, encodeKeyValue } from '../../src/proto/generated/mvccpb.ts';
import { decodeEntry, encodeEntry } from '../../src/proto/generated/raftpb.ts';

const calls = 300_000;
const out = Buffer.alloc(1_024);
const key = new Uint8Array(16);
const value = new Uint8Array(256);
const entry = { type: 0, term: 3, index: 1_000_000, data: value };
const kv = { key, value, createRevision: 1_000, modRevision: 1_000_000, version: 9 };
const frame = Buffer.alloc(1_024);
const entryEnd = writeEntryAt(frame, 0, entry);
const stored = Buffer.from(encodeKeyValue(kv));
/** Holds results, so that the compiler cannot drop the calls. */
const results: unknown[] = [];

function nanosecondsOf(call: () => unknown): number {
  let best = Number.POSITIVE_INFINITY;
  for (let round = 0; round < 4; round++) {
    const before = process.cpuUsage();
    for (let i = 0; i < calls; i++) results[0] = call();
    const { user, system } = process.cpuUsage(before);
    best = Math.min(best, user + system);
  }
  return Math.round((best * 1_000) / calls);
}

function compare(name: string, ours: () => unknown, other: () => unknown, by = 'generated'): void {
  process.stdout.write(`${name}: ${nanosecondsOf(ours)} ns, ${by} ${nanosecondsOf(other)} ns\n`);
}

compare(
  'write Entry',
  () => writeEntryAt(out, 0, entry),
  () => out.set(encodeEntry(entry)),
);
compare(
  'read Entry',
  () => readEntryAt(frame, 0, entryEnd),
  () => decodeEntry(frame.subarray(0, entryEnd)),
);
compare(
  'write KeyValue',
  () => writeKeyValue(out, 0, key, kv.createRevision, kv.modRevision, kv.version, value, 0n),
  () => out.set(encodeKeyValue(kv)),
);
compare(
  'read KeyValue',
  () => parseKeyValue(stored),
  () => decodeKeyValue(stored),
);

const KeyValue = protobuf
  .loadSync(`${import.meta.dirname}/../../proto/mvccpb/kv.proto`)
  .lookupType('KeyValue');
compare(
  'encode KeyValue',
  () => encodeKeyValue(kv),
  () => KeyValue.encode(kv).finish(),
  'protobufjs',
);
compare(
  'decode KeyValue',
  () => decodeKeyValue(stored),
  () => KeyValue.decode(stored),
  'protobufjs',
);

const labels = { grpc_service: 'etcdserverpb.KV', grpc_method: 'Put', grpc_type: 'unary' };
const labelNames = Object.keys(labels);
const buckets = [...exponentialBuckets(0.001, 14)];
const instruments = new Instruments();
const count = instruments.counter('calls', '', labelNames).by(() => labels);
const series = instruments.histogram('seconds', '', buckets, labelNames).series(labels);
const counter = new Counter({ name: 'calls', help: '-', labelNames }).labels(labels);
const histogram = new Histogram({ name: 'seconds', help: '-', labelNames, buckets }).labels(labels);
compare(
  'count a call',
  () => count('Put', 1),
  () => counter.inc(),
  'prom-client',
);
compare(
  'observe its duration',
  () => series.observe(0.003),
  () => histogram.observe(0.003),
  'prom-client',
);
