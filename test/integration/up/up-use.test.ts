/** Everyday use of `etcd-ts up`: in the background, from a pipe, and with invalid manifests. */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import {
  identityOf,
  isRunning,
  type ProcessIdentity,
} from '../../../src/base/system/process-identity.ts';
import { maybeLock } from '../../../src/operator/local/directory-lock.ts';
import { EtcdClient } from '../../support/etcd-client.ts';
import { freePorts } from '../../support/network/ports.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import { patienceMs, until } from '../../support/until.ts';

const skip = process.env['SERVER'] === 'etcd' ? 'a program of etcd-ts only' : false;

type Answer = { readonly code: number | null; readonly out: string; readonly err: string };
type Status = {
  readonly pid: number | null;
  readonly startTime: string | null;
  readonly phase: string;
  readonly endpoints: readonly string[];
  readonly members: readonly { readonly pid: number | null }[];
};

/** A working folder for commands. Anything still running there is stopped after the test. */
class Workplace {
  readonly folder = mkdtempSync(join(tmpdir(), 'up-use-'));
  readonly port: Promise<number> = freePorts(30);

  constructor(t: TestContext) {
    t.after(async () => {
      await this.run(['down']);
      const left = this.#processes().filter((one) => isRunning(one) === true);
      for (const { pid } of left) process.kill(pid, 'SIGKILL');
      rmSync(this.folder, { recursive: true, force: true, maxRetries: 3 });
    });
  }

  write(name: string, spec: string): void {
    const head = 'apiVersion: etcd-ts.dev/v1alpha1\nkind: EtcdCluster\nmetadata: {name: use}\n';
    writeFileSync(join(this.folder, name), `${head}spec: ${spec}\n`);
  }

  async up(args: readonly string[], input = ''): Promise<Answer> {
    return await this.run(['up', '--port', String(await this.port), ...args], input);
  }

  async run(args: readonly string[], input = '', command = etcdTs): Promise<Answer> {
    const child = spawn(command, args, { cwd: this.folder });
    child.stdin.on('error', () => undefined).end(input);
    let [out, err] = ['', ''];
    child.stdout.on('data', (chunk: Buffer) => (out += chunk.toString()));
    child.stderr.on('data', (chunk: Buffer) => (err += chunk.toString()));
    const timer = setTimeout(() => child.kill('SIGKILL'), patienceMs);
    const [code] = (await once(child, 'close')) as [number | null];
    clearTimeout(timer);
    return { code, out, err };
  }

  async type(line: string, folder = this.folder): Promise<Answer> {
    return await this.run(['-c', `cd '${folder}' && ${line}`], '', 'sh');
  }

  get status(): Status {
    return JSON.parse(readFileSync(join(this.folder, '.etcd-ts/status.json'), 'utf8')) as Status;
  }

  get writer(): ProcessIdentity {
    const { pid, startTime } = this.status;
    return { pid: pid ?? 0, startTime: startTime ?? '' };
  }

  #processes(): readonly ProcessIdentity[] {
    if (!existsSync(join(this.folder, '.etcd-ts/status.json'))) return [];
    const members = this.status.members.flatMap(({ pid }) => (pid === null ? [] : [pid]));
    return [this.writer, ...members.map(identityOf)];
  }
}

async function useKey(endpoint: string, body: (client: EtcdClient) => Promise<unknown>) {
  const client = new EtcdClient(new URL(endpoint).host, 10_000);
  try {
    return await body(client);
  } finally {
    client.close();
  }
}

test('up -d returns once the cluster serves, and the cluster resumes after down', {
  skip,
}, async (t) => {
  const place = new Workplace(t);
  place.write('cluster.yaml', '{size: 3}');
  const first = await place.up(['-d', '-f', 'cluster.yaml']);
  assert.equal(first.code, 0, first.err);
  assert.match(first.out, /^3\/3 members ready, clients: http:\S+,http:\S+,http:\S+\n/);
  const { endpoints, members } = place.status;
  assert.equal(isRunning(place.writer), true);
  await useKey(endpoints[1] ?? '', (client) => client.put('a', '1'));

  const again = await place.up(['-d', '-f', 'cluster.yaml']);
  assert.equal(again.code, 1);
  assert.match(again.err, /^etcd-ts up: .* is in use by process \d+/);
  assert.equal(isRunning(place.writer), true);

  const down = await place.run(['down']);
  assert.equal(down.code, 0, down.err);
  assert.match(
    down.out,
    /^etcd-ts down: stopped use \(process \d+ and 3 members\); its data stays/,
  );
  for (const { pid } of members) assert.throws(() => process.kill(pid ?? 0, 0), /ESRCH/);
  assert.deepEqual([place.status.phase, place.status.pid], ['Stopped', null]);
  assert.match((await place.run(['down'])).out, /^etcd-ts down: nothing runs in /);

  const [, command = ''] = /to resume: (.*)\n/.exec(down.out) ?? [];
  const next = await place.type(command);
  assert.equal(next.code, 0, next.err);
  assert.equal(await useKey(endpoints[0] ?? '', (client) => client.get('a')), '1');
  const said = readFileSync(join(place.folder, '.etcd-ts/output.log'), 'utf8');
  assert.doesNotMatch(said, /QuorumLost/, 'members that only start have lost nothing');
});

test('a cluster is found automatically in its folder, and elsewhere by the printed command', {
  skip,
}, async (t) => {
  const place = new Workplace(t);
  place.write('cluster.yaml', '{size: 3}');
  const up = await place.up(['-d', '-f', 'cluster.yaml']);
  assert.equal(up.code, 0, up.err);
  assert.equal((await place.run(['ctl', 'put', 'a', '1'])).out, 'OK\n');
  const [, line = ''] = /^to use it: (.*)$/m.exec(up.out) ?? [];
  assert.match(line, / ctl --endpoints http:/);
  assert.equal((await place.type(`${line} get a`, '/')).out, 'a\n1\n');
  const saved = await place.run(['ctl', 'snapshot', 'save', 'a.db']);
  assert.equal(saved.code, 0, saved.err);
  assert.match((await place.run(['status'])).out, /^The cluster is healthy: 3 of 3 members serve/);

  const [, stop = ''] = /^to stop it: (.*)$/m.exec(up.out) ?? [];
  const down = await place.type(stop);
  assert.equal(down.code, 0, down.err);
  const stopped = await place.run(['status']);
  assert.equal(stopped.code, 1);
  assert.match(stopped.out, /^! the cluster use of this folder is stopped\n/);
  const [, start = ''] = /start it with\s+"(.*)"\n/.exec(stopped.out) ?? [];
  const again = await place.type(start);
  assert.equal(again.code, 0, again.err);
  assert.equal((await place.run(['ctl', 'get', 'a'])).out, 'a\n1\n');
});

test('a manifest from standard input serves in the background', { skip }, async (t) => {
  const place = new Workplace(t);
  place.write('cluster.yaml', '{size: 1, version: v3.5.21, tls: }');
  const text = readFileSync(join(place.folder, 'cluster.yaml'), 'utf8');
  const other = 'apiVersion: v1\nkind: Secret\nmetadata: {name: beside}\n---\n';
  const { code, out, err } = await place.up(['-d', '-f', '-'], `---\n${other}${text}---\n`);
  assert.equal(code, 0, err);
  assert.match(out, /^1\/1 members ready/);
  const said = readFileSync(join(place.folder, '.etcd-ts/output.log'), 'utf8');
  assert.match(said, /standard input: left alone: Secret beside\n/);
  assert.match(said, /standard input: spec\.version v3\.5\.21 is a version of etcd/);
  await place.run(['down']);
  const again = `cat cluster.yaml | '${etcdTs}' up -d -f /dev/stdin --port ${await place.port}`;
  const fromPipe = await place.run(['-c', again], '', 'sh');
  assert.equal(fromPipe.code, 0, fromPipe.err);
});

test('settings that no member can start with are refused, in the background too', {
  skip,
}, async (t) => {
  const place = new Workplace(t);
  place.write('cluster.yaml', '{size: 1, replicas: 2, etcdOptions: [--snapshot-cuont=5]}');
  for (const args of [[], ['-d']]) {
    const { code, err } = await place.up([...args, '-f', 'cluster.yaml']);
    assert.equal(code, 1);
    assert.match(err, /spec\.replicas is not a field: write spec\.size\n/);
    assert.match(err, /--snapshot-cuont is not a flag of this version\n/);
    assert.ok(!existsSync(join(place.folder, '.etcd-ts')), 'nothing was made');
  }
  const one = readFileSync(join(place.folder, 'cluster.yaml'), 'utf8');
  writeFileSync(join(place.folder, 'two.yaml'), `${one}---\n${one.replace('use', 'other')}`);
  const { code, err } = await place.up(['-f', 'two.yaml']);
  assert.equal(code, 1);
  assert.match(
    err,
    /^etcd-ts up: two\.yaml: there are 2 EtcdClusters in it \(use, other\): choose/,
  );
});

test('a crash-looping member is reported, and nothing is left running', {
  skip,
}, async (t) => {
  const place = new Workplace(t);
  const missing = '--auth-token=jwt,pub-key=/nowhere/a,priv-key=/nowhere/b,sign-method=RS256';
  place.write('cluster.yaml', `{size: 1, etcdOptions: ["${missing}"]}`);
  const { code, err } = await place.up(['-d', '-f', 'cluster.yaml']);
  assert.equal(code, 1);
  assert.match(err, /the cluster does not serve, it is stopped:\nuse-0: .*nowhere/);
  assert.equal(place.status.phase, 'Stopped');
});

test('a killed run is detected from its status file, and down stops its members', {
  skip,
}, async (t) => {
  const place = new Workplace(t);
  place.write('cluster.yaml', '{size: 1}');
  const { code, err } = await place.up(['-d', '-f', 'cluster.yaml']);
  assert.equal(code, 0, err);
  const members = place.status.members.map(({ pid }) => identityOf(pid ?? 0));
  process.kill(place.writer.pid, 'SIGKILL');
  await until('the writer has ended', () => isRunning(place.writer) === false);
  assert.match((await place.run(['status'])).out, /the cluster use of this folder is stopped/);
  const down = await place.run(['down']);
  assert.equal(down.code, 0, down.err);
  for (const member of members) assert.equal(isRunning(member), false);
});

test('down never stops a process whose identity it cannot verify', { skip }, async (t) => {
  const place = new Workplace(t);
  const dir = join(place.folder, 'held');
  const bystander: ChildProcess = spawn('sleep', ['600']);
  const lockFolder = mkdtempSync(`${dir}-`);
  const lock = maybeLock(lockFolder);
  t.after(() => {
    lock?.release();
    bystander.kill();
  });
  const { pid, startTime } = identityOf(bystander.pid ?? 0);
  for (const status of [
    { pid, startTime: `${Number(startTime) - 1}`, members: [] },
    { pid, members: [] },
    'torn',
  ]) {
    writeFileSync(join(lockFolder, 'status.json'), JSON.stringify(status));
    const { code, err } = await place.run(['down', '--dir', lockFolder]);
    assert.equal(code, 1);
    assert.match(err, /cannot be proved/);
    assert.equal(isRunning({ pid, startTime }), true);
  }
});

test('closing the output causes a clean shutdown', { skip }, async (t) => {
  const place = new Workplace(t);
  place.write('cluster.yaml', '{size: 1}');
  const up = `"${etcdTs}" up -f cluster.yaml --port ${await place.port} 2>errors`;
  const shell = spawn('sh', ['-c', `${up} | head -n 1`], { cwd: place.folder, stdio: 'ignore' });
  await once(shell, 'close');
  await until('it has stopped', () => place.status.phase === 'Stopped');
  assert.equal(readFileSync(join(place.folder, 'errors'), 'utf8'), '');
});

test('a full output device does not stop the cluster', { skip }, async (t) => {
  const place = new Workplace(t);
  place.write('cluster.yaml', '{size: 1}');
  const up = `"${etcdTs}" up -f cluster.yaml --port ${await place.port} >/dev/full`;
  const shell = spawn('sh', ['-c', up], { cwd: place.folder, stdio: 'ignore' });
  const ended = once(shell, 'close');
  await until('it serves', () => place.status.phase === 'Healthy');
  assert.equal((await place.run(['down'])).code, 0);
  await ended;
  assert.equal(place.status.phase, 'Stopped');
});

test('while up has stopped or removed all members, status says what it does', {
  skip,
}, async (t) => {
  const place = new Workplace(t);
  mkdirSync(join(place.folder, '.etcd-ts'));
  const progress = 'Restore: the members are being stopped';
  for (const endpoints of [[], [`http://127.0.0.1:${await place.port}`]]) {
    const status = { phase: 'Restoring', progress, endpoints, members: [] };
    writeFileSync(join(place.folder, '.etcd-ts/status.json'), JSON.stringify(status));
    const { code, out } = await place.run(['status']);
    assert.equal(code, 1);
    assert.match(out, /→ leave the members to\s+"\S*etcd-ts up"/);
    assert.ok(out.includes(`! up reports: ${progress}\n`), out);
  }
});
