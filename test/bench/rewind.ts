/**
 * Measures the time, processor time and peak memory of `etcd-ts backup rewind`, on one member:
 *
 *     node test/bench/rewind.ts [keys...]
 *
 * Every key has 2 kB and has changed, so all are read twice, saved and written. The time is the
 * whole command's, with its quiet period. SERVER=etcd takes Go etcd.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { txn } from '../integration/backup/streamed-writes.ts';
import { EtcdClient } from '../support/etcd-client.ts';
import { etcdTs } from '../support/processes/launcher.ts';
import { ProcessCluster } from '../support/processes/process-cluster.ts';
import { runProgram } from '../support/processes/run-program.ts';

const counts = process.argv.length > 2 ? process.argv.slice(2).map(Number) : [10_000, 100_000];
const [valueBytes, batchKeys] = [2_000, 100];
const usageReport = encodeURIComponent(
  "process.on('exit', () => console.log(JSON.stringify(process.resourceUsage())))",
);
const env = { ...process.env, NODE_OPTIONS: `--import="data:text/javascript,${usageReport}"` };

/** Returns the last revision. The values are not UTF-8, like those of Kubernetes. */
async function fill(client: EtcdClient, count: number): Promise<number> {
  let revision = 0;
  for (let at = 0; at < count; at += batchKeys) {
    const puts = Array.from({ length: Math.min(batchKeys, count - at) }, (_, i) => {
      const key = Buffer.from(`/tenant/configmaps/default/object-${at + i}`);
      return { requestPut: { key, value: randomBytes(valueBytes) } };
    });
    revision = await txn(client, puts);
  }
  return revision;
}

for (const count of counts) {
  const cluster = await ProcessCluster.start({ size: 1 });
  const client = new EtcdClient(cluster.endpoints);
  const folder = mkdtempSync(join(tmpdir(), 'rewind-'));
  try {
    const then = await fill(client, count);
    await fill(client, count);
    const line = [
      'backup',
      'rewind',
      `--endpoints=${cluster.endpoints}`,
      '--prefix=/tenant/',
      '--yes',
      `--to-revision=${then}`,
      `--undo-file=${folder}/undo`,
    ];
    const startMs = performance.now();
    const { stdout } = await runProgram(etcdTs, line, { env });
    const seconds = ((performance.now() - startMs) / 1_000).toFixed(1);
    assert.match(stdout, new RegExp(`rewound ${count} keys`));
    const usage = JSON.parse(stdout.slice(stdout.lastIndexOf('{'))) as NodeJS.ResourceUsage;
    const processor = ((usage.userCPUTime + usage.systemCPUTime) / 1e6).toFixed(1);
    const peakMiB = Math.round(usage.maxRSS / 1024);
    console.log(`${count} keys: ${seconds} s, ${processor} s of processor time, ${peakMiB} MiB`);
  } finally {
    client.close();
    await cluster.close();
    rmSync(folder, { recursive: true });
  }
}
