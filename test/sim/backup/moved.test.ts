/**
 * A cluster and a tenant that was moved out of it back up to one destination. Both are written to,
 * restored and pruned in random order, and each side's latest data stays its own.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { summariesOf } from '../../../src/backup/history/coverage.ts';
import { familyOfCluster } from '../../../src/backup/history/families.ts';
import { successorOf } from '../../../src/backup/history/successor.ts';
import { ReportFile } from '../../../src/backup/save/report-file.ts';
import { runSave } from '../../../src/backup/save/save.ts';
import { noOrigin } from '../../../src/etcd/storage/data-dir/origin.ts';
import { formatId } from '../../../src/proto/ids.ts';
import { rounds } from '../../support/rounds.ts';
import { World } from '../event-queue.ts';
import { stateText } from './line.ts';
import type { Members } from './members.ts';
import { historiesIn } from './promises.ts';
import { type Restored, Site } from './site.ts';

const plan = { isGo: false, hasWrongClocks: false, losesFiles: false, encrypts: false };
const point = { kind: 'latest' } as const;
const idOf = ({ line }: Members): string => formatId(line.clusterId);

async function writeAndSave(site: Site): Promise<void> {
  const { members, world } = site;
  await world.sleep(5_000);
  members.line.write([{ key: 'a', value: `${world.nowMs}` }], world.nowMs);
  const { work, source } = site.start('save');
  const keep = { keep: 1, keepWithinMs: 0 };
  await runSave(work, source, { verifies: false, keep, request: '', report: new ReportFile('') });
}

async function restored(site: Site, clusterId?: string): Promise<Restored> {
  const result = await site.restore({ point, clusterId, isUnattended: true }, 1_000);
  if (result instanceof Error) throw result;
  return result;
}

/** Replaces the running cluster by one with its latest data, under a new ID. */
async function begin(site: Site, began: 'restored' | 'moved'): Promise<void> {
  const from = idOf(site.members);
  const { choice, data } = await restored(site, from);
  const source = began === 'moved' ? from : choice.history.id;
  const about = { clusterId: BigInt(site.lines.length + 1), began, data, states: new Map() };
  site.begin(about, { ...noOrigin, source, revision: choice.revision });
}

async function check(site: Site, host: Members, tenant: Members, tenantIds: ReadonlySet<string>) {
  const [latest, named] = [await restored(site), await restored(site, idOf(tenant))];
  assert.equal(stateText(latest.data.entries), stateText(host.line.data.entries));
  assert.equal(stateText(named.data.entries), stateText(tenant.line.data.entries));
  assert.deepEqual([latest.choice.later, named.choice.later], [undefined, undefined]);
  const all = await historiesIn(site);
  assert.equal(successorOf(all, idOf(host), host.line.data.revision), undefined);
  const from = { site: undefined, nowMs: site.wallMs() };
  const reported = (side: Members) => summariesOf(familyOfCluster(all, idOf(side)), from);
  const withoutMove = all.filter(({ clusterId }) => !tenantIds.has(clusterId));
  assert.deepEqual(reported(host), summariesOf(withoutMove, from));
  for (const one of reported(tenant)) assert.deepEqual([one.movedFrom], ['1']);
  for (const one of summariesOf(all, from)) assert.equal(one.isConcurrent, undefined);
}

async function inSite(seed: number, story: (site: Site) => Promise<void>): Promise<void> {
  const world = new World(seed);
  await world.run(() => story(new Site(world, plan)));
  assert.equal(world.violation, undefined);
}

for (let seed = 1; seed <= rounds(3); seed += 1) {
  test(`a moved tenant and its source keep their own latest data, seed ${seed}`, () =>
    inSite(seed, async (site) => {
      const { members, world } = site;
      await writeAndSave(site);
      const host = { ...members };
      await begin(site, 'moved');
      await writeAndSave(site);
      const tenant = { ...members };
      const tenantIds = new Set([idOf(tenant)]);
      for (let step = 0; step < 8; step += 1) {
        await check(site, host, tenant, tenantIds);
        const side = world.pick([host, tenant]);
        Object.assign(members, side);
        if (world.chance(0.4)) await begin(site, 'restored');
        await writeAndSave(site);
        Object.assign(side, members);
        tenantIds.add(idOf(tenant));
      }
    }));
}

test('in a destination of its own, the latest data is that of the moved cluster', () =>
  inSite(1, async (site) => {
    await writeAndSave(site);
    await begin(site, 'moved');
    site.place.files.clear();
    await writeAndSave(site);
    assert.equal((await restored(site)).choice.history.clusterId, idOf(site.members));
  }));

test("without the source's backups, a tenant's are not restored in their place", () =>
  inSite(1, async (site) => {
    await writeAndSave(site);
    const ofSource = [...site.place.files.keys()].filter((name) => !name.endsWith('.history'));
    await begin(site, 'moved');
    await writeAndSave(site);
    for (const name of ofSource) site.place.files.delete(name);
    await assert.rejects(restored(site), /there is no intact backup/);
  }));
