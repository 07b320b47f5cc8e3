/**
 * `make age`: docs/reference/benchmarks.md#an-ageing-store describes it. It fails if a hash differs
 * from Go etcd's, or changes by a kill, or if `db check` finds anything. Figures are not judged.
 *
 * Settings: OBJECTS (5000), CHANGES for each (300), SEED (1), and PUBLISH=1 to write the figures to
 * the manual. SIDES=ours or SIDES=theirs runs one server, and takes the other's last run, if any.
 */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkDir } from '../../../src/etcd/db/damage/check.ts';
import { repositoryRoot } from '../../support/processes/peers.ts';
import { testSeed } from '../../support/seed.ts';
import { goEtcd, install } from '../contender.ts';
import type { Side } from '../report.ts';
import { Target } from '../target.ts';
import { type Age, AgeingStore, type Plan, periods } from './ageing-store.ts';
import { formatAges, formatSummary, publishAges } from './report.ts';

const { OBJECTS = '5000', CHANGES = '300', SIDES = 'theirs,ours', PUBLISH } = process.env;
const plan: Plan = { seed: testSeed(1), objects: Number(OBJECTS), changesEach: Number(CHANGES) };
const sides = (['theirs', 'ours'] as const).filter((side) => SIDES.split(',').includes(side));
if (!(plan.objects >= 100 && plan.changesEach >= 1) || sides.length === 0) {
  console.error('age: OBJECTS must be 100 or more, CHANGES 1 or more, and SIDES ours or theirs');
  process.exit(2);
}

const savedFolder = join(repositoryRoot, '.cache/age');
const savedPath = (side: Side): string =>
  join(savedFolder, `${side}-${plan.objects}-${plan.changesEach}-${plan.seed}.json`);

function lastRun(side: Side): readonly Age[] {
  const path = savedPath(side);
  return existsSync(path) ? (JSON.parse(readFileSync(path, 'utf8')) as Age[]) : [];
}

async function assertSurvivesKill({ target, ages }: AgeingStore): Promise<void> {
  const [member] = target.members;
  assert.ok(member !== undefined);
  await target.resume();
  await member.kill('SIGKILL');
  const { findings } = await checkDir(member.config.dataDir, '');
  assert.deepEqual(findings.described, [], 'db check');
  await target.restart();
  const { header, compactRevision, hash } = await target.client.hashKv(0);
  assert.equal(
    `${header?.revision}/${compactRevision}/${hash}`,
    ages.at(-1)?.state,
    'after a kill',
  );
}

const stores = new Map<Side, AgeingStore>();
const agesOf = (side: Side): readonly Age[] => stores.get(side)?.ages ?? lastRun(side);
try {
  for (const side of sides) {
    const contender = side === 'ours' ? install('etcd-ts', repositoryRoot) : goEtcd;
    const store = new AgeingStore(await Target.start(contender, { members: 1, quotaGib: 8 }), plan);
    stores.set(side, store);
    await store.create();
    await store.target.pause();
  }
  // The servers take turns, so that both meet the same machine.
  for (let period = 0; period < periods; period++) {
    for (const store of stores.values()) {
      await store.target.resume();
      await store.livePeriod();
    }
    const states = [agesOf('ours')[period], agesOf('theirs')[period]].map((age) => age?.state);
    const [state, another] = new Set(states.filter((one) => one !== undefined));
    console.log(`period ${period + 1} of ${periods}: revision/compacted/hash ${state}`);
    assert.equal(another, undefined, `Go etcd has ${another}`);
  }
  const ours = stores.get('ours');
  if (ours !== undefined) await assertSurvivesKill(ours);
  mkdirSync(savedFolder, { recursive: true });
  for (const [side, { ages }] of stores) writeFileSync(savedPath(side), JSON.stringify(ages));
} catch (error) {
  for (const { target } of stores.values()) console.error(target.logTail());
  throw error;
} finally {
  for (const store of stores.values()) {
    store.close();
    await store.target.close();
  }
}

const run = { plan, ours: agesOf('ours'), theirs: agesOf('theirs') };
if (run.ours.length === run.theirs.length) {
  console.log(`\n${formatAges(run)}\n\n${formatSummary(run)}\n\nAll ${periods} hashes are equal.`);
  if (PUBLISH === '1') publishAges(run);
} else {
  console.log('Nothing was compared: run the other side with the same settings.');
}
