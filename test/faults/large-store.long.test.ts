/** A store larger than memory on a slow disk: requests wait for the disk, the member does not. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { EtcdClient } from '../support/etcd-client.ts';
import type { MemberProcess } from '../support/processes/member-process.ts';
import { withCluster } from '../support/processes/process-cluster.ts';
import { until } from '../support/until.ts';
import { faultRandom, faultRounds } from './rounds.ts';
import { cannotSlowDown, SlowMachine } from './slow-machine.ts';

const megabyte = 1024 * 1024;
const keyCount = 12_000;
const valueBytes = 16_000;
const readsPerSecond = 100;
/** The number of concurrent requests from each member's client. */
const together = 300;
const answersPerRound = 1_500;
/** The timeout is long enough that a slow machine alone causes no election. */
const flags = ['--election-timeout=3000', '--quota-backend-bytes=8589934592'];

const keyAt = (i: number): string => `key/${String(i).padStart(6, '0')}`;

/** The number of major page faults of the process's event loop. */
function waitsOfLoop({ pid }: MemberProcess): number {
  const stat = readFileSync(`/proc/${pid}/task/${pid}/stat`, 'utf8');
  return Number(stat.slice(stat.lastIndexOf(')') + 2).split(' ')[9]);
}

test('a leader whose store is larger than memory keeps leading at 100 disk reads a second', {
  skip: cannotSlowDown(),
}, async (t) => {
  const random = faultRandom(t);
  const machine = new SlowMachine(4_000);
  try {
    const { runBy, folder: under } = machine;
    await withCluster(t, { size: 3, flags, runBy, under }, async (cluster) => {
      const leader = await cluster.leader();
      const client = cluster.client(leader);
      const value = 'v'.repeat(valueBytes);
      await Promise.all(
        Array.from({ length: 16 }, async (_, first) => {
          for (let i = first; i < keyCount; i += 16) await client.put(keyAt(i), value);
        }),
      );
      const before = await client.status();
      machine.slowDown(120 * megabyte, readsPerSecond);
      const waitsBefore = waitsOfLoop(leader);
      let answered = 0;
      let isOver = false;
      const load = async (member: MemberProcess): Promise<void> => {
        const own = new EtcdClient(member.endpoint);
        const ask = async (): Promise<void> => {
          const key = keyAt(random.below(keyCount));
          await (random.below(4) === 0 ? own.put(key, value) : own.get(key));
          answered += 1;
        };
        // Rejections and timeouts are expected, because the disk is slow.
        while (!isOver) await Promise.allSettled(Array.from({ length: together }, ask));
        own.close();
      };
      const loads = cluster.members.map(load);
      for (let round = 1; round <= faultRounds; round += 1) {
        const wanted = round * answersPerRound;
        await until(`${wanted} requests are answered`, () => answered >= wanted);
      }
      const after = await client.status();
      isOver = true;
      await Promise.all(loads);
      const waits = waitsOfLoop(leader) - waitsBefore;
      t.diagnostic(`the leader's event loop waited for ${waits} pages`);
      assert.equal(after.raftTerm, before.raftTerm);
      assert.equal(after.leader, before.leader);
      assert.ok(waits < answered / 10, `the event loop waited for ${waits} pages`);
    });
  } finally {
    await machine.close();
  }
});
