/** `.ci/run --long replica-faults`. REPLICA_MINUTES sets the length, and SEED the faults. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import { MixedLoad } from '../../integration/replica/mixed-load.ts';
import {
  assertEqualSites,
  caughtUp,
  replicaStatus,
  rootPassword,
  type Sites,
  startFollower,
  startReplica,
  startSource,
} from '../../integration/replica/sites.ts';
import type { ServerKind } from '../../support/processes/member-process.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { testSeed } from '../../support/seed.ts';
import { until } from '../../support/until.ts';
import {
  type Fault,
  faults,
  revisionOf,
  type Stage,
  setPassword,
  tokenTtlSeconds,
} from './site-faults.ts';

const skip = missingPeers('etcd', 'etcdctl');
const minutes = Number(process.env['REPLICA_MINUTES'] ?? 30);
/** Shorter than the follower's timeouts, longer than those, and longer than its keepalives. */
const lengthsMs = [2_000, 10_000, 40_000];
const compactionEveryMs = 5_000;
/** A follower has about 25 files and connections open. */
const openFilesMax = 60;

test('one follower outlasts random faults, and its replica ends equal', { skip }, async (t) => {
  const seed = testSeed();
  const kind = seed % 2 === 0 ? 'etcd' : 'etcd-ts';
  // A diagnostic appears only when the test ends, which a run that is stopped never does.
  console.log(`SEED=${seed} REPLICA_MINUTES=${minutes}, and the source is ${kind}`);
  t.diagnostic(`SEED=${seed}`);
  const stage = await setUp(t, kind);
  const { source, replica, follower } = stage;
  const load = new MixedLoad(t, source, seededRandom(seed + 1));
  const compactions = keepCompacting(t, stage, seededRandom(seed + 2));
  await load.goOn(100);
  await caughtUp(stage);

  const injecting = injectFaults(stage, seededRandom(seed));
  const ended = follower.ended().then((code) => assert.fail(`the follower ended with ${code}`));
  const hits = await Promise.race([injecting, ended]);

  t.diagnostic([...hits].map(([name, count]) => `${name}: ${count}`).join(', '));
  const compacted = await compactions.stop();
  await load.settle();
  await caughtUp(stage);
  await setPassword(replica, 'root', rootPassword);
  writeFileSync(stage.logins.replica.file, rootPassword);
  await assertEqualSites(stage);
  const status = await until('a status without problems', async () => {
    const now = await replicaStatus(stage);
    assert.deepEqual([now.role, now.problems], ['replica', []]);
    return now;
  });
  t.diagnostic(`revision ${status.revision}, verified at ${status.verifiedRevision}`);
  assert.ok(compacted > 0 && (status.verifiedRevision ?? 0) > 1);
  await until('the follower closes what it does not use', () => {
    const openFiles = readdirSync(`/proc/${follower.pid}/fd`).length;
    return openFiles <= openFilesMax || assert.fail(`${openFiles} files are open`);
  });
  const missed = faults.filter(({ name }) => !hits.has(name)).map(({ name }) => name);
  assert.deepEqual(missed, [], 'these faults never held the follower up');
});

/** Both sides have JSON web tokens, because a simple token that is in use never expires. */
async function setUp(t: TestContext, kind: ServerKind): Promise<Stage> {
  const folder = mkdtempSync(join(tmpdir(), 'replica-faults-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const fileWith = (name: string, content: string): string => {
    writeFileSync(join(folder, name), content);
    return join(folder, name);
  };
  const optionsOf = (side: string) => {
    const key = `sign-method=HS256,priv-key=${fileWith(`${side}.key`, randomUUID())}`;
    return { size: 3, flags: [`--auth-token=jwt,${key},ttl=${tokenTtlSeconds}s`] };
  };
  const source = await startSource(t, { kind, ...optionsOf('source') });
  await source.etcdctl('user', 'add', 'copy:first');
  await source.etcdctl('user', 'grant-role', 'copy', 'root');
  const replica = await startReplica(t, source, optionsOf('replica'));
  const logins = {
    source: { user: 'copy', file: fileWith('source.password', 'first') },
    replica: { user: 'root', file: fileWith('replica.password', rootPassword) },
  };
  const flags = () => [...source.flags({ login: 'copy' }), `--password-file=${logins.source.file}`];
  const own = `--replica-password-file=${logins.replica.file}`;
  return {
    source,
    replica,
    logins,
    follower: startFollower(t, { source: { flags }, replica }, own),
  };
}

/**
 * Each fault first comes alone. After that two may overlap, and the next may begin before the
 * follower has recovered. Returns how often each has held the follower up.
 */
async function injectFaults(stage: Stage, random: Random): Promise<ReadonlyMap<string, number>> {
  const startMs = performance.now();
  const hits = new Map<string, number>();
  const pick = <T>(items: readonly T[]): T => items[random.below(items.length)] as T;
  const tell = (words: string): void =>
    console.log(`${((performance.now() - startMs) / 1_000).toFixed(1)} s: ${words}`);
  const inject = async (fault: Fault, forMs: number, afterMs = 0): Promise<void> => {
    const own = seededRandom(random.below(2 ** 30));
    await sleep(afterMs);
    tell(`${fault.name} for ${forMs} ms`);
    if (await fault.run(stage, forMs, own)) hits.set(fault.name, (hits.get(fault.name) ?? 0) + 1);
  };
  const recover = async (): Promise<void> => {
    const sinceMs = performance.now();
    await caughtUp(stage);
    tell(`caught up after ${Math.round(performance.now() - sinceMs)} ms`);
  };
  const lengthMs = (): number => Math.round((pick(lengthsMs) * (50 + random.below(50))) / 100);
  for (const left = new Set(faults); left.size > 0; await recover()) {
    const fault = pick([...left]);
    left.delete(fault);
    await inject(fault, 10_000);
  }
  while (performance.now() - startMs < minutes * 60_000) {
    const [first, firstMs] = [pick(faults), lengthMs()];
    const second = pick(faults.filter(({ part }) => part !== first.part));
    await Promise.all([
      inject(first, firstMs),
      random.below(2) === 0 && inject(second, lengthMs(), random.below(firstMs)),
    ]);
    await (random.below(3) === 0 ? sleep(random.below(2_000)) : recover());
  }
  return hits;
}

/** Compacts the source up to what the replica has, so that no fault can cause a gap. */
function keepCompacting(t: TestContext, { source, replica }: Sites, random: Random) {
  let [compacted, isStopping] = [0, false];
  const running = (async () => {
    for (; !isStopping; await sleep(compactionEveryMs)) {
      const revision = (await revisionOf(replica)) - 10 * random.below(4);
      if (revision <= compacted) continue;
      const asking = source.client().ask(methods.KV.Compact, { revision });
      // The source may have no quorum.
      compacted = await asking.then(
        () => revision,
        () => compacted,
      );
    }
  })();
  t.after(() => void (isStopping = true));
  const stop = async (): Promise<number> => {
    isStopping = true;
    await running;
    return compacted;
  };
  return { stop };
}
