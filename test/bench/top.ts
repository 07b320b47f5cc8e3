/**
 * The figures of docs/guides/top.md: `node test/bench/top.ts requests`, or `scan`. It reports the
 * processor time of the member's event loop, which other work on the machine changes least.
 */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { emptyBytes, utf8Bytes } from '../../src/base/bytes.ts';
import { methods } from '../../src/proto/generated/descriptors.ts';
import { ProcessCluster } from '../support/processes/process-cluster.ts';
import { Latencies } from './load/latencies.ts';
import { alone, crowd, runUnaryLoad } from './load/unary-load.ts';

const { KV, Top } = methods;
const value = new Uint8Array(100);
const keyAt = (i: number): Uint8Array => utf8Bytes(`/registry/kind${i % 10}/ns${i % 50}/${i}`);

async function start(...flags: string[]) {
  const cluster = await ProcessCluster.start({ size: 1, flags: ['--unsafe-no-fsync', ...flags] });
  const member = cluster.member(0);
  return {
    endpoints: [member.endpoint],
    micros: () =>
      Number.parseInt(readFileSync(`/proc/${member.pid}/schedstat`, 'utf8'), 10) / 1_000,
    ask: <T>(method: { path: string; decodeResponse: (bytes: Uint8Array) => T }) =>
      cluster.client(member).call(method.path, emptyBytes, method.decodeResponse),
    [Symbol.asyncDispose]: () => cluster.close(),
  };
}

/** The members take turns, so that all meet the same machine. */
async function measureRequests(): Promise<void> {
  await using plain = await start();
  await using watched = await start();
  await using audited = await start('--audit-log-path=/dev/null');
  const count = 4_000;
  for (const { name, path, encodeRequest } of [KV.Put, KV.Range]) {
    const messages = Array.from({ length: 10_000 }, (_, i) =>
      encodeRequest({ key: keyAt(i), value } as never),
    );
    let sent = 0;
    const next = (): Uint8Array => messages[sent++ % messages.length] as Uint8Array;
    const runs = Object.entries({ plain, watched, audited }).map(([kind, member]) => ({
      kind,
      member,
      costs: new Latencies(),
    }));
    for (let round = 0; round < 30; round++) {
      await watched.ask(Top.Traffic);
      for (const { member, costs } of runs) {
        const before = member.micros();
        await runUnaryLoad(member.endpoints, path, crowd, count, { next });
        if (round >= 10) costs.add((member.micros() - before) / count);
      }
    }
    for (const { kind, costs } of runs)
      console.log(name, kind, shown(costs, 0.25, 0.5, 0.75), 'µs');
  }
}

async function measureScan(): Promise<void> {
  await using member = await start();
  let keys = 0;
  const hundred = () =>
    Array.from({ length: 100 }, () => ({ requestPut: { key: keyAt(keys++), value } }));
  await runUnaryLoad(member.endpoints, KV.Txn.path, { connections: 1, streams: 8 }, 10_000, {
    next: () => KV.Txn.encodeRequest({ success: hundred() }),
  });
  const write = async (title: string, meanwhile: () => Promise<void>): Promise<void> => {
    let isOver = false;
    const next = (): Uint8Array => KV.Put.encodeRequest({ key: keyAt(keys++ % 1_000), value });
    const load = runUnaryLoad(member.endpoints, KV.Put.path, alone, 1e9, {
      next,
      isOver: () => isOver,
    });
    await meanwhile();
    isOver = true;
    const { seconds, latencies } = await load;
    const rate = Math.round(latencies.count / seconds);
    console.log(
      `${title}: ${seconds.toFixed(1)} s, ${rate} puts/s,`,
      shown(latencies, 0.5, 0.99, 1),
      'ms',
    );
  };
  await write('before', () => sleep(5_000));
  await write('beside the scan', async () => {
    while ((await member.ask(Top.Space)).isScanning) await sleep(250);
  });
  console.log((await member.ask(Top.Space)).report?.total);
  await write('after', () => sleep(5_000));
}

function shown(values: Latencies, ...shares: number[]): string {
  return shares.map((share) => `p${100 * share} ${values.percentile(share).toFixed(2)}`).join(', ');
}

await (process.argv[2] === 'scan' ? measureScan() : measureRequests());
