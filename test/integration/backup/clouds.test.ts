/** Every command, as a process, against an emulator of each cloud. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EtcdClient } from '../../support/etcd-client.ts';
import { forward, ScriptedCloud } from '../../support/network/scripted-cloud.ts';
import { DbWorld } from '../../support/storage/db-fixture.ts';
import { until } from '../../support/until.ts';
import type { ListedBackup } from './backup-commands.ts';
import { azure, commandVariables, emulators } from './cloud-emulators.ts';
import { backupCommand, bucket, ended } from './s3-server.ts';

for (const emulator of emulators) {
  test(`every command works on ${emulator.name}`, { skip: emulator.missing }, async (t) => {
    const world = new DbWorld(t);
    const { port, keys } = await emulator.start(t, world);
    using front = await ScriptedCloud.start((asked) => forward(port, asked));
    const member = await world.member('etcd-ts', 'source');
    await world.start(member);
    const client = new EtcdClient(member.endpoint);
    t.after(() => client.close());
    for (let i = 0; i < 9; i += 1) await client.put(`large/${i}`, 'x'.repeat(2 ** 20));

    const place = `${emulator.scheme}://${bucket}/main/`;
    const flags = Object.entries(emulator.flags(front.origin)).map((one) => `--${one.join('=')}`);
    const env = { ...commandVariables, ...keys, ETCDCTL_ENDPOINTS: member.endpoint };
    const start = (...args: readonly string[]) => backupCommand(world, [...args, ...flags], env);
    const run = async (...args: readonly string[]): Promise<string> => {
      const { code, output } = await ended(start(...args));
      assert.equal(code, 0, output);
      return output;
    };

    const saved = await run('save', '--verify', place);
    assert.match(saved, new RegExp(`^saved ${place}.*\nverified .* 9 keys`));
    await using stream = start('stream', place, '--max-lag=1s');
    const { header } = await client.put('tenant/a', '1');
    await until('the change is being stored', () =>
      front.asked.some(({ url, method }) => method.startsWith('P') && url.includes('.jsonl.gz')),
    );
    assert.equal(await stream.stop(), 0, stream.output);
    assert.match(await run('verify', place), /^verified changes: revisions \d+ to 11, /m);
    const dataDir = world.path('restored');
    await run('restore', place, '--bump-revision=0', `--data-dir=${dataDir}`);
    const restored = (await world.json('etcd-ts', 'db', 'hash', dataDir)) as { hash: number };
    assert.equal(restored.hash, (await client.hashKv(header?.revision ?? 0)).hash);

    const file = `${place}tenant.jsonl`;
    await run('export', '--prefix=tenant/', file);
    const again = await ended(start('export', file));
    assert.deepEqual(again, { code: 1, output: `Error: ${file} exists\n` });
    await run('save', '--verify', place);
    await run('prune', place, '--keep=1');
    const listed = JSON.parse(await run('list', place, '-w=json')) as readonly ListedBackup[];
    assert.deepEqual(
      listed.map(({ revision }) => revision),
      [11],
    );
    await run('import', '--prefix=tenant/', '--to-prefix=copy/', file);
    const copy = await world.run(
      'etcd-ts',
      'ctl',
      `--endpoints=${member.endpoint}`,
      'get',
      'copy/a',
    );
    assert.equal(copy, 'copy/a\n1\n');
    const absent = await ended(start('import', `${place}none`));
    assert.deepEqual(absent, { code: 1, output: `Error: ${place}none: there is no such file\n` });
    assert.match(await run('export', '--prefix=tenant/', `--from=${place}`, '-'), /"tenant\/a"/);
    const rewind = ['rewind', '--prefix=copy/', '--quiet-period=0s', '--yes'];
    await run(...rewind, `--from=${place}`, `--undo-file=${world.path('undo')}`);
    assert.equal(await client.get('copy/a'), undefined);
  });
}

test('an immutable container keeps and takes backups, and every refusal is named', {
  skip: azure.missing,
}, async (t) => {
  const world = new DbWorld(t);
  const { port, keys } = await azure.start(t, world);
  // Azurite has no policies. As on Azure, a blob can be created, but not replaced or deleted.
  const blobs = new Set<string>();
  using front = await ScriptedCloud.start((asked) => {
    const [blob = ''] = asked.url.split('?');
    const isWrite = azure.isFinal(asked);
    if (blobs.has(blob) && (isWrite || asked.method === 'DELETE')) {
      return { status: 409, headers: { 'x-ms-error-code': 'BlobImmutableDueToPolicy' } };
    }
    if (isWrite) blobs.add(blob);
    return forward(port, asked);
  });
  const member = await world.member('etcd-ts', 'source');
  await world.start(member);
  const client = new EtcdClient(member.endpoint);
  t.after(() => client.close());
  const place = `azblob://${bucket}/main/`;
  const flags = Object.entries(azure.flags(front.origin)).map((one) => `--${one.join('=')}`);
  const env = { ...commandVariables, ...keys, ETCDCTL_ENDPOINTS: member.endpoint };
  const run = (...args: readonly string[]) =>
    ended(backupCommand(world, [...args, place, ...flags], env));

  for (const [expected, ...args] of [
    [0, 'save'],
    [0, 'save'], // It finds the first one's claim.
    [1, 'save', '--verify'], // The result cannot be recorded.
    [1, 'prune', '--keep=1'],
  ] as const) {
    if (args[0] === 'save') await client.put('key', 'value');
    const { code, output } = await run(...args);
    assert.equal(code, expected, output);
    assert.match(output, /409 BlobImmutableDueToPolicy .*use versioning and soft delete/);
  }
  const dataDir = world.path('restored');
  const { code, output } = await run('restore', '--bump-revision=0', `--data-dir=${dataDir}`);
  assert.equal(code, 0, output);
  const restored = (await world.json('etcd-ts', 'db', 'hash', dataDir)) as { hash: number };
  assert.equal(restored.hash, (await client.hashKv(0)).hash);

  const { script } = front;
  front.script = async (asked) => {
    const answer = await script(asked);
    if (answer === 'no answer' || !asked.url.includes('.snapshot')) return answer;
    return { ...answer, body: Buffer.alloc(answer.body?.length ?? 0) };
  };
  const damaged = await run('verify');
  assert.equal(damaged.code, 2, damaged.output);
  assert.match(damaged.output, /cannot record the damage: .* 409 [^]* is DAMAGED/);
});
