/** Streamed changes restore to any revision despite failures. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '../../../src/base/random.ts';
import type { EtcdClient } from '../../support/etcd-client.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { type ProcessCluster, withCluster } from '../../support/processes/process-cluster.ts';
import type { RunningCommand } from '../../support/processes/running-command.ts';
import { rounds } from '../../support/rounds.ts';
import { testSeed } from '../../support/seed.ts';
import { DbWorld } from '../../support/storage/db-fixture.ts';
import { until } from '../../support/until.ts';
import { listed } from './backup-commands.ts';
import {
  assertRestores,
  compact,
  grant,
  randomChanges,
  startStream,
  type Truth,
  truthAt,
  txn,
  untilWritten,
  writtenRevision,
} from './streamed-writes.ts';

const skip = missingPeers('etcd', 'etcdctl');

/** Tries each running member in turn, because some are being killed. */
async function withAny<T>(
  cluster: ProcessCluster,
  what: string,
  ask: (client: EtcdClient) => Promise<T>,
): Promise<T> {
  return await until(what, async () => {
    for (const member of cluster.members.filter(({ isRunning }) => isRunning)) {
      const answer = await ask(cluster.client(member)).catch(() => undefined);
      if (answer !== undefined) return answer;
    }
    return undefined;
  });
}

test('any revision comes back, though streams and members are killed at any moment', {
  skip,
}, async (t) => {
  const seed = testSeed();
  t.diagnostic(`seed ${seed}`);
  const random = seededRandom(seed);
  const world = new DbWorld(t);
  const place = world.path('backups');
  await withCluster(t, { size: 3 }, async (cluster) => {
    const truths: Truth[] = [];
    let stream: RunningCommand = startStream(cluster.endpoints, place);
    t.after(async () => await stream[Symbol.asyncDispose]());
    const lease = await withAny(cluster, 'a lease', (client) => grant(client, 6_000));
    await until('there is a backup', async () => (await listed(world, place)).length > 0);
    for (let round = 0; round < rounds(120); round += 1) {
      const changes = randomChanges(random, lease);
      const revision = await withAny(cluster, 'a change', (client) => txn(client, changes));
      const dice = random.below(100);
      if (dice < 8) {
        const member = cluster.members.find(({ isRunning }) => isRunning);
        assert.ok(member);
        truths.push(await truthAt(world, member, revision));
      } else if (dice < 13) {
        await stream[Symbol.asyncDispose]();
        stream = startStream(cluster.endpoints, place);
      } else if (dice < 17) {
        const member = cluster.member(random.below(3));
        await member.kill('SIGKILL');
        await cluster.restart(member);
      } else if (dice < 21) {
        // Compact only what is already stored; another test covers gaps.
        const written = writtenRevision(place);
        const to = Math.max(1, written - 1 - random.below(20));
        await withAny(cluster, 'a compaction', async (client) => {
          await compact(client, to).catch((error: Error) => {
            if (!error.message.includes('compacted')) throw error;
          });
          return true;
        });
      }
    }
    const last = await withAny(cluster, 'the last change', (client) =>
      txn(client, [{ requestPut: { key: Buffer.from('last') } }]),
    );
    truths.push(await truthAt(world, cluster.member(0), last));
    await until('the stream has everything', () => stream.output.includes('following'));
    await untilWritten(place, last);
    assert.equal(await stream.stop(), 0, stream.output);
    t.diagnostic(stream.output);
    const chosen = truths.filter(
      (_, i) => i === truths.length - 1 || random.below(truths.length) < 4,
    );
    for (const truth of chosen) await assertRestores(world, place, truth);
    await assertRestores(world, place, truths.at(-1) as Truth, '--latest');
  });
});

test('the stream switches away from a frozen member', { skip }, async (t) => {
  const world = new DbWorld(t);
  const place = world.path('backups');
  await withCluster(t, { size: 3 }, async (cluster) => {
    await using stream = startStream(cluster.endpoints, place);
    await until('there is a backup', async () => (await listed(world, place)).length > 0);
    await stream.waitFor('following');
    const name = /following (\w+) /.exec(stream.output)?.[1];
    const frozen = cluster.members.find((member) => member.name === name);
    const other = cluster.members.find((member) => member !== frozen);
    assert.ok(frozen && other, stream.output);
    await frozen.kill('SIGSTOP');
    const put = [{ requestPut: { key: Buffer.from('a'), value: Buffer.from('x') } }];
    const revision = await until('a change', () => txn(cluster.client(other), put));
    await untilWritten(place, revision);
    assert.equal(await stream.stop(), 0, stream.output);
    const truth = await truthAt(world, other, revision);
    await frozen.kill('SIGCONT');
    await assertRestores(world, place, truth);
  });
});
