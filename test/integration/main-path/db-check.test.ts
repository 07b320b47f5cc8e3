/** `etcd-ts db check` and `surgery` on the data of real members that were killed. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { utf8Bytes, utf8Text } from '../../../src/base/bytes.ts';
import { parseContents } from '../../../src/operator/features/ownership/volume-contents.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import { Compare_CompareTarget } from '../../../src/proto/generated/etcdserverpb.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import { MemberProcess } from '../../support/processes/member-process.ts';
import { type ProcessCluster, withCluster } from '../../support/processes/process-cluster.ts';

const skip = process.env['SERVER'] === 'etcd' ? 'a command of ours' : false;

type Output = { readonly code: number; readonly stdout: string; readonly stderr: string };

function db(...argv: string[]): Promise<Output> {
  return new Promise((resolve) => {
    execFile(etcdTs, ['db', ...argv], (error, stdout, stderr) => {
      resolve({ code: typeof error?.code === 'number' ? error.code : 0, stdout, stderr });
    });
  });
}

async function putKeys(cluster: ProcessCluster, count: number): Promise<void> {
  const client = cluster.client(cluster.member(0));
  for (let i = 0; i < count; i++) {
    await client.put(`k/${i % 60}`, `v${i}`.repeat(50));
  }
}

async function allKeys(cluster: ProcessCluster): Promise<string[]> {
  const range = { key: utf8Bytes('k/'), rangeEnd: utf8Bytes('k0') };
  const { kvs } = await cluster.client(cluster.member(0)).range(range);
  return kvs.map(
    ({ key, value, modRevision }) => `${utf8Text(key)} ${modRevision} ${utf8Text(value)}`,
  );
}

test('the check refuses a running member and finds a killed one intact', { skip }, async (t) => {
  await withCluster(t, { size: 1 }, async (cluster) => {
    const member = cluster.member(0);
    await putKeys(cluster, 150);
    const running = await db('check', member.config.dataDir);
    assert.equal(running.code, 1);
    assert.match(running.stderr, /a running member is using .*: stop it first/);
    await member.kill('SIGKILL');
    const { code, stdout } = await db('check', member.config.dataDir);
    assert.equal(code, 0, stdout);
    assert.match(stdout, /^whole$/m);
    assert.match(stdout, /^log: 1 segment, \d+ records/m);
    const json = await db('check', member.config.dataDir, '-w', 'json');
    const report = JSON.parse(json.stdout) as { state: string; findings: unknown[] };
    assert.deepEqual([report.state, report.findings], ['whole', []]);
  });
});

test('identify tells whose data a killed member has, up to its last write', { skip }, async (t) => {
  await withCluster(t, { size: 1 }, async (cluster) => {
    const member = cluster.member(0);
    const { dataDir } = member.config;
    const beganMs = Date.now() - 1_000;
    await putKeys(cluster, 20);
    const { header } = await cluster.client(member).status();
    await member.kill('SIGKILL');
    const file = join(dataDir, 'result');
    assert.equal((await db('identify', dataDir, `--result-file=${file}`)).code, 0);
    const found = parseContents(readFileSync(file, 'utf8'));
    assert.ok(found?.kind === 'data');
    const id = header?.memberId.toString(16);
    assert.deepEqual(
      [found.clusterID, found.memberID, found.voters, found.revision],
      [header?.clusterId.toString(16), id, [id], 21],
    );
    assert.ok(Date.parse(found.writtenAt) >= beganMs);
    assert.equal((await db('identify', join(dataDir, 'none'), `--result-file=${file}`)).code, 0);
    assert.deepEqual(parseContents(readFileSync(file, 'utf8')), { kind: 'empty' });
  });
});

test('a damaged log is named with segment and offset', { skip }, async (t) => {
  await withCluster(t, { size: 1 }, async (cluster) => {
    const member = cluster.member(0);
    await putKeys(cluster, 50);
    await member.kill('SIGKILL');
    const wal = join(member.config.dataDir, 'member/wal');
    const name = readdirSync(wal).find((one) => one.endsWith('.wal')) ?? '';
    const bytes = readFileSync(join(wal, name));
    const at = bytes.indexOf('v7v7v7');
    assert.ok(at > 0);
    bytes[at] = 0x20;
    writeFileSync(join(wal, name), bytes);
    const { code, stdout, stderr } = await db('check', member.config.dataDir);
    assert.equal(code, 2);
    assert.match(stdout, /^damage wal: .*\.wal: at offset \d+: crc mismatch$/m);
    assert.match(stderr, /the data is damaged/);
  });
});

test('a member starts on the output of surgery', { skip }, async (t) => {
  await withCluster(t, { size: 1 }, async (cluster) => {
    const member = cluster.member(0);
    const { dataDir } = member.config;
    await putKeys(cluster, 200);
    const expected = await allKeys(cluster);
    await member.stop();
    const before = await db('check', dataDir, '-w', 'json');
    assert.equal(before.code, 0, before.stdout);
    await db('surgery', 'clear-table', dataDir, 'index', '--output', `${dataDir}-cleared`);
    const cleared = await db('check', `${dataDir}-cleared`);
    assert.equal(cleared.code, 2);
    const rebuilt = `${dataDir}-rebuilt`;
    const made = await db('surgery', 'rebuild-derived', `${dataDir}-cleared`, '--output', rebuilt);
    assert.equal(made.code, 0, made.stdout + made.stderr);
    renameSync(dataDir, `${dataDir}-old`);
    renameSync(rebuilt, dataDir);
    await cluster.restart(member);
    assert.deepEqual(await allKeys(cluster), expected);
    await putKeys(cluster, 10);
  });
});

function ask<Init, Response>(
  cluster: ProcessCluster,
  {
    path,
    encodeRequest,
    decodeResponse,
  }: {
    path: string;
    encodeRequest(init: Init): Uint8Array;
    decodeResponse(bytes: Uint8Array): Response;
  },
  request: NoInfer<Init>,
): Promise<Response> {
  return cluster.client(cluster.member(0)).call(path, encodeRequest(request), decodeResponse);
}

/** Changes a byte of each copy of this text in a stopped member's store. */
function spoil(dataDir: string, text: string): void {
  const state = join(dataDir, 'member/state');
  const path = join(state, readdirSync(state)[0] ?? '', 'state.lmdb');
  const spoiled = readFileSync(path, 'latin1').replaceAll(text, `!${text.slice(1)}`);
  writeFileSync(path, spoiled, 'latin1');
}

test('a salvage loses no transaction that only the log has', { skip }, async (t) => {
  await withCluster(t, { size: 1 }, async (cluster) => {
    const member = cluster.member(0);
    const { dataDir } = member.config;
    const modRevision = (await cluster.client(member).put('k/lost', 'precious')).header?.revision;
    await member.stop();
    await cluster.restart(member);
    await ask(cluster, methods.KV.Txn, {
      compare: [{ key: utf8Bytes('k/lost'), target: Compare_CompareTarget.MOD, modRevision }],
      success: [{ requestPut: { key: utf8Bytes('k/order'), value: utf8Bytes('paid') } }],
    });
    await member.kill('SIGKILL');
    spoil(dataDir, 'precious');
    const salvage = (output: string, ...more: string[]) =>
      db('surgery', 'rebuild-derived', dataDir, '--skip-damaged', '--output', output, ...more);
    assert.match((await salvage(`${dataDir}-new`)).stderr, /1 transaction .* --replay-anyway/);
    assert.equal((await salvage(`${dataDir}-forced`, '--replay-anyway')).code, 0);
    await cluster.restart(member);
    await member.stop();
    // A plain put has one outcome, and is applied by the salvage.
    await cluster.restart(member);
    await cluster.client(member).put('k/last', 'put');
    await member.kill('SIGKILL');
    const { code, stdout } = await salvage(`${dataDir}-new`);
    assert.equal(code, 0, stdout);
    assert.match(
      stdout,
      /^changed: "k\/lost" is gone\nthe data ends at revision 4, and goes on at 1000000004,/m,
    );
    renameSync(dataDir, `${dataDir}-old`);
    renameSync(`${dataDir}-new`, dataDir);
    await cluster.restart(member);
    assert.deepEqual(await allKeys(cluster), ['k/last 4 put', 'k/order 3 paid']);
    await putKeys(cluster, 3);
  });
});

test("a salvage that loses root's record leaves a root for reset-root", { skip }, async (t) => {
  await withCluster(t, { size: 1 }, async (cluster) => {
    const member = cluster.member(0);
    const { dataDir } = member.config;
    const { UserAdd, UserGrantRole, AuthEnable } = methods.Auth;
    await ask(cluster, UserAdd, { name: 'root', password: 'old' });
    await ask(cluster, UserGrantRole, { user: 'root', role: 'root' });
    await ask(cluster, AuthEnable, {});
    await member.stop();
    spoil(dataDir, '$2a$');
    const output = `${dataDir}-new`;
    const made = await db(
      'surgery',
      'rebuild-derived',
      dataDir,
      '--skip-damaged',
      '--output',
      output,
    );
    assert.match(made.stdout, /root is made anew/);
    renameSync(dataDir, `${dataDir}-old`);
    renameSync(output, dataDir);
    await cluster.restart(member);
    const logIn = (password: string) => cluster.client(member).login('root', password);
    for (const password of ['', 'old'])
      await assert.rejects(logIn(password), /authentication failed/);
    writeFileSync(`${dataDir}-password`, 'new');
    await db('reset-root', dataDir, '--root-password-file', `${dataDir}-password`);
    await logIn('new');
  });
});

test('a cluster whose only log has a hole goes on with exactly the writes that surgery names', {
  skip,
}, async (t) => {
  await withCluster(t, { size: 3 }, async (cluster) => {
    await putKeys(cluster, 50);
    const members = [0, 1, 2].map((at) => cluster.member(at));
    const [member] = members as [(typeof members)[0]];
    const { dataDir } = member.config;
    const cut = (output: string) => db('surgery', 'cut-log', dataDir, '--output', output);
    await Promise.all(members.map((one) => one.kill('SIGKILL')));
    assert.match((await cut(`${dataDir}-new`)).stderr, /the log has no hole/);
    const wal = join(dataDir, 'member/wal');
    const path = join(wal, readdirSync(wal).find((one) => one.endsWith('.wal')) ?? '');
    const bytes = readFileSync(path);
    const at = bytes.indexOf('v30v30');
    writeFileSync(path, bytes.fill(0, at, at + 512));
    assert.equal((await db('check', dataDir)).code, 2);
    const { code, stdout, stderr } = await cut(`${dataDir}-new`);
    assert.equal(code, 0, stdout + stderr);
    const kept = Number(/the data ends at revision (\d+)/.exec(stdout)?.[1]);
    assert.match(stdout, /^lost: log: every entry after index \d+; the hole is in /m);
    renameSync(dataDir, `${dataDir}-old`);
    renameSync(`${dataDir}-new`, dataDir);
    const { config } = member;
    const alone = new MemberProcess({
      ...config,
      flags: [...config.flags, '--force-new-cluster-once=a'],
    });
    t.after(() => alone.kill('SIGKILL'));
    await cluster.restart(alone);
    // A checkpoint may have saved writes from behind the hole. Revision 2 is the first put.
    assert.ok(kept >= 31, stdout);
    const revisions = (await allKeys(cluster)).map((line) => Number(line.split(' ')[1]));
    assert.deepEqual(
      revisions.toSorted((a, b) => a - b),
      Array.from({ length: kept - 1 }, (_, i) => i + 2),
    );
    const { header } = await cluster.client(member).put('k/next', '');
    assert.ok((header?.revision ?? 0) > 1_000_000_000);
  });
});
