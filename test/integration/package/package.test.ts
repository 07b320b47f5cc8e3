import assert from 'node:assert/strict';
import { once } from 'node:events';
import { copyFileSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { before, test } from 'node:test';
import { etcdTsVersion } from '../../../src/version.ts';
import { cloudVariables } from '../../support/network/cloud-variables.ts';
import { freePort, freePorts } from '../../support/network/ports.ts';
import { repositoryRoot } from '../../support/processes/peers.ts';
import { RunningCommand } from '../../support/processes/running-command.ts';
import { command, copyOfTree, nodeFolder, pack, pathWith, projectWith } from './installed.ts';
import { listsOnThread } from './read-threads.ts';
import { userTests } from './user-tests.ts';

/** Every Node.js that is maintained, as `engines` says. */
const lines = [22, 24, 26] as const;

let packed = '';
let project = '';
before(async () => {
  packed = await pack();
  project = await projectWith('project', [packed, '@types/node@26']);
});

const program = (folder: string): string => join(folder, 'node_modules/.bin/etcd-ts');

/** Starts a member, writes and reads a key through its JSON gateway, lists many, and stops it. */
async function serves(folder: string, env: Readonly<Record<string, string>>): Promise<void> {
  const [clients, peers] = [await freePort(), await freePort()];
  const url = `http://127.0.0.1:${clients}`;
  const args = ['--name=m', `--data-dir=${join(folder, `data-${clients}`)}`];
  args.push(`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`);
  args.push(`--listen-peer-urls=http://127.0.0.1:${peers}`);
  args.push(`--initial-advertise-peer-urls=http://127.0.0.1:${peers}`);
  await using member = new RunningCommand(program(folder), ['server', ...args], { env });
  await member.waitFor('ready to serve client requests');
  const ask = async (path: string, body: unknown): Promise<unknown> => {
    const options = {
      method: 'POST',
      body: JSON.stringify(body),
      signal: AbortSignal.timeout(60_000),
    };
    return await (await fetch(`${url}/v3/kv/${path}`, options)).json();
  };
  await ask('put', { key: 'YQ==', value: 'Yg==' });
  assert.partialDeepStrictEqual(await ask('range', { key: 'YQ==' }), { kvs: [{ value: 'Yg==' }] });
  await listsOnThread(url);
  assert.equal(await member.stop(), 0);
  // Its log is JSON; Node's warnings would not be.
  const foreign = member.output.split('\n').filter((line) => line !== '' && !line.startsWith('{'));
  assert.deepEqual(foreign, []);
}

/** A report loads all that the plugin bundles. Its API server has one cluster and nothing else. */
async function pluginWorks(env: Readonly<Record<string, string>>): Promise<void> {
  const cluster = { metadata: { namespace: 'default', name: 'main' } };
  await using api = createServer(({ url = '' }, response) => {
    response.end(JSON.stringify({ items: url.includes('/etcdclusters') ? [cluster] : [] }));
  });
  const port = await freePort();
  await once(api.listen(port, '127.0.0.1'), 'listening');
  const server = `http://127.0.0.1:${port}`;
  const config = {
    clusters: [{ name: 'c', cluster: { server, 'insecure-skip-tls-verify': true } }],
    contexts: [{ name: 'c', context: { cluster: 'c' } }],
  };
  writeFileSync(join(project, 'kubeconfig'), JSON.stringify(config));
  const args = ['report', '--kubeconfig=kubeconfig', '--context=c', `--file=${port}.tar.gz`];
  const said = await command(project, join(project, 'node_modules/.bin/kubectl-etcd'), args, env);
  assert.match(said.stdout, /^Wrote \d+\.tar\.gz: 3 files/);
}

/** Each cloud's SDK is a file of its own, which a listing loads. The buckets are empty. */
async function cloudsWork(env: Readonly<Record<string, string>>): Promise<void> {
  await using buckets = createServer(({ url = '' }, response) => {
    const isJson = url.startsWith('/storage/');
    response.setHeader('content-type', isJson ? 'application/json' : 'application/xml');
    const xml = url.includes('list-type=2')
      ? '<ListBucketResult><KeyCount>0</KeyCount></ListBucketResult>'
      : '<EnumerationResults><Blobs/></EnumerationResults>';
    response.end(isJson ? '{}' : xml);
  });
  const port = await freePort();
  await once(buckets.listen(port, '127.0.0.1'), 'listening');
  const origin = `http://127.0.0.1:${port}`;
  const keys = { ...cloudVariables, AZURE_STORAGE_ACCOUNT: 'etcd', AZURE_STORAGE_KEY: 'a2V5' };
  for (const place of [
    ['s3://backups', `--s3-endpoint=${origin}`],
    ['azblob://backups', `--azure-endpoint=${origin}/etcd`],
    ['gs://backups', `--gcs-endpoint=${origin}`],
  ]) {
    const args = ['backup', 'list', '-w=json', ...place];
    const { stdout } = await command(project, program(project), args, { ...env, ...keys });
    assert.equal(stdout, '[]\n');
  }
}

for (const line of lines) {
  test(`the installed package runs every program on Node.js ${line}`, async () => {
    const env = pathWith(await nodeFolder(line));
    const version = await command(project, program(project), ['version'], env);
    assert.match(version.stdout, new RegExp(`Node.js v${line}\\..*${etcdTsVersion}`, 's'));
    assert.equal(version.stderr, '');
    assert.match(
      (await command(project, program(project), ['db', '--help'], env)).stdout,
      /usage/i,
    );
    await pluginWorks(env);
    await cloudsWork(env);
    await serves(project, env);
    copyFileSync(join(repositoryRoot, 'examples/quickstart.yaml'), join(project, 'cluster.yaml'));
    const port = String(await freePorts(50));
    const args = ['up', '-f', 'cluster.yaml', '--dir', `up-${line}`, '--port', port];
    await using up = new RunningCommand(program(project), args, { cwd: project, env });
    // Always stop it, or its members would outlive the test.
    try {
      await up.waitFor('Healthy: 3/3 members ready');
    } finally {
      assert.equal(await up.stop(), 0);
    }
  });
}

/** What program.ts prints. */
const said = [
  ['ports', 3],
  ['put', 200],
  ['counts', ['1', null, null]],
  ['ended', 'without an error'],
  ['left in the temporary folder', []],
  ['scheme', 'https:'],
  ['log file', true],
  ['kept', '1'],
  ['log', true],
  [
    'second on the same data',
    'DiskLockedError: kept/member/lock is locked: another process is using this data',
  ],
  ['unknown flag', 'Error: flag provided but not defined: -x'],
  ['failed', 'wal: kept/member/wal can no longer be written'],
  ['signal handlers', []],
];

test('a program starts members by the typed API of the installed package, and outlives them', async () => {
  copyFileSync(join(import.meta.dirname, 'program.ts'), join(project, 'program.ts'));
  const options = ['--strict', '--module', 'nodenext', '--target', 'es2022', '--types', 'node'];
  await command(project, join(repositoryRoot, 'node_modules/.bin/tsc'), [...options, 'program.ts']);
  for (const line of lines) {
    const temporary = join(project, `tmp-${line}`);
    mkdirSync(temporary);
    rmSync(join(project, 'kept'), { recursive: true, force: true });
    const env = { ...pathWith(await nodeFolder(line)), TMPDIR: temporary };
    const { stdout, stderr } = await command(project, 'node', ['program.js'], env);
    const found = stdout.trim().split('\n');
    assert.deepEqual(
      found,
      said.map((row) => JSON.stringify(row)),
      `Node.js ${line}`,
    );
    assert.equal(stderr, '');
  }
});

test('Jest and Vitest run members without settings, and the types fit the usual client', async () => {
  const folder = await projectWith('runners', [
    packed,
    'jest@30.2.0',
    'vitest@4.0.18',
    'etcd3@1.1.2',
  ]);
  for (const [name, text] of Object.entries(userTests)) writeFileSync(join(folder, name), text);
  const env = pathWith(await nodeFolder(lines[0]));
  await command(folder, 'node_modules/.bin/jest', ['jest.test'], env);
  await command(folder, 'node_modules/.bin/vitest', ['run', 'vitest.test'], env);
  const options = [
    '--strict',
    '--noUncheckedIndexedAccess',
    '--skipLibCheck',
    '--module',
    'node16',
  ];
  const tsc = join(repositoryRoot, 'node_modules/.bin/tsc');
  await command(folder, tsc, [...options, '--noEmit', 'typed.mts', 'typed.cts']);
});

test('an older Node.js is told so in one line', async () => {
  const env = pathWith(await nodeFolder(20));
  await assert.rejects(command(project, program(project), ['version'], env), {
    code: 1,
    stderr: /^etcd-ts: needs Node.js 22.13 or newer, not v20\.\S+\n$/,
  });
  for (const library of ["import('etcd-ts')", "Promise.resolve(require('etcd-ts'))"]) {
    const script = `${library}.then((it) => it.startMember()).catch((e) => console.log(e.message))`;
    const { stdout } = await command(project, 'node', ['-e', script], env);
    assert.match(stdout, /^etcd-ts: needs Node.js 22.13 or newer, not v20\./);
  }
});

test('a package that npm makes of a git repository has the program, too', async () => {
  const copy = await copyOfTree('repository');
  const git = (...args: readonly string[]) => command(copy, 'git', args);
  await git('init', '--quiet');
  await git('add', '--all');
  await git('-c', 'user.name=t', '-c', 'user.email=t@t', 'commit', '--quiet', '--message=tree');
  const folder = await projectWith('from-git', ['--allow-git=root', `git+file://${copy}`]);
  await serves(folder, pathWith(await nodeFolder(26)));
});
