/** `etcd-ts up` replaces a member with a damaged store, and leads through the salvage of the last one. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import type { EtcdClusterStatus } from '../../../src/operator/api/etcd-cluster.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import {
  statusOf,
  type UpCluster,
  type UpMember,
  withClient,
  withUp,
} from '../../support/processes/up-cluster.ts';
import { changeStoredBytes, loseSyncs } from '../../support/storage/damage.ts';
import { until } from '../../support/until.ts';

const skip = process.env['SERVER'] === 'etcd' ? 'a program of etcd-ts only' : false;
const stored = 'what-was-stored';

function flipBit({ name, dataDir }: UpMember): void {
  const member = { name, isRunning: false, config: { kind: 'etcd-ts', dataDir } as const };
  changeStoredBytes(member, stored, 'what-was-sTored');
}

function damageLog({ dataDir }: UpMember): void {
  const folder = join(dataDir, 'member/wal');
  for (const path of readdirSync(folder).map((name) => join(folder, name)))
    writeFileSync(path, readFileSync(path).fill(7, 128, 192));
}

for (const [what, count, damage] of [
  ['a member with a flipped bit is replaced, and its folder is kept', 1, flipBit],
  ['one undamaged member heals two damaged ones', 2, flipBit],
  ['a member that exits on its damaged log is replaced, and its folder is kept', 1, damageLog],
] as const) {
  test(what, { skip }, () =>
    withUp(3, async (up) => {
      const victims = await damaged(up, count, damage);
      const { damagedStores = [] } = await statusWith(
        up,
        'healthy members and kept folders',
        (status) =>
          status.phase === 'Healthy' &&
          status.damagedStores?.filter((one) => one.keptVolume).length === count,
      );
      assert.deepEqual(
        damagedStores.map(({ member, keptVolume }) => [member, keptVolume]),
        victims.map(({ name, dataDir }) => [name, dirname(dataDir)]),
      );
      assert.equal(await withClient(up, (client) => client.get('a')), stored);
      for (const { member, finding, keptVolume = '' } of damagedStores) {
        assert.ok(up.outputTail(500).includes(`${member} has a damaged store: ${finding}`));
        assert.ok(existsSync(join(keptVolume, 'data/member/wal')));
      }
      assert.doesNotMatch(up.outputTail(500), /CORRUPT/);
      for (const { remedies = [] } of statusOf(up).warningDetails ?? [])
        run(remedies[0]?.command ?? '');
      await statusWith(up, 'no kept folder', (status) => status.damagedStores === undefined);
    }),
  );
}

for (const size of [1, 3]) {
  test(
    `with ${size} of ${size} members damaged, all stay up, and the printed steps salvage the rest`,
    { skip },
    () =>
      withUp(size, async (up) => {
        await damaged(up, size, flipBit);
        const { ready, remedies = [] } = await statusWith(
          up,
          'ready members and the steps',
          (status) =>
            status.ready === `${size}/${size}` && status.remedies?.[0]?.cause === 'StoreDamaged',
        );
        assert.equal(await withClient(up, (client) => client.get('b')), 'intact', ready);
        for (const [at, { action, command }] of remedies.entries()) {
          await until('the step is printed', () =>
            up.outputTail(500).includes(`${action}: ${command}`),
          );
          const hibernate = /"hibernate":(\w+)/.exec(command)?.[1];
          if (hibernate === undefined)
            run(command.replace('ANOTHER-PLACE', join(up.folder, `aside-${at}`)));
          else up.writeManifest(size, [`hibernate: ${hibernate}`]);
          if (hibernate === 'true')
            await statusWith(up, 'stopped members', ({ phase }) => phase === 'Hibernated');
        }
        if (size > 1) await confirmRecovery(up);
        await statusWith(
          up,
          'healthy members',
          (status) => status.phase === 'Healthy' && !status.damagedStores,
        );
        assert.equal(await withClient(up, (client) => client.get('b')), 'intact');
        assert.equal(await withClient(up, (client) => client.get('a')), undefined);
      }),
  );
}

for (const size of [1, 3]) {
  test(
    `with a hole in each of ${size} logs, a confirmed recovery keeps the longest`,
    { skip },
    () =>
      withUp(size, async (up) => {
        const { members } = up.status();
        const values = ['a', 'b', 'c', 'd', 'e'].map((key) => [key, `<${key}>`.padEnd(1_100, key)]);
        await up.stop();
        for (const { dataDir } of members)
          cpSync(join(dataDir, 'member/state'), `${dataDir}-state`, { recursive: true });
        await up.run([]);
        await up.settled(size);
        for (const [key = '', value = ''] of values)
          await withClient(up, (client) => client.put(key, value));
        await up.stop();
        // The last member loses the put of `d`, and the others an earlier one.
        for (const [at, { dataDir }] of members.entries())
          loseSyncs(dataDir, values[4 - size + at]?.[1] ?? '');
        await up.run([]);
        const { recovery } = await statusWith(up, 'an offer', (one) => !!one.recovery?.quorumLoss);
        assert.equal(recovery?.quorumLoss?.hasLogHole, true);
        await statusWith(up, 'all', (one) => one.recovery?.quorumLoss?.copies?.length === size);
        await confirmRecovery(up);
        const status = await statusWith(
          up,
          'healthy members',
          (one) => one.ready === `${size}/${size}`,
        );
        assert.equal(status.recovery?.dataLoss?.survivor, members.at(-1)?.name);
        const kept = await withClient(up, (client) =>
          Promise.all(values.map(async ([key = '']) => (await client.get(key)) !== undefined)),
        );
        assert.deepEqual(kept, [true, true, true, false, false]);
        assert.match(
          JSON.stringify(status.conditions),
          /any write after the hole in its log is lost/,
        );
      }),
  );
}

async function confirmRecovery(up: UpCluster): Promise<void> {
  const words = /write (\S+recover-quorum: "\w+") below metadata.annotations/;
  const [, line] = await until('the offer', () => {
    const code = statusOf(up).recovery?.quorumLoss?.confirmation ?? 'none';
    const offers = up.outputTail(200).split('\n');
    return words.exec(offers.find((one) => one.includes(code)) ?? '') ?? undefined;
  });
  const manifest = readFileSync(up.manifestPath, 'utf8');
  writeFileSync(up.manifestPath, manifest.replace('metadata:\n', `$&  annotations: { ${line} }\n`));
}

/** Stops the cluster, damages that many members, and starts it again. */
async function damaged(up: UpCluster, count: number, damage: (member: UpMember) => void) {
  await withClient(up, (client) => client.put('a', stored));
  await withClient(up, (client) => client.put('b', 'intact'));
  const victims = up.status().members.slice(0, count);
  await up.stop();
  victims.forEach(damage);
  await up.run([]);
  return victims;
}

function run(command: string): void {
  const env = { ...process.env, PATH: `${dirname(etcdTs)}:${process.env['PATH']}` };
  const { status, stdout, stderr } = spawnSync('sh', ['-c', command], { env, encoding: 'utf8' });
  assert.equal(status, 0, stdout + stderr);
}

function statusWith(up: UpCluster, what: string, isWanted: (status: EtcdClusterStatus) => boolean) {
  return until(what, () => {
    const status = statusOf(up);
    if (isWanted(status)) return status;
    throw new Error(JSON.stringify(status.conditions));
  });
}
