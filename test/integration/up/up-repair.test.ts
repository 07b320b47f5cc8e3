/** `etcd-ts up` repairs lost and damaged members, and leads the way back from a lost quorum. */

import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { encodeCompactionRequest } from '../../../src/proto/generated/etcdserverpb.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import { type UpCluster, withClient, withUp } from '../../support/processes/up-cluster.ts';
import { miswrite } from '../../support/storage/miswrite.ts';
import { until } from '../../support/until.ts';

const skip = process.env['SERVER'] === 'etcd' ? 'a program of etcd-ts only' : false;

test('a volume emptied during a full stop is replaced without losing writes', {
  skip,
}, async () => {
  await withUp(3, async (up) => {
    await withClient(up, (client) => client.put('a', '1'));
    const before = await withClient(up, (client) => client.memberList());
    const victim = up.status().members.find(({ role }) => role !== 'leader');
    assert.ok(victim !== undefined);
    await up.stop();
    rmSync(victim.dataDir, { recursive: true });
    await up.run([]);
    await until('another member in its place', async () => {
      const { members } = await withClient(up, (client) => client.memberList());
      const ids = new Set(members.map(({ ID }) => ID));
      const old = before.members.find(({ name }) => name === victim.name);
      return old !== undefined && !ids.has(old.ID);
    });
    await up.settled(3);
    assert.equal(await withClient(up, (client) => client.get('a')), '1');
  });
});

for (const [what, folderOf] of [
  ['their folders', dirname],
  ['their data', (dataDir: string): string => dataDir],
] as const) {
  test(`a quorum that lost ${what} for good is brought back by the steps that are printed`, {
    skip,
  }, async () => {
    await withUp(3, async (up) => {
      await withClient(up, (client) => client.put('a', '1'));
      const [first, ...others] = up.status().members;
      await up.stop();
      for (const { dataDir } of others) rmSync(folderOf(dataDir), { recursive: true });
      await up.run([]);
      const [, lost, command = ''] = await until(
        'the advice',
        () =>
          /the quorum is lost: (.*) of 3 voting [^]*^ *(\S+ server .*--force-new-cluster-once=\S+)$/m.exec(
            up.outputTail(200),
          ) ?? undefined,
      );
      assert.equal(lost, 'up-1, up-2');
      assert.match(command, new RegExp(`--name=${first?.name} `));
      symlinkSync('data', join(up.folder, '.etcd-ts'));
      const { stdout } = spawnSync(etcdTs, ['status'], { cwd: up.folder, encoding: 'utf8' });
      assert.match(stdout, /→ leave the members to/);
      assert.doesNotMatch(stdout, /restart it|start the others/);
      await up.stop();
      await runUntil(command, 'became leader');
      await up.run([]);
      await assertRecovered(up);
    });
  });
}

async function assertRecovered(up: UpCluster): Promise<void> {
  await up.settled(3);
  assert.equal(await withClient(up, (client) => client.get('a')), '1');
  const { header } = await withClient(up, (client) => client.put('b', '2'));
  assert.equal(header?.revision, 1_000_000_003);
}

test('a lost quorum is recovered from the survivors if the manifest allows it', {
  skip,
}, async () => {
  await withUp(3, async (up) => {
    await withClient(up, (client) => client.put('a', '1'));
    const [, ...others] = up.status().members;
    await up.stop();
    for (const { dataDir } of others) rmSync(dirname(dataDir), { recursive: true });
    await up.run([]);
    const [, line] = await until(
      'the line to write',
      () => /write (\S+: "\w+") below metadata.annotations/.exec(up.outputTail(200)) ?? undefined,
    );
    const manifest = readFileSync(up.manifestPath, 'utf8');
    const told = manifest.replace('metadata:\n', `metadata:\n  annotations: { ${line} }\n`);
    writeFileSync(up.manifestPath, told);
    await assertRecovered(up);
  });
});

for (const [check, option] of [
  ["etcd's periodic check", '--corrupt-check-time=500ms'],
  ['the default comparison', '--compact-hash-check-time=500ms'],
] as const) {
  test(`${check} finds a member whose store differs; it is replaced, and writes go on`, {
    skip,
  }, async () => {
    const spec = [`etcdOptions: ["${option}"]`];
    await withUp(
      3,
      async (up) => {
        await withClient(up, (client) => client.put('a', 'what-was-stored'));
        const victim = up.status().members.find(({ role }) => role === 'leader');
        assert.ok(victim !== undefined);
        const before = await withClient(up, (client) => client.memberList());
        await up.stop();
        const config = { kind: 'etcd-ts', dataDir: victim.dataDir } as const;
        const damaged = { name: victim.name, isRunning: false, config };
        await miswrite(damaged, 'what-was-stored', 'what-was-sTored');
        await up.run([]);
        if (option.includes('compact')) await compactOnce(up);
        await until('another member in its place', async () => {
          const { members } = await withClient(up, (client) => client.memberList());
          const old = before.members.find(({ name }) => name === victim.name);
          return members.length === 3 && members.every(({ ID }) => ID !== old?.ID);
        });
        await up.settled(3);
        await until('writes are taken again', () =>
          withClient(up, async (client) => {
            await client.put('b', '1');
            return true;
          }),
        );
        assert.equal(await withClient(up, (client) => client.get('a')), 'what-was-stored');
      },
      spec,
    );
  });
}

/** A comparison that was due anyway may have raised the alarm, which refuses the compaction. */
async function compactOnce(up: UpCluster): Promise<void> {
  await withClient(up, async (client) => {
    const request = encodeCompactionRequest({
      revision: (await client.status()).header?.revision ?? 0,
    });
    await client
      .call('/etcdserverpb.KV/Compact', request, () => true)
      .catch((error: unknown) => {
        if (!/corrupt cluster|has been compacted/.test(String(error))) throw error;
      });
  });
}

/** Runs a shell command and stops it once it has printed the given text. */
async function runUntil(command: string, words: string): Promise<void> {
  const child = spawn('/bin/sh', ['-c', `exec ${command} 2>&1`], { stdio: 'pipe' });
  const exited = new Promise((resolve) => child.once('exit', resolve));
  let said = '';
  child.stdout.on('data', (part: Buffer) => (said += part.toString()));
  try {
    await until(`it says "${words}"`, () => {
      if (said.includes(words)) return true;
      throw new Error(said);
    });
  } finally {
    child.kill('SIGTERM');
    await exited;
  }
}
