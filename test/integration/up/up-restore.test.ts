/** `etcd-ts up` creates a cluster from a backup, and restores a running one in place. */

import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { generateIdentity, identityToRecipient } from 'age-encryption';
import { revisionBump } from '../../../src/base/revision-bump.ts';
import type { EtcdClusterStatus } from '../../../src/operator/api/etcd-cluster.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import type { ServerKind } from '../../support/processes/member-process.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { UpCluster } from '../../support/processes/up-cluster.ts';
import { DbWorld, fill } from '../../support/storage/db-fixture.ts';
import { foundInFiles } from '../../support/storage/found-in-files.ts';
import { until } from '../../support/until.ts';
import { listed, patience } from '../backup/backup-commands.ts';
import {
  backupCommand,
  bucket,
  ended,
  missingS3,
  S3Server,
  s3Variables,
} from '../backup/s3-server.ts';
import { lastTime, startStream, untilWritten } from '../backup/streamed-writes.ts';

const skip =
  process.env['SERVER'] === 'etcd' ? 'a program of etcd-ts only' : missingPeers('etcd', 'etcdctl');
const limit = { skip, timeout: 900_000 };

/** Reads the cluster id from up-state.json. */
function idOf(up: UpCluster): string {
  return recordedStatus(up)?.clusterID ?? '';
}

function recordedStatus(up: UpCluster): EtcdClusterStatus | undefined {
  const text = readFileSync(join(up.folder, 'data', 'up-state.json'), 'utf8');
  return (JSON.parse(text) as { readonly status?: EtcdClusterStatus }).status;
}

/** The revision at which the restored cluster began. */
function startOf(up: UpCluster): number {
  const { revision = 0, bumpedRevision = 0 } = recordedStatus(up)?.restored ?? {};
  assert.ok(bumpedRevision > revision + revisionBump);
  return bumpedRevision;
}

async function withUp(
  options: Parameters<typeof UpCluster.start>[0],
  body: (up: UpCluster) => Promise<void>,
): Promise<void> {
  const up = await UpCluster.start(options);
  try {
    await body(up);
  } catch (error) {
    throw new Error(`etcd-ts up said:\n${up.outputTail(60)}`, { cause: error });
  } finally {
    await up.close();
  }
}

/** Reads a member's key count, revision and HashKV. */
async function figuresOf(world: DbWorld, endpoint: string, ...flags: readonly string[]) {
  const ask = async (...args: readonly string[]): Promise<string> =>
    await world.run('etcdctl', `--endpoints=${endpoint}`, ...patience, ...flags, ...args);
  const found = await ask('get', '', '--from-key', '--count-only', '-w=fields');
  const field = (name: string): number =>
    Number(new RegExp(`^"${name}" : (\\d+)$`, 'm').exec(found)?.[1]);
  const hashes = await ask('endpoint', 'hashkv', '-w=json');
  const [hashed] = JSON.parse(hashes) as [{ HashKV: { hash: number } }];
  return { keys: field('Count'), revision: field('Revision'), hash: hashed.HashKV.hash };
}

for (const kind of ['etcd-ts', 'etcd'] satisfies ServerKind[]) {
  test(`a new cluster begins with a backup of ${kind}, users and all`, limit, async (t) => {
    const world = new DbWorld(t);
    const member = await world.member(kind, 'source');
    await world.start(member);
    await fill(world, member);
    const place = `${world.folder}/backups/`;
    const from = [`--endpoints=${member.endpoint}`, '--user=root:secret'];
    await world.run('etcd-ts', 'backup', 'save', '--verify', ...from, place);
    await member.kill('SIGKILL');
    const [backup] = await listed(world, place);
    assert.ok(backup);
    const spec = [`bootstrap: { restore: { path: ${place} } }`];
    await withUp({ size: 1, spec }, async (up) => {
      const [endpoint = ''] = up.status().endpoints;
      const figures = await figuresOf(world, endpoint, '--user=root:secret');
      assert.equal(figures.keys, backup.keys);
      assert.equal(figures.revision, startOf(up));
      assert.notEqual(idOf(up), backup.clusterId);
      const unnamed = world.run('etcdctl', `--endpoints=${endpoint}`, ...patience, 'get', 'a');
      await assert.rejects(unnamed, /user name/);

      // Adding a member needs the root role, which proves that the operator has logged in.
      const advice = "Put root's password into Secret up-root";
      await until(advice, () => up.outputTail(100).includes(advice));
      const folder = join(up.folder, 'data', 'secrets', 'up-root');
      mkdirSync(folder, { recursive: true });
      writeFileSync(join(folder, 'password'), 'secret');
      up.writeManifest(2, [...spec, 'auth: { enabled: true }']);
      await up.settled(2);
    });
  });
}

test('a new cluster begins with one prefix, closed, once its typo is mended', limit, async (t) => {
  const world = new DbWorld(t);
  const member = await world.member('etcd', 'source');
  await world.start(member);
  for (const key of ['/a/1', '/a/2', '/b/HIDDEN']) await world.etcdctl(member, 'put', key, 'x');
  await world.etcdctl(member, 'user', 'add', 'HIDDEN:word');
  await world.etcdctl(member, 'user', 'add', 'root:secret');
  await world.etcdctl(member, 'auth', 'enable');
  const place = `${world.folder}/backups/`;
  const from = [`--endpoints=${member.endpoint}`, '--user=root:secret'];
  await world.run('etcd-ts', 'backup', 'save', ...from, place);
  await member.kill('SIGKILL');
  const specOf = (prefix: string) => [
    'auth: { enabled: true }',
    `bootstrap: { restore: { path: ${place}, keys: { prefix: ${prefix} } } }`,
  ];
  await withUp({ size: 1 }, async (up) => {
    await up.stop();
    const data = join(up.folder, 'data');
    rmSync(data, { recursive: true });
    up.writeManifest(2, specOf('/A/'));
    await up.run([]);
    await until('the refusal', () => up.outputTail(100).includes('no key has the prefix "/A/"'));
    up.writeManifest(2, specOf('/a/'));
    await up.settled(2);
    const password = readFileSync(join(data, 'secrets', 'up-root', 'password'), 'utf8');
    const root = `--user=root:${password}`;
    for (const endpoint of up.status().endpoints) {
      const { keys, revision } = await figuresOf(world, endpoint, root);
      assert.deepEqual([keys, revision], [2, startOf(up)]);
      await assert.rejects(figuresOf(world, endpoint), /user name/);
    }
    const { keys, clusterID } = recordedStatus(up)?.restored ?? {};
    assert.deepEqual([keys, clusterID], [2, idOf(up)]);
    assert.deepEqual(foundInFiles(data, /HIDDEN|\/a\/2/g), ['/a/2']);
  });
});

test('a new cluster begins with a backup on S3', {
  skip: skip || missingS3(),
  timeout: 900_000,
}, async (t) => {
  const world = new DbWorld(t);
  const member = await world.member('etcd-ts', 'source');
  await world.start(member);
  await world.etcdctl(member, 'put', 'a', 'saved');
  const server = await S3Server.start(t, world);
  const endpoint = `http://127.0.0.1:${server.port}`;
  const from = [`--endpoints=${member.endpoint}`, `--s3-endpoint=${endpoint}`];
  const saved = await ended(backupCommand(world, ['save', ...from, `s3://${bucket}/main/`]));
  assert.equal(saved.code, 0, saved.output);
  const destination = `{ s3: { bucket: ${bucket}, endpoint: "${endpoint}" }, prefix: main }`;
  const spec = [`bootstrap: { restore: { destination: ${destination} } }`];
  await withUp({ size: 1, spec, env: s3Variables(world) }, async (up) => {
    const [url = ''] = up.status().endpoints;
    const get = ['get', 'a', '--print-value-only'];
    const value = await world.run('etcdctl', `--endpoints=${url}`, ...patience, ...get);
    assert.equal(value.trim(), 'saved');
  });
});

/** Runs three members with a backup that predates the last write. */
async function withBackup(t: TestContext, body: (found: Found) => Promise<void>): Promise<void> {
  const world = new DbWorld(t);
  await withUp({ size: 3 }, async (up) => {
    const [endpoint = ''] = up.status().endpoints;
    const ctl = async (...args: readonly string[]): Promise<string> =>
      (await world.run('etcdctl', `--endpoints=${endpoint}`, ...args)).trim();
    await ctl('put', 'a', 'good');
    const place = `${world.folder}/backups/`;
    await world.run('etcd-ts', 'backup', 'save', `--endpoints=${endpoint}`, place);
    const [backup] = await listed(world, place);
    assert.ok(backup);
    const name = backup.location.slice(place.length).replace('.snapshot', '');
    await ctl('put', 'a', 'bad');
    await body({ world, up, ctl, place, name, keys: backup.keys, revision: backup.revision });
  });
}

type Found = {
  readonly world: DbWorld;
  readonly up: UpCluster;
  readonly ctl: (...args: readonly string[]) => Promise<string>;
  readonly place: string;
  readonly name: string;
  readonly keys: number;
  readonly revision: number;
};

test('a running cluster goes back to a backup, once, and keeps what it had', limit, async (t) => {
  await withBackup(t, async ({ world, up, ctl, place, name, keys, revision }) => {
    const former = idOf(up);
    const restore = `restore: { replaces: "${former}", path: ${place}, name: ${name} }`;
    const before = up.status().endpoints;
    up.writeManifest(3, [restore]);
    await until('another cluster', () => idOf(up) !== former);
    await until('three members', () => up.status().phase === 'Healthy');
    await up.settled(3);
    assert.equal(await ctl('get', 'a', '--print-value-only'), 'good');
    assert.deepEqual(up.status().endpoints, before);
    const figures = await Promise.all(before.map((endpoint) => figuresOf(world, endpoint)));
    assert.equal(recordedStatus(up)?.restored?.revision, revision);
    for (const one of figures) {
      assert.deepEqual(one, { keys, revision: startOf(up), hash: figures[0]?.hash });
    }
    const kept = readdirSync(join(up.folder, 'data', `replaced-${former}`)).sort();
    assert.deepEqual(kept, ['up-0', 'up-1', 'up-2']);

    await t.test('the next run does not do it again', async () => {
      await ctl('put', 'a', 'newer');
      const restored = idOf(up);
      await up.stop();
      await up.run([]);
      await up.settled(3);
      assert.equal(await ctl('get', 'a', '--print-value-only'), 'newer');
      assert.equal(idOf(up), restored);
    });
  });
});

test('a bad backup is reported, and no member is affected', limit, async (t) => {
  await withBackup(t, async ({ up, ctl, place, name }) => {
    const former = idOf(up);
    const file = `${place}${name}.snapshot`;
    const bytes = readFileSync(file);
    bytes[5_000] = (bytes[5_000] ?? 0) ^ 1;
    writeFileSync(file, bytes);
    const pids = (): readonly unknown[] => up.status().members.map(({ pid }) => pid);
    const before = pids();
    const restore = `restore: { replaces: "${former}", path: ${place}, name: ${name} }`;
    up.writeManifest(3, [restore]);
    const cause = /has stopped no member: .*its checksum is not the one/;
    await until('the cause', () => cause.test(up.outputTail(100)));
    assert.deepEqual(pids(), before);
    await ctl('put', 'a', 'newer');
    up.writeManifest(3);
    await until('it is well', () => up.status().phase === 'Healthy');
    assert.deepEqual(pids(), before);
    assert.equal(await ctl('get', 'a', '--print-value-only'), 'newer');
    assert.equal(idOf(up), former);
    const left = readdirSync(join(up.folder, 'data')).filter((one) => one.startsWith('re'));
    assert.deepEqual(left, []);
  });
});

test(
  'a cluster is restored to a time, a revision or the end, if that is reachable',
  limit,
  async (t) => {
    const world = new DbWorld(t);
    const place = `${world.folder}/backups/`;
    const ctl = async (up: UpCluster, ...args: readonly string[]): Promise<string> =>
      await world.run('etcdctl', `--endpoints=${up.status().endpoints[0]}`, ...patience, ...args);
    const valueIn = async (up: UpCluster) =>
      (await ctl(up, 'get', 'a', '--print-value-only')).trim();
    await withUp({ size: 1 }, async (up) => {
      await using stream = startStream(up.status().endpoints.join(), place);
      await until('the first snapshot', async () => (await listed(world, place)).length > 0);
      const times: string[] = [];
      for (const revision of [2, 3, 4]) {
        await ctl(up, 'put', 'a', `at ${revision}`);
        await untilWritten(place, revision);
        times.push(lastTime(place));
      }
      await stream.stop();
      const former = idOf(up);
      const restoreTo = (point: string): void =>
        up.writeManifest(1, [`restore: { replaces: "${former}", path: ${place}, ${point} }`]);
      const pid = up.status().members[0]?.pid;
      restoreTo('toRevision: 5');
      await until('the refusal', () =>
        /stopped no member: .* that can is 4/.test(up.outputTail(100)),
      );
      assert.equal(up.status().members[0]?.pid, pid);
      restoreTo(`toTime: ${times[1]}`);
      await until('another cluster', () => idOf(up) !== former);
      await up.settled(1);
      assert.equal(await valueIn(up), 'at 3');

      // A second attempt at an earlier point must not reuse the revisions of the first.
      const [second, reached] = [idOf(up), startOf(up)];
      const earlier = `path: ${place}, clusterID: "${former}", toRevision: 2`;
      up.writeManifest(1, [`restore: { replaces: "${second}", ${earlier} }`]);
      await until('a third cluster', () => idOf(up) !== second);
      await up.settled(1);
      assert.equal(await valueIn(up), 'at 2');
      const { revision } = await figuresOf(world, up.status().endpoints.join());
      assert.ok(revision >= reached + revisionBump);
    });
    // Two rebuilds from one manifest, which names no point. The second knows nothing of the first.
    const spec = [`bootstrap: { restore: { path: ${place} } }`];
    const starts: number[] = [];
    for (const _ of [1, 2]) {
      await withUp({ size: 1, spec }, async (up) => {
        assert.equal(await valueIn(up), 'at 4');
        starts.push(startOf(up));
      });
    }
    assert.ok((starts[1] ?? 0) > (starts[0] ?? 0) + 1_000, starts.join());
  },
);

test('up and status explain a restore, and a running stream follows it', limit, async (t) => {
  const world = new DbWorld(t);
  const place = `${world.folder}/backups/`;
  await withUp({ size: 1 }, async (up) => {
    const endpoint = up.status().endpoints.join();
    const put = () => world.run('etcdctl', `--endpoints=${endpoint}`, ...patience, 'put', 'a', 'b');
    const printed = (words: string) => until(words, () => up.outputTail(200).includes(words));
    symlinkSync('data', join(up.folder, '.etcd-ts'));
    const status = (): string =>
      spawnSync(etcdTs, ['status'], {
        cwd: up.folder,
        encoding: 'utf8',
      }).stdout.replace(/\s+/g, ' ');
    const restore = (id: string, point: string): void =>
      up.writeManifest(1, [`restore: { replaces: "${id}", path: ${place}, ${point} }`]);
    await using stream = startStream(endpoint, place);
    await stream.waitFor('saved ');
    await put();
    await untilWritten(place, 2);
    const former = idOf(up);

    up.writeManifest(1, ['sise: 3']);
    await until('the rejection', () => /^The manifest is NOT .*sise/.test(status()));
    restore('abc', 'latest: true');
    await printed(`is for cluster abc, and this is ${former}`);
    restore(former, 'toTime: "2999-01-01T00:00:00Z"');
    await printed(
      '--latest takes everything there is; edit spec.restore (--latest is "latest: true"',
    );
    await until('the refusal', () => /^The manifest is NOT .*stopped no member/.test(status()));
    assert.equal(up.outputTail(200).match(/takes everything/g)?.length, 1);

    restore(former, 'toRevision: 2');
    await printed('was restored to revision 2 from ');
    await printed('kept until you remove it: rm ');
    await until('health', () => status().startsWith('The cluster is healthy'));
    await until('a second snapshot', async () => (await listed(world, place)).length > 1);
    await put();
    await untilWritten(place, startOf(up) + 1);
    assert.equal(await stream.stop(), 0);
    const formerEnd = [`--cluster-id=${former}`, `--data-dir=${world.path('former')}`];
    const past = await world.try(
      'etcd-ts',
      'backup',
      'restore',
      place,
      '--to-revision=3',
      ...formerEnd,
    );
    assert.match(past.stderr, /the last one that can is 2$/m);
    restore('def', 'latest: true');
    await printed(`is for cluster def, and this is ${idOf(up)}`);
  });
});

test('an encrypted backup without its key asks for identityFile', limit, async (t) => {
  const world = new DbWorld(t);
  const place = `${world.folder}/backups/`;
  const key = await generateIdentity();
  const advice = /is encrypted to .*: give a private key with .*for etcd-ts up, identityFile/;
  await withUp({ size: 1 }, async (up) => {
    const flags = [
      `--endpoints=${up.status().endpoints.join()}`,
      `--encrypt-to=${await identityToRecipient(key)}`,
    ];
    await world.run('etcd-ts', 'backup', 'save', place, ...flags);
    const former = idOf(up);
    const restore = `replaces: "${former}", path: ${place}, toRevision: 1`;
    up.writeManifest(1, [`restore: { ${restore} }`]);
    await until('the advice', () => advice.test(up.outputTail(100)));
    assert.doesNotMatch(up.outputTail(100), /--identity-file|AGE_IDENTITY/);
    writeFileSync(world.path('key'), key);
    up.writeManifest(1, [`restore: { ${restore}, identityFile: ${world.path('key')} }`]);
    await until('another cluster', () => idOf(up) !== former);
    await up.settled(1);

    up.writeManifest(1, [`bootstrap: { restore: { path: ${place} } }`]);
    await up.stop();
    rmSync(join(up.folder, 'data'), { recursive: true });
    await up.run([]);
    await until('the advice to a new cluster', () =>
      /\(pid \d+\) ended: .*identityFile/.test(up.outputTail(100)),
    );
  });
});
