/**
 * Damages real members, and compares every answer with what was written. Go etcd runs the same
 * trials, and is not judged. Settings: DAMAGE_TRIALS (10), SEED (that one trial), SERVERS
 * (etcd-ts), AT_ONCE (2), KEEP_DATA=1.
 */
import assert from 'node:assert/strict';
import { after, describe, type TestContext, test } from 'node:test';
import { status } from '@grpc/grpc-js';
import type { ServerKind } from '../../support/processes/member-process.ts';
import { testSeed } from '../../support/seed.ts';
import type { Refusal } from './answers.ts';
import { canDamage } from './damages.ts';
import { FilledCluster } from './filled-cluster.ts';
import { type Observed, type Plan, planOf, Trial } from './trial.ts';
import { judge, type Result, tableOf } from './verdict.ts';

const { DAMAGE_TRIALS = '10', SEED, SERVERS = 'etcd-ts', AT_ONCE = '2' } = process.env;
const servers = SERVERS.split(',') as ServerKind[];
const firstSeed = testSeed();
const plans = Array.from({ length: SEED === undefined ? Number(DAMAGE_TRIALS) : 1 }, (_, i) =>
  planOf(firstSeed + i),
);
const results = new Map<string, Result[]>(servers.map((server) => [server, []]));
/** The clusters that no trial is using. */
const idle: FilledCluster[] = [];

describe('a damaged member', { concurrency: Number(AT_ONCE) }, () => {
  after(async () => {
    await Promise.all(idle.map(({ cluster }) => cluster.close()));
    console.log(`${plans.length} trials from seed ${firstSeed} on\n${tableOf(results)}`);
  });

  for (const server of servers) {
    for (const role of SEED === undefined ? (['only member', 'leader'] as const) : []) {
      test(`an intact ${role} answers every question, and finds nothing: ${server}`, async (t) => {
        const plan = { seed: firstSeed, kind: undefined, role, isRunning: true };
        const observed = await run(t, server, plan);
        const answers = [...observed.beforeWalk, ...observed.afterWalk];
        const wrong = answers.flatMap((one) => [...one.wrong, ...one.wrongSnapshots]);
        assert.deepEqual([...wrong, ...observed.spread, ...observed.exits].slice(0, 5), []);
        // Among three, an election may fail a call.
        const refusals = answers.flatMap((one) => one.refusals);
        const isExcused = ({ code }: Refusal) => role === 'leader' && code === status.UNAVAILABLE;
        assert.deepEqual(refusals.filter((one) => !isExcused(one)).slice(0, 5), []);
        assert.equal(observed.finding, undefined);
        assert.notEqual(observed.isFoundOffline, true);
      });
    }

    for (const plan of plans) {
      const { seed, kind, role, isRunning } = plan;
      if (kind === undefined || !canDamage(server, kind)) continue;
      const setting = `${isRunning ? 'running' : 'stopped'} ${role}`;
      test(`SEED=${seed}: ${kind.name}, ${setting}: ${server}`, async (t) => {
        const observed = await run(t, server, plan);
        const verdict = judge(plan, observed, server === 'etcd-ts');
        results.get(server)?.push({ ...verdict, kind, isFoundOffline: observed.isFoundOffline });
        t.diagnostic(`${observed.damage.what}: ${verdict.outcome}`);
        if (server !== 'etcd-ts') return;
        for (const { reason, wasServing, lastLine } of observed.exits) {
          t.diagnostic(`${reason} while ${wasServing ? 'serving' : 'starting'}: ${lastLine}`);
        }
        // A failure's message is printed only at the end of the run.
        for (const fault of verdict.faults) t.diagnostic(fault);
        const told = [observed.damage.what, ...verdict.faults, observed.finding ?? 'no finding'];
        assert.ok(verdict.faults.length === 0, told.join('\n'));
      });
    }
  }
});

async function run(t: TestContext, server: ServerKind, plan: Plan): Promise<Observed> {
  const size = plan.role === 'only member' ? 1 : 3;
  const at = idle.findIndex(
    ({ cluster }) => cluster.members.length === size && cluster.member(0).config.kind === server,
  );
  const filled = (at >= 0 && idle.splice(at, 1)[0]) || (await FilledCluster.make(server, size));
  try {
    return await new Trial(filled, plan).run();
  } catch (error) {
    for (const member of filled.cluster.members) t.diagnostic(member.logTail());
    throw error;
  } finally {
    await filled.kill();
    idle.push(filled);
  }
}
