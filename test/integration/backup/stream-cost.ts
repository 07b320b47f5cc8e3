/**
 * Measures what a stream and a snapshot cost the leader's writes, and the stream's lag:
 *
 *     node test/integration/backup/stream-cost.ts [rounds]
 *
 * Fifty clients write to the leader of three members. The cases alternate, so that a change in the
 * machine's speed affects them equally. Prints the medians.
 */
import { execFile } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { EtcdClient } from '../../support/etcd-client.ts';
import { percentile } from '../../support/percentile.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import { ProcessCluster } from '../../support/processes/process-cluster.ts';
import { startStream, writtenRevision } from './streamed-writes.ts';

const turns = Number(process.argv[2] ?? 7);
const turnMs = 4_000;
const clients = 50;
const value = 'x'.repeat(1_000);

const folder = mkdtempSync(join(tmpdir(), 'stream-cost-'));
const cluster = await ProcessCluster.start({ size: 3 });
const leader = new EtcdClient((await cluster.leader()).endpoint);

/** Writes per second, and the last revision. */
async function write(
  until: Promise<unknown> = sleep(turnMs),
): Promise<{ rate: number; revision: number }> {
  const startMs = performance.now();
  const over = new AbortController();
  const ended = until.finally(() => over.abort());
  let [count, revision] = [0, 0];
  const one = async (client: number): Promise<void> => {
    while (!over.signal.aborted) {
      const { header } = await leader.put(`${client}/${count % 1_000}`, value);
      revision = Math.max(revision, header?.revision ?? 0);
      count += 1;
    }
  };
  await Promise.all([ended, ...Array.from({ length: clients }, (_, client) => one(client))]);
  return { rate: (count * 1_000) / (performance.now() - startMs), revision };
}

const median = (values: readonly number[]): number => percentile(values, 0.5, 'upper');

const without: number[] = [];
const withStream: number[] = [];
const withSave: number[] = [];
const lags: number[] = [];
try {
  await write(); // Warm-up.
  for (let turn = 0; turn < turns; turn += 1) {
    without.push((await write()).rate);
    const save = ['backup', 'save', `--endpoints=${cluster.endpoints}`, join(folder, 'saved')];
    withSave.push((await write(promisify(execFile)(etcdTs, save))).rate);
    const place = join(folder, String(turn));
    const stream = startStream(cluster.endpoints, place, '--max-lag=10s');
    const hasSnapshot = (): boolean =>
      existsSync(place) && readdirSync(place).some((name) => name.endsWith('.json'));
    while (!hasSnapshot()) await sleep(50);
    const { rate, revision } = await write();
    const writtenMs = performance.now();
    withStream.push(rate);
    while (writtenRevision(place) < revision) await sleep(10);
    lags.push(performance.now() - writtenMs);
    await stream.stop();
    await stream[Symbol.asyncDispose]();
  }
} finally {
  leader.close();
  await cluster.close();
  rmSync(folder, { recursive: true, force: true });
}
const [before, after] = [median(without), median(withStream)];
const change = (((after - before) / before) * 100).toFixed(1);
const lag = (median(lags) / 1_000).toFixed(1);
const worst = (Math.max(...lags) / 1_000).toFixed(1);
process.stdout.write(
  `writes per second: ${before.toFixed(0)} without a stream, ${after.toFixed(0)} with one ` +
    `(${change}%), ${median(withSave).toFixed(0)} during a save; ` +
    `the last change was stored after ${lag} s, at worst ${worst} s\n`,
);
