/**
 * `make large-store`: takes three members through the life of a store that is larger than their
 * memory, beside a writer, and prints the cost of each step. It fails if a member ends, a write
 * fails or the leader changes. It needs root, and a temporary folder with room for seven copies of
 * the store.
 *
 *   OBJECTS=1750000 BYTES=2500   the keys and the size of their values; these make 7 GiB
 *   LIMIT_MIB=1024               the memory limit of each member, and of the backup's commands
 *   STEPS='list|backup'          only the steps with these words; the first member is always filled
 *   SERVER=etcd                  runs Go etcd instead
 */
import assert from 'node:assert/strict';
import { MemoryGroup } from '../../support/processes/memory-group.ts';
import { missingPeers, repositoryRoot } from '../../support/processes/peers.ts';
import { measuredBy } from '../../support/text/marked-section.ts';
import { install } from '../contender.ts';
import { type Order, runGoClient, stopGoClient } from '../load/go-client.ts';
import { formatTable } from '../report.ts';
import { LimitedCluster, stepMsMax } from './limited-cluster.ts';
import { prefix, Writer } from './writer.ts';

const { OBJECTS = '1750000', BYTES = '2500', LIMIT_MIB = '1024', STEPS = '' } = process.env;
const [objects, bytes, limitMib] = [Number(OBJECTS), Number(BYTES), Number(LIMIT_MIB)];
const lack =
  missingPeers('etcdctl', 'client-load') ||
  (!MemoryGroup.isPossible() && 'memory limits need root') ||
  (![objects, bytes, limitMib].every((value) => Number.isInteger(value) && value > 0) &&
    'OBJECTS, BYTES and LIMIT_MIB must be whole numbers above 0');
if (lack !== false) {
  console.error(`large-store: ${lack}`);
  process.exit(1);
}

const cluster = new LimitedCluster(install('etcd-ts', repositoryRoot).launcher as string, limitMib);
const rows: string[][] = [];
let writer: Writer | undefined;

/** `work` may return a remark for its row. */
async function step(name: string, work: () => Promise<string | undefined | void>): Promise<void> {
  if (rows.length > 0 && !new RegExp(STEPS).test(name)) return;
  const startMs = performance.now();
  const meter = cluster.meter();
  const remark = await work();
  const seconds = (performance.now() - startMs) / 1_000;
  const { readMib, anonMib } = meter.stop();
  const puts = await writer?.takeResults();
  const figures = [seconds, readMib, anonMib, puts?.worstMs].map(
    (figure) => figure?.toLocaleString('en', { maximumFractionDigits: 0 }) ?? '',
  );
  rows.push([remark ? `${name}: ${remark}` : name, ...figures]);
  console.error(rows.at(-1)?.join(' | '));
  assert.deepEqual([...new Set(puts?.failures)], [], `writes failed beside "${name}"`);
  await cluster.assertUnharmed();
}

async function load(order: Pick<Order, 'load' | 'workers' | 'seconds'> & Partial<Order>) {
  const { endpoint } = cluster.leader;
  const data = { prefix, objects, bytes: [bytes, bytes], seed: 1 } as const;
  const done = await runGoClient({ endpoint, limitSeconds: stepMsMax / 1_000, ...data, ...order });
  return `${Math.round(done.units / done.seconds).toLocaleString('en')} keys a second`;
}

async function liveThroughAll(): Promise<void> {
  await cluster.found();
  await step('fill one member', async () => {
    await load({ load: 'fill', workers: 8, batch: [100, 100], seconds: stepMsMax / 1_000 });
    return `${((await cluster.status()).dbSize / 2 ** 30).toFixed(1)} GiB`;
  });
  writer = new Writer(cluster.leader.endpoint, objects, bytes);
  await step('add a second member', () => cluster.addVoter());
  await step('add a third', () => cluster.addVoter());
  await step('32 clients update', () => load({ load: 'put', workers: 32, seconds: 15 }));
  await step('kill a follower, until it serves', () => cluster.killAndRestart());
  await step('32 clients get', () => load({ load: 'get', workers: 32, seconds: 10 }));
  await step('list all in pages of 10,000', () =>
    load({ load: 'list', workers: 1, batch: [10_000, 10_000], seconds: 0 }),
  );
  await step('list all in one RangeStream', () =>
    load({ load: 'stream', workers: 1, batch: [0, 0], seconds: 0 }),
  );
  await step('compact all members', () => cluster.compact());
  await step('defragment the leader', () => cluster.etcdctl('defrag'));
  const backups = `${cluster.folder}/backups/`;
  const endpoints = `--endpoints=${cluster.members.map(({ endpoint }) => endpoint).join()}`;
  await step('save and verify a backup', () =>
    cluster.backup('save', backups, endpoints, '--verify'),
  );
  await step('restore it', () =>
    cluster.backup('restore', backups, `--data-dir=${cluster.folder}/restored`),
  );
}

try {
  await liveThroughAll();
  const steps = STEPS === '' ? '' : `STEPS='${STEPS}' `;
  const command = `${steps}OBJECTS=${objects} BYTES=${bytes} LIMIT_MIB=${limitMib} make large-store`;
  const head = ['step', 'seconds', 'MiB read', 'most anonymous MiB', 'worst put, ms'];
  console.log(`${measuredBy(command)}\n\n${formatTable(head, rows)}`);
} catch (error) {
  console.error(error, cluster.members.map((member) => member.logTail()).join('\n'));
  process.exitCode = 1;
} finally {
  writer?.stop();
  stopGoClient();
  await cluster.close();
}
