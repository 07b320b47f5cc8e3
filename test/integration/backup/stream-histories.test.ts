/** Streams that cannot simply resume: compacted history, restored clusters, a second stream. */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { maybeParseRefusal } from '../../../src/base/reports/restore-refusal.ts';
import { EtcdClient } from '../../support/etcd-client.ts';
import type { MemberProcess, ServerKind } from '../../support/processes/member-process.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { DbWorld } from '../../support/storage/db-fixture.ts';
import { until } from '../../support/until.ts';
import { listed, patience } from './backup-commands.ts';
import {
  assertRestores,
  compact,
  grant,
  lastTime,
  startStream,
  truthAt,
  txn,
  untilWritten,
} from './streamed-writes.ts';

const skip = missingPeers('etcd', 'etcdctl');

const putOf = (key: string, value: string, lease = 0n) => ({
  requestPut: { key: Buffer.from(key), value: Buffer.from(value), lease },
});

/** One put for each value; returns the last revision. */
async function put(member: MemberProcess, key: string, ...values: string[]): Promise<number> {
  const client = new EtcdClient(member.endpoint);
  let revision = 0;
  for (const value of values) revision = await txn(client, [putOf(key, value)]);
  client.close();
  return revision;
}

async function untilSaved(world: DbWorld, place: string, count: number): Promise<void> {
  await until(`${count} backups`, async () => (await listed(world, place)).length >= count);
}

test('changes compacted while no stream ran are reported as a gap, never bridged', {
  skip,
}, async (t) => {
  const world = new DbWorld(t);
  const place = world.path('backups');
  const member = await world.member('etcd-ts', 'source');
  await world.start(member);
  await put(member, 'a', '1', '2');
  await using first = startStream(member.endpoint, place);
  await untilSaved(world, place, 1);
  const last = await put(member, 'a', '3', '4');
  const before = await truthAt(world, member, last);
  await untilWritten(place, last);
  await first[Symbol.asyncDispose]();
  const compacted = await put(member, 'a', '5', '6', '7', '8');
  const client = new EtcdClient(member.endpoint);
  await compact(client, compacted);
  client.close();
  await put(member, 'a', '9');

  await using second = startStream(member.endpoint, place);
  await second.waitFor('the changes so far cannot be continued: the cluster has compacted');
  await untilSaved(world, place, 2);
  const end = await put(member, 'a', '10');
  const after = await truthAt(world, member, end);
  await untilWritten(place, end);
  assert.equal(await second.stop(), 0);

  const dataDir = world.path('restored');
  const restore = ['backup', 'restore', place, `--data-dir=${dataDir}`];
  const refused = await world.try('etcd-ts', ...restore, `--to-revision=${last + 1}`);
  const missing = `revisions ${last + 1} to ${compacted - 1} are missing`;
  assert.ok(refused.stderr.includes(missing), refused.stderr);
  assert.ok(refused.stderr.includes(`are ${last} and ${compacted}`), refused.stderr);
  assert.equal(refused.code, 1);
  assert.equal(existsSync(dataDir), false);
  await assertRestores(world, place, before);
  await assertRestores(world, place, after);
});

test('a restored cluster starts a new history, and both can be restored', {
  skip,
}, async (t) => {
  const world = new DbWorld(t);
  const place = world.path('backups');
  const member = await world.member('etcd-ts', 'source');
  await world.start(member);
  await using stream = startStream(member.endpoint, place);
  await untilSaved(world, place, 1);
  const good = await put(member, 'a', '1', '2');
  await untilWritten(place, good);
  const goodTime = lastTime(place);
  const bad = await put(member, 'a', 'bad', 'worse', 'worst');
  await untilWritten(place, bad);
  const badTruth = await truthAt(world, member, bad);
  const badTime = lastTime(place);
  await member.kill('SIGKILL');

  // The restored member replaces the former one and has the same ids.
  const restored = await world.member('etcd-ts', 'again', { like: member });
  const flags = [...world.restoreFlags(restored), '--bump-revision=0'];
  await world.run('etcd-ts', 'backup', 'restore', place, `--to-time=${goodTime}`, ...flags);
  await world.start(restored);
  await stream.waitFor(`the cluster is at revision ${good} and was at ${bad} before`);
  await untilSaved(world, place, 2);
  const end = await put(restored, 'a', 'better', 'better', 'better', 'best');
  assert.ok(end > bad);
  await untilWritten(place, end);
  const endTruth = await truthAt(world, restored, end);
  const sameNumber = await truthAt(world, restored, bad);
  assert.equal(await stream.stop(), 0);
  await restored.kill('SIGKILL');

  await assertRestores(world, place, endTruth, '--latest');
  const dataDir = `--data-dir=${world.path('refused')}`;
  const refused = await world.try(
    'etcd-ts',
    'backup',
    'restore',
    place,
    `--to-revision=${bad}`,
    dataDir,
  );
  const commands = [...refused.stderr.matchAll(/backup restore \S+ (--history.*)/g)];
  assert.equal(commands.length, 2, refused.stderr);
  for (const [at, truth] of [badTruth, sameNumber].entries()) {
    await assertRestores(world, place, truth, commands[at]?.[1]);
  }
  await assertRestores(world, place, badTruth, `--to-time=${badTime}`);
});

test('a second stream refuses to start, but resumes from a killed one', { skip }, async (t) => {
  const world = new DbWorld(t);
  const place = world.path('backups');
  const member = await world.member('etcd-ts', 'source');
  await world.start(member);
  await using first = startStream(member.endpoint, place);
  await first.waitFor('following');
  await using second = startStream(member.endpoint, place);
  assert.equal(await second.ended(), 1);
  assert.match(second.output, /another stream writes to .*: process \d+ on /);
  await first[Symbol.asyncDispose]();
  await using third = startStream(member.endpoint, place);
  await third.waitFor('following');
  assert.equal(await third.stop(), 0);
  assert.deepEqual(
    readdirSync(place).filter((name) => name.endsWith('.streaming')),
    [],
  );
});

for (const kind of ['etcd-ts', 'etcd'] satisfies ServerKind[]) {
  test(`changes of ${kind} come back with their leases, and damage is found`, {
    skip,
  }, async (t) => {
    const world = new DbWorld(t);
    const place = world.path('backups');
    const member = await world.member(kind, 'source');
    await world.start(member);
    await using stream = startStream(member.endpoint, place);
    await untilSaved(world, place, 1);
    const client = new EtcdClient(member.endpoint);
    const lease = await grant(client, 6_000);
    const revision = await txn(client, [putOf('leased', 'x', lease), putOf('other', 'y')]);
    client.close();
    await untilWritten(place, revision);
    await put(member, 'other', 'z');
    const last = await put(member, 'other', 'at the end');
    await untilWritten(place, last);
    assert.equal(await stream.stop(), 0);
    const truth = await truthAt(world, member, last);
    await member.kill('SIGKILL');
    await assertRestores(world, place, truth, '--latest');

    const restored = await world.member('etcd-ts', 'restored');
    const flags = world.restoreFlags(restored);
    await world.run('etcd-ts', 'backup', 'restore', place, '--latest', ...flags);
    await world.start(restored);
    const ttl = await world.etcdctl(restored, 'lease', 'timetolive', lease.toString(16), '--keys');
    assert.match(ttl, /granted with TTL\(6000s\).*attached keys\(\[leased\]\)/);

    assert.match(await world.run('etcd-ts', 'backup', 'list', place), /^changes .* to /m);
    const verified = await world.run('etcd-ts', 'backup', 'verify', place);
    assert.match(verified, new RegExp(`^verified changes: revisions \\d+ to ${last}, `, 'm'));
    const files = readdirSync(place).filter((name) => name.endsWith('.gz'));
    const [file = ''] = files.slice(-1);
    const bytes = readFileSync(`${place}/${file}`);
    bytes[bytes.length >> 1] = (bytes[bytes.length >> 1] ?? 0) ^ 1;
    writeFileSync(`${place}/${file}`, bytes);
    const damaged = await world.try('etcd-ts', 'backup', 'verify', place);
    assert.equal(damaged.code, 2);
    assert.ok(damaged.stderr.includes(file), damaged.stderr);
  });
}

test('a time whose changes were pruned or lost is refused', { skip }, async (t) => {
  const world = new DbWorld(t);
  const place = world.path('backups');
  const member = await world.member('etcd-ts', 'source');
  await world.start(member);
  await using stream = startStream(member.endpoint, place);
  await untilSaved(world, place, 1);
  await untilWritten(place, await put(member, 'a', '1'));
  const lost = await put(member, 'a', '2');
  await untilWritten(place, lost);
  const time = lastTime(place);
  await untilWritten(place, await put(member, 'a', '3'));
  await stream.stop();
  rmSync(`${place}/${readdirSync(place).find((name) => name.includes(`.${lost}-${lost}.`))}`);
  const dataDir = world.path('restored');
  const { stderr } = await world.try(
    'etcd-ts',
    'backup',
    'restore',
    place,
    `--to-time=${time}`,
    `--data-dir=${dataDir}`,
  );
  assert.match(stderr, new RegExp(`revisions ${lost} to ${lost} were pruned or lost`));
  assert.equal(existsSync(dataDir), false);
});

test('the backups of a restored cluster verify, generation after generation', {
  skip,
}, async (t) => {
  const world = new DbWorld(t);
  let member = await world.member('etcd-ts', 'generation-0');
  for (const generation of [1, 2, 3]) {
    await world.start(member);
    const revision = await put(member, 'a', '1', '2');
    await put(member, 'a', '3');
    const place = world.path(`backups-${generation}`);
    await world.run(
      'etcd-ts',
      'backup',
      'save',
      '--verify',
      `--endpoints=${member.endpoint}`,
      place,
    );
    await member.kill('SIGKILL');
    member = await world.member('etcd-ts', `generation-${generation}`);
    const flags = [`--to-revision=${revision}`, '--bump-revision=1000000000', '--mark-compacted'];
    await world.run('etcd-ts', 'backup', 'restore', place, ...flags, ...world.restoreFlags(member));
  }
});

for (const kind of ['etcd-ts', 'etcd'] satisfies ServerKind[]) {
  test(`an emptied ${kind} is another history, and a quiet, compacted one is saved`, {
    skip,
  }, async (t) => {
    const world = new DbWorld(t);
    const place = world.path('backups');
    const first = await world.member(kind, 'first');
    const save = [
      'backup',
      'save',
      '--verify',
      `--endpoints=${first.endpoint}`,
      place,
      ...patience,
    ];
    const saveCompacted = async (member: MemberProcess, ...values: string[]): Promise<number> => {
      const revision = await put(member, 'a', ...values);
      await world.etcdctl(member, 'compact', '--physical', String(revision));
      await world.run('etcd-ts', ...save, '--keep=1');
      return revision;
    };
    await world.start(first);
    await saveCompacted(first, '1', '2');
    await first.stop();
    await world.start(first);
    const lost = await saveCompacted(first, '3');
    assert.equal((await listed(world, place)).length, 1, 'a restart begins no history');
    await first.kill('SIGKILL');

    // It has the same ids, and passes the lost revisions before anything looks at it.
    const emptied = await world.member(kind, 'emptied', { like: first });
    await world.start(emptied);
    await saveCompacted(emptied, 'v', 'w', 'x', 'y', 'z');
    const [before, after] = await listed(world, place);
    assert.equal(before?.revision, lost);
    assert.notEqual(before?.history, after?.history);
    const restore = [
      'backup',
      'restore',
      place,
      '--latest',
      `--data-dir=${world.path('restored')}`,
    ];
    const refused = await world.try('etcd-ts', ...restore);
    assert.equal(refused.code, 1);
    assert.ok(refused.stderr.includes(`--history=${before?.history} --latest`), refused.stderr);
    const inPod = await world.try('etcd-ts', ...restore, `--result-file=${world.path('result')}`);
    const newestFirst = `manifest: history: "${after?.history}".*; history: "${before?.history}"`;
    assert.match(inPod.stderr, new RegExp(newestFirst));
    const { choices = [] } = maybeParseRefusal(readFileSync(world.path('result'), 'utf8')) ?? {};
    assert.deepEqual(
      choices.map(({ history }) => [history.id, history.revision]),
      [after, before].map((one) => [one?.history, one?.revision]),
    );
    assert.doesNotMatch(inPod.stderr, /--history/);
    await world.run('etcd-ts', 'backup', 'prune', place, `--drop-history=${after?.history}`);
    assert.match(await world.run('etcd-ts', ...restore), new RegExp(`, revision ${lost + 1e9}\\n`));
  });
}
