/**
 * `make soak`: a production cluster for an hour. docs/internals/testing.md#the-soak describes it.
 * Settings: MINUTES (60), SEED, and KEEP_DATA=1 to keep the members' data and logs.
 *
 * One writer makes 100 changes a second to 5,000 objects, and to events whose leases expire. Three
 * watchers stay connected, and a fourth reconnects every few seconds. Six times, a snapshot stalls
 * and a member is killed. One member is never killed, so that its leaks add up. The soak fails if:
 * - a write is lost, an event is missed or repeated, or a lease ends early or never,
 * - a member ends by itself, the members' hashes differ, or `db check` finds damage,
 * - the first snapshot with all streamed changes does not restore to the members' hash,
 * - memory, descriptors, files or latency do not level off (judged from 30 minutes on).
 */
import assert from 'node:assert/strict';
import { checkDir } from '../../../src/etcd/db/damage/check.ts';
import { installBundle } from '../../support/processes/installed-bundle.ts';
import { MemoryGroup } from '../../support/processes/memory-group.ts';
import { repositoryRoot } from '../../support/processes/peers.ts';
import { testSeed } from '../../support/seed.ts';
import { patienceMs } from '../../support/until.ts';
import { ContinuousBackup } from './continuous-backup.ts';
import { formatPeriods, judgeLevels } from './levels.ts';
import { Life } from './life.ts';
import { ProductionCluster } from './production-cluster.ts';

/** The history and the log take up to ten minutes to reach their full size. */
const judgedMinutesMin = 30;

const minutes = Number(process.env['MINUTES'] ?? 60);
const seed = testSeed();
if (!(minutes >= 1)) refuse(`MINUTES must be 1 or more, not "${process.env['MINUTES']}"`);
if (!MemoryGroup.isPossible()) refuse('it needs root, to limit the memory of the members');

function refuse(reason: string): never {
  console.error(`soak: ${reason}`);
  process.exit(2);
}

async function soak(life: Life, backup: ContinuousBackup): Promise<void> {
  await backup.start();
  const tell = (): void => {
    const { minute = 0, memoryMib = 0, storeMib = 0 } = life.sampler.samples.at(-1) ?? {};
    const sizes = `memory ${Math.round(memoryMib)} MiB, store ${Math.round(storeMib)} MiB`;
    console.log(`minute ${Math.round(minute)}: ${life.writer.changes} changes, ${sizes}`);
  };
  const progress = setInterval(tell, 60_000);
  await life.run().finally(() => clearInterval(progress));
  const { writer, informers, counts } = life;
  const hashed = await life.assertNothingIsMissing();
  console.log(
    `${writer.changes} changes in ${writer.transactions} transactions, ${counts.kills} kills, ` +
      `${counts.snapshots} slow snapshots, ${counts.visits} new connections: no write is missing, ` +
      `and each of ${informers.length} watchers got all ${informers[0]?.events} events`,
  );
  life.close();
  await backup.assertRestores(hashed);
  console.log(`the backup restores to the hash of all members, ${hashed.hash}`);
  for (const member of cluster.members) {
    await member.kill('SIGKILL');
    const { findings } = await checkDir(member.config.dataDir, '');
    const damage = findings.described.filter(({ severity }) => severity === 'damage');
    assert.deepEqual(damage, [], `db check of ${member.name}: ${JSON.stringify(damage)}`);
  }
  console.log('db check finds no damage');
}

// A twentieth of the run, where production keeps an hour: the history must turn over many times.
// A watcher that falls further behind is cancelled, so the least is what counts as a hang.
const historySeconds = Math.max(patienceMs / 1_000, Math.round(3 * minutes));
console.log(`MINUTES=${minutes} SEED=${seed}, ${historySeconds} s of history`);
const cluster = new ProductionCluster(process.env['LAUNCHER'] ?? installBundle(repositoryRoot));
const backup = new ContinuousBackup(cluster);
const failures: string[] = [];
let life: Life | undefined;
try {
  await cluster.start(historySeconds);
  life = new Life(cluster, seed, minutes * 60_000);
  await soak(life, backup);
} catch (error) {
  for (const member of cluster.members) console.error(member.logTail());
  console.error(error);
  failures.push(error instanceof Error ? error.message : String(error));
}
life?.close();
const samples = life?.sampler.samples ?? [];
const { table, rising } = judgeLevels(samples);
console.log(`\n${formatPeriods(samples, 12)}\n\n${table}\n`);
if (minutes < judgedMinutesMin)
  console.log(`levels are judged from MINUTES=${judgedMinutesMin} on`);
else if (failures.length === 0) failures.push(...rising.map((name) => `${name} still rises`));
console.log(failures.length === 0 ? 'the soak has passed' : `FAILED: ${failures.join('; ')}`);
await backup.close();
await cluster.close();
process.exit(failures.length === 0 ? 0 : 1);
