/** A paused leader must respect its successor's decisions when it resumes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { EtcdClient } from '../support/etcd-client.ts';
import { pollReports } from '../support/member/polled-reports.ts';
import type { MemberProcess } from '../support/processes/member-process.ts';
import { withCluster } from '../support/processes/process-cluster.ts';
import { UpCluster } from '../support/processes/up-cluster.ts';
import { until } from '../support/until.ts';
import { Churn } from './churn.ts';
import { Ledger } from './crash/ledger.ts';
import { Load } from './crash/load.ts';
import { HeldLease } from './held-lease.ts';
import { RegisterLoad } from './register-load.ts';
import { faultRandom, faultRounds } from './rounds.ts';
import { TooLate, whileInTime } from './while-in-time.ts';

/** Longer than the election timeout, shorter than the request timeout. */
const pauseMs = 3_000;

test('a leader paused for three seconds under load loses nothing and serves nothing stale', async (t) => {
  const random = faultRandom(t);
  await withCluster(t, { size: 3 }, async (cluster) => {
    const registers = new RegisterLoad({ random }).start(t, cluster.members);
    const ledger = new Ledger('w/');
    // Use separate clients, so that the paused member cannot break a shared connection.
    const clients = cluster.members.map((member) => new EtcdClient(member.endpoint, 4_000));
    const load = new Load(ledger, () => clients, random);
    load.start(4);
    t.after(() => load.stop());
    const churn = new Churn(t, cluster.members, random);
    for (let round = 0; round < faultRounds; round += 1) {
      const paused = await cluster.leader();
      await paused.kill('SIGSTOP');
      await sleep(pauseMs);
      await paused.kill('SIGCONT');
      const before = registers.acknowledgedWrites;
      await cluster.leader();
      await until('writes go on', () => registers.acknowledgedWrites > before + 100);
    }
    await load.stop();
    await registers.assertLinearizable(t, cluster.member(0));
    assert.deepEqual((await ledger.complaints(cluster.client(cluster.member(1)))).slice(0, 5), []);
    for (const client of clients) client.close();
    await churn.finish(t);
  });
});

test('a lease kept alive at the new leader survives the old one waking up (etcd issue 15247)', async (t) => {
  await withCluster(t, { size: 3 }, async (cluster) => {
    for (let round = 0; round < faultRounds; round += 1) {
      await whileInTime(t, async (attempt) => {
        const paused = await cluster.leader();
        const other = cluster.members.find((member) => member !== paused) as MemberProcess;
        const key = `held/${round}/${attempt}`;
        const lease = await HeldLease.grant(other, 2, key);
        await paused.kill('SIGSTOP');
        // The old leader's lease timers expire during the pause, while the new leader's are
        // renewed.
        const wakeAtMs = performance.now() + pauseMs;
        try {
          while (performance.now() < wakeAtMs) {
            await lease.tryKeepAlive(other);
            await sleep(100);
          }
        } finally {
          await paused.kill('SIGCONT');
        }
        for (let i = 0; i < 15; i += 1) {
          await lease.tryKeepAlive(other);
          lease.assertHeld(await cluster.client(other).get(key));
          await sleep(100);
        }
        await cluster.leader();
      });
    }
    await cluster.assertSameState();
  });
});

test('a paused operator does not declare a healthy leader dead', async (t) => {
  // Five missed heartbeats count as death. These are slow, so that only a long stall looks like it.
  const [heartbeatMs, deathMs] = [300, 1_500];
  const options = `[--heartbeat-interval=${heartbeatMs}, --election-timeout=${2 * deathMs}]`;
  const up = await UpCluster.start({ size: 3, spec: [`etcdOptions: ${options}`] });
  const forgettings = () => up.outputTail(1_000).match(/.*LeaderForgotten.*/g) ?? [];
  try {
    await whileInTime(t, async () => {
      using witness = watchSilence(
        up.status().members.map(({ clientUrl }) => clientUrl),
        heartbeatMs,
      );
      const before = forgettings().length;
      for (let round = 0; round < 5 * faultRounds; round += 1) {
        process.kill(up.pid ?? 0, 'SIGSTOP');
        // Longer than the silence that counts as death; the members' messages queue up unread.
        await sleep(deathMs + heartbeatMs);
        process.kill(up.pid ?? 0, 'SIGCONT');
        await sleep(500);
      }
      const forgotten = forgettings().slice(before);
      const silentMs = Math.round(witness.longestMs());
      if (forgotten.length > 0 && silentMs > deathMs - heartbeatMs) {
        throw new TooLate(`the leader was really unheard for ${silentMs} ms`);
      }
      assert.deepEqual(forgotten, []);
    });
  } finally {
    await up.close();
  }
});

/** Measures from the members' own reports how long one of them went without its leader. */
function watchSilence(
  urls: readonly string[],
  heartbeatMs: number,
): Disposable & { longestMs(): number } {
  let longestMs = 0;
  const polls = new DisposableStack();
  for (const url of urls) {
    let heardMs = performance.now();
    polls.use(
      pollReports(url, heartbeatMs, ({ millisSinceLeader }) => {
        longestMs = Math.max(longestMs, performance.now() - heardMs, millisSinceLeader);
        heardMs = performance.now() - millisSinceLeader;
      }),
    );
  }
  return { longestMs: () => longestMs, [Symbol.dispose]: () => polls.dispose() };
}
