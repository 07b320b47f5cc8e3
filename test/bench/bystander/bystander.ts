import { once } from 'node:events';
import { setTimeout } from 'node:timers/promises';
import { emptyBytes, utf8Bytes, utf8Text } from '../../../src/base/bytes.ts';
import { MessageReader } from '../../../src/etcd/transport/grpc/message-reader.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import { Latencies } from '../load/latencies.ts';
import { type Dialing, PlainConnection } from './plain-connection.ts';

const { KV, Lease, Watch } = methods;
const [key, heldKey] = [utf8Bytes('bystander'), utf8Bytes('bystander-held')];
const lease = 1n;
/** A call that fails, or an event that does not come, counts as this long. */
const failedMs = 10_000;

export type Patience = {
  /** After this long, a response or an event is missing. */
  readonly missingMs: number;
  readonly leaseSeconds: number;
  readonly apartMs: number;
};
export type Endured = {
  readonly p99Ms: number;
  readonly hasLease: boolean;
  readonly errors: readonly string[];
};

/** Resolves with what went wrong, or undefined. */
export function errorOf(work: Promise<unknown>, missingMs: number): Promise<string | undefined> {
  const missing = setTimeout(missingMs, 'nothing came', { ref: false });
  return Promise.race([work.then(() => undefined, String), missing]);
}

/**
 * A modest client during `load`. Every `apartMs` it gets or puts a key, whether or not earlier
 * calls were answered, and it times the event of each put. It renews a lease three times per TTL.
 */
export async function endure(
  endpoint: string,
  dialing: Dialing,
  { missingMs, leaseSeconds, apartMs }: Patience,
  load: () => Promise<void>,
): Promise<Endured> {
  const connection = new PlainConnection(endpoint, dialing);
  const latencies = new Latencies();
  const open: Promise<void>[] = [];
  const errors = new Set<string>();
  const time = (what: string, work: Promise<unknown>): void => {
    const startMs = performance.now();
    const note = (error: string | undefined): void => {
      if (error !== undefined) errors.add(`${what}: ${error}`);
      latencies.add(error === undefined ? performance.now() - startMs : failedMs);
    };
    open.push(errorOf(work, missingMs).then(note));
  };
  await connection.call(Lease.LeaseGrant, { ID: lease, TTL: leaseSeconds });
  await connection.call(KV.Put, { key: heldKey, lease });
  const awaited = await watchValues(connection);
  const renew = (): void => time('a renewal', connection.call(Lease.LeaseKeepAlive, { ID: lease }));
  let count = 0;
  const ask = (): void => {
    const value = String(count++);
    if (count % 2 === 0) return time('a get', connection.call(KV.Range, { key }));
    time('an event', new Promise<void>((resolve) => void awaited.set(value, resolve)));
    time('a put', connection.call(KV.Put, { key, value: utf8Bytes(value) }));
  };
  const renewing = setInterval(renew, (1_000 * leaseSeconds) / 3);
  const asking = setInterval(ask, apartMs);
  try {
    await load().finally(() => clearInterval(asking));
    await Promise.all(open);
    const lost = await errorOf(connection.call(KV.Put, { key: heldKey, lease }), missingMs);
    return { p99Ms: latencies.percentile(0.99), hasLease: lost === undefined, errors: [...errors] };
  } finally {
    clearInterval(renewing);
    connection.close();
  }
}

/** Returns a table of values, whose functions are called when their events come. */
async function watchValues(connection: PlainConnection): Promise<Map<string, () => void>> {
  const awaited = new Map<string, () => void>();
  const stream = connection.open(Watch.Watch, [{ createRequest: { key } }]);
  const reader = new MessageReader({ bytesMax: 2 ** 24, encoding: 'identity', retain: () => true });
  stream.on('data', (chunk: Buffer) =>
    reader.read(chunk, 0, chunk.length, (message) => {
      for (const { kv } of Watch.Watch.decodeResponse(message).events)
        awaited.get(utf8Text(kv?.value ?? emptyBytes))?.();
    }),
  );
  await once(stream, 'data');
  return awaited;
}
