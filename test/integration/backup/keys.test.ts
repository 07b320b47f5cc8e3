/** Export and import of one prefix as readable JSON lines. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { EtcdClient } from '../../support/etcd-client.ts';
import type { MemberProcess } from '../../support/processes/member-process.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import type { CommandResult } from '../../support/processes/process-cluster.ts';
import { DbWorld } from '../../support/storage/db-fixture.ts';
import { grant, txn } from './streamed-writes.ts';

const skip = missingPeers('etcdctl');

type World = {
  readonly world: DbWorld;
  readonly member: MemberProcess;
  readonly client: EtcdClient;
  readonly file: string;
  readonly backup: (...args: readonly string[]) => Promise<CommandResult>;
};

async function start(t: TestContext): Promise<World> {
  const world = new DbWorld(t);
  const member = await world.member('etcd-ts', 'source');
  await world.start(member);
  const client = new EtcdClient(member.endpoint);
  t.after(() => client.close());
  const endpoint = `--endpoints=${member.endpoint}`;
  const backup: World['backup'] = (...args) => world.try('etcd-ts', 'backup', ...args, endpoint);
  return { world, member, client, file: world.path('a.jsonl'), backup };
}

const putOf = (key: string | Buffer, value: string | Buffer) => ({
  requestPut: { key: Buffer.from(key as string), value: Buffer.from(value as string) },
});

async function keysBelow(client: EtcdClient, prefix: string): Promise<Record<string, string>> {
  const rangeEnd = Buffer.from(prefix);
  rangeEnd[rangeEnd.length - 1] = (rangeEnd.at(-1) ?? 0) + 1;
  const { kvs } = await client.range({ key: Buffer.from(prefix), rangeEnd });
  return Object.fromEntries(
    kvs.map(({ key, value }) => [
      Buffer.from(key.subarray(prefix.length)).toString('latin1'),
      Buffer.from(value).toString('latin1'),
    ]),
  );
}

test('binary keys are exported at one revision and imported under another prefix', {
  skip,
}, async (t) => {
  const { client, file, backup } = await start(t);
  const odd = Buffer.concat([Buffer.from('/a/'), Buffer.of(0xff, 0, 0x0a)]);
  await txn(client, [
    putOf('/a/text', 'grüße\u2028"\n'),
    putOf('/a/empty', ''),
    putOf('/a/bytes', Buffer.of(0, 0xff, 0x80)),
    putOf(odd, 'x'),
    putOf('/b/other', 'stays'),
  ]);
  const large = Array.from({ length: 9 }, (_, i) => putOf(`/a/large${i}`, `${i}`.repeat(900_000)));
  for (const one of large) await txn(client, [one]);
  const before = await keysBelow(client, '/a/');
  const exported = await backup('export', '--prefix=/a/', file);
  assert.equal(exported.code, 0, exported.stderr);
  assert.match(exported.stderr, /^exported 13 keys as they were at revision 11\n$/);
  const lines = readFileSync(file, 'utf8').split('\n');
  assert.match(lines[0] ?? '', /^\{"format":"etcd-ts keys 1",.*"revision":11,"prefix":"\/a\/"\}$/);
  assert.ok(lines.some((line) => line.includes('"key":"/a/text","value":"grüße')));
  assert.ok(lines.some((line) => line.includes('"key":"/a/bytes","valueBase64":"AP+A"')));

  const dry = await backup('import', '--to-prefix=/c/', '--dry-run', file);
  assert.equal(dry.stdout, '13 new, 0 with another value, 0 the same\n');
  assert.deepEqual(await keysBelow(client, '/c/'), {});
  const imported = await backup('import', '--to-prefix=/c/', file);
  assert.equal(imported.code, 0, imported.stderr);
  assert.deepEqual(await keysBelow(client, '/c/'), before);
  assert.deepEqual(await keysBelow(client, '/b/'), { other: 'stays' });
  // Repeating the import changes nothing.
  const { header } = await client.status();
  await backup('import', '--to-prefix=/c/', file);
  assert.equal((await client.status()).header?.revision, header?.revision);
});

test('changed keys are overwritten or deleted only on request', {
  skip,
}, async (t) => {
  const { client, file, backup } = await start(t);
  const count = 300;
  const all = Array.from({ length: count }, (_, i) => putOf(`/a/${i}`, 'old'));
  for (let at = 0; at < count; at += 100) await txn(client, all.slice(at, at + 100));
  const before = await keysBelow(client, '/a/');
  assert.equal((await backup('export', '--prefix=/a/', file)).code, 0);
  await txn(client, [
    putOf('/a/7', 'new'),
    putOf('/a/more', 'new'),
    putOf('/b/more', 'new'),
    { requestDeleteRange: { key: Buffer.from('/a/1') } },
  ]);
  const changed = await keysBelow(client, '/a/');

  const refused = await backup('import', file);
  assert.equal(refused.code, 1);
  assert.match(refused.stderr, /1 key has another value in the cluster, such as "\/a\/7"/);
  assert.deepEqual(await keysBelow(client, '/a/'), changed);

  const dry = await backup('import', '--overwrite', '--delete-others', '--dry-run', file);
  assert.equal(dry.stdout, '1 new, 1 with another value, 298 the same, 1 other to delete\n');
  assert.deepEqual(await keysBelow(client, '/a/'), changed);

  for (const flag of ['--prefix=/', '--prefix=/b/', '--prefix=/a/m', '--to-prefix=']) {
    assert.equal((await backup('import', '--overwrite', '--delete-others', flag, file)).code, 1);
  }
  assert.deepEqual(await keysBelow(client, '/a/'), changed);

  assert.equal((await backup('import', '--overwrite', file)).code, 0);
  assert.deepEqual(await keysBelow(client, '/a/'), { ...before, more: 'new' });
  assert.equal((await backup('import', '--delete-others', file)).code, 0);
  assert.deepEqual(await keysBelow(client, '/a/'), before);
  assert.deepEqual(await keysBelow(client, '/b/'), { more: 'new' });
});

test('nothing is imported from a truncated or invalid file', { skip }, async (t) => {
  const { client, file, backup } = await start(t);
  await txn(client, [putOf('/a/1', 'x'), putOf('/a/2', 'x')]);
  await backup('export', '--prefix=/a/', file);
  await txn(client, [{ requestDeleteRange: { key: Buffer.from('/a/1') } }]);
  const whole = readFileSync(file, 'utf8');
  const lines = whole.trimEnd().split('\n');
  for (const [text, why] of [
    [lines.slice(0, -1).join('\n'), /it is cut short: its last line is missing/],
    [lines.slice(1).join('\n'), /it is not an export of keys/],
    [whole.replace('"value":"x"', '"value":7'), /line 2: it has no value as text or in base64/],
    [whole.replace('/a/2', '/c/2'), /line 3: the key "\/c\/2" lacks the export's prefix/],
    [whole.replace('/a/2', '/a/1'), /the file has the key "\/a\/1" twice/],
    ['', /it is not an export of keys/],
  ] as const) {
    writeFileSync(file, text);
    const { code, stderr } = await backup('import', file);
    assert.match(stderr, why);
    assert.equal(code, 1);
    assert.deepEqual(await keysBelow(client, '/a/'), { 2: 'x' });
  }
  const missing = await backup('export', '--prefix=/a/', '--rev=999', `${file}.new`);
  assert.match(missing.stderr, /future revision/);
  assert.equal(existsSync(`${file}.new`), false);
});

test('a key that had a lease gets one that expires, or is left out', { skip }, async (t) => {
  const { world, member, client, file, backup } = await start(t);
  const ctl = (...args: string[]): Promise<string> => world.etcdctl(member, ...args);
  const leaseOf = async (key: string): Promise<bigint | undefined> =>
    (await client.range({ key: Buffer.from(key) })).kvs[0]?.lease;
  const ttlOf = async (key: string): Promise<string | undefined> =>
    /TTL\((\d+)s/.exec(
      await ctl('lease', 'timetolive', `${(await leaseOf(key))?.toString(16)}`),
    )?.[1];
  const held = (await ctl('lease', 'grant', '600')).split(' ')[1];
  for (const key of ['/a/1', '/a/2']) await ctl('put', key, 'x', `--lease=${held}`);
  await ctl('put', '/a/3', 'x');
  await backup('export', '--prefix=/a/', file);

  const copied = await backup('import', '--to-prefix=/b/', '--max-txn-ops=1', file);
  assert.match(copied.stderr, /^2 keys have new leases/);
  assert.deepEqual([await ttlOf('/b/1'), await leaseOf('/b/3')], ['600', 0n]);
  assert.equal(await leaseOf('/b/1'), await leaseOf('/b/2'));
  assert.notEqual(await leaseOf('/b/1'), await leaseOf('/a/1'));

  // A key that is overwritten stays with its holder.
  await ctl('put', '/a/1', 'changed', '--ignore-lease');
  assert.equal((await backup('import', '--overwrite', file)).stderr, '');
  assert.deepEqual([await client.get('/a/1'), await leaseOf('/a/1')], ['x', BigInt(`0x${held}`)]);

  // Earlier releases wrote no TTL, and etcdctl's JSON has a decimal lease.
  const old = readFileSync(file, 'utf8').replaceAll(',"ttl":600', '');
  const more =
    '{"key":"/a/4","value":"","lease":7587869165226917000}\n{"key":"/a/5","value":"","lease":0}\n';
  writeFileSync(file, old + more);
  const partial = await backup('import', '--to-prefix=/c/', file);
  assert.match(partial.stderr, /^leaving out 3 keys with a lease of unknown TTL, such as "\/c\/1"/);
  assert.deepEqual(await keysBelow(client, '/c/'), { 3: 'x', 5: '' });
  await backup('import', '--to-prefix=/c/', '--lease-ttl=1h', file);
  assert.deepEqual([await ttlOf('/c/1'), await ttlOf('/c/4')], ['3600', '3600']);
});

test('a key that is left alone keeps its lease, and is not counted', { skip }, async (t) => {
  const { client, file, backup } = await start(t);
  const lease = await grant(client, 600);
  const leased = (key: string) => ({ requestPut: { ...putOf(key, 'x').requestPut, lease } });
  await txn(client, [leased('/a/1'), leased('/a/2')]);
  await backup('export', '--prefix=/a/', file);
  assert.equal((await backup('import', '--overwrite', file)).stderr, '');
  await txn(client, [{ requestDeleteRange: { key: Buffer.from('/a/2') } }]);
  assert.match((await backup('import', file)).stderr, /^1 key has a new lease/);
  assert.equal((await client.range({ key: Buffer.from('/a/1') })).kvs[0]?.lease, lease);
});

test('an export takes all keys without --prefix, and none with an empty one', async (t) => {
  const { client, backup } = await start(t);
  await client.put('/other/1', 'secret');
  const refused = await backup('export', '--prefix=', '-');
  assert.match(refused.stderr, /--prefix is empty/);
  assert.equal(refused.stdout, '');
  assert.match((await backup('export', '-')).stdout, /secret/);
});

test('an import into a cluster with a lower revision says so before it writes', async (t) => {
  const [source, target] = [await start(t), await start(t)];
  for (let i = 0; i < 3; i += 1) await source.client.put('/a/1', `${i}`);
  await source.backup('export', '--prefix=/a/', source.file);
  const warning =
    /revision 1 is below the export's 4.*stay silent.*restore --key-prefix.*backup rewind/s;
  assert.match((await target.backup('import', '--dry-run', source.file)).stderr, warning);
  assert.match((await target.backup('import', source.file)).stderr, warning);
  for (let i = 0; i < 2; i += 1) await target.client.put('/a/1', 'other');
  assert.equal((await target.backup('import', '--overwrite', source.file)).stderr, '');
});
