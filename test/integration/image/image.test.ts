/**
 * Starts the image as compose files and scripts start etcd's and Bitnami's images, changing only
 * the image name.
 */
import assert from 'node:assert/strict';
import { globSync, readdirSync, writeFileSync } from 'node:fs';
import { after, test } from 'node:test';
import { rootCertificates } from 'node:tls';
import { imageBill } from '../../../tools/bill-of-materials.ts';
import { assertValidBill } from '../../support/cyclonedx.ts';
import { Image, Network, type Run } from './container.ts';

const image = new Image(process.env['IMAGE'] ?? 'localhost/etcd-ts:dev');
after(() => image[Symbol.dispose]());

const ready = 'ready to serve client requests';
const open = ['--advertise-client-urls', 'http://127.0.0.1:2379'];
open.push('--listen-client-urls', 'http://0.0.0.0:2379');

/** Runs `etcdctl` inside the container, like a compose file's `healthcheck`. */
async function isHealthy(network: Network): Promise<void> {
  await using check = image.run({ entrypoint: ['etcdctl', 'endpoint', 'health'], network });
  assert.equal(await check.ended(), 0, check.output);
  assert.match(check.output, /127\.0\.0\.1:2379 is healthy/);
}

async function serves(what: Omit<Run, 'network'>): Promise<void> {
  using network = new Network('one');
  await using member = image.run({ ...what, network });
  await member.waitFor(ready);
  await isHealthy(network);
}

const milvus = {
  command: [
    'etcd',
    '-advertise-client-urls=http://127.0.0.1:2379',
    '-listen-client-urls',
    'http://0.0.0.0:2379',
    '--data-dir',
    '/etcd',
  ],
  env: {
    ETCD_AUTO_COMPACTION_MODE: 'revision',
    ETCD_AUTO_COMPACTION_RETENTION: '1000',
    ETCD_QUOTA_BACKEND_BYTES: '4294967296',
    ETCD_SNAPSHOT_COUNT: '50000',
  },
};

test('without a command the image is a member', async () => {
  await serves({});
});

test('etcd’s own image: the program’s path, flags and a named volume', async () => {
  const volumes = { '/etcd-data': image.namedVolume('/etcd-data') };
  const flags = ['--name', 's1', '--data-dir', '/etcd-data', ...open];
  await serves({ command: ['/usr/local/bin/etcd', ...flags], volumes });
  await serves({ entrypoint: ['/usr/local/bin/etcd'], command: flags, volumes });
  await serves({ command: flags, volumes });
});

test('a root-owned folder is refused with advice, and works for root', async () => {
  const volumes = { '/etcd': image.folderOfRoot() };
  await using refused = image.run({ ...milvus, volumes });
  assert.equal(await refused.ended(), 1);
  const last = refused.output.trimEnd().split('\n').at(-1) ?? '';
  assert.match(last, /\/etcd belongs to user 0, and this member runs as user 65532: give it the/);
  await serves({ ...milvus, volumes, user: '0:0' });
});

test('Bitnami’s image: variables alone, and the data in its volume', async () => {
  const folder = image.namedVolume('/bitnami/etcd');
  const env = {
    ETCD_ENABLE_V2: 'true',
    ALLOW_NONE_AUTHENTICATION: 'yes',
    ETCD_ADVERTISE_CLIENT_URLS: 'http://etcd:2379',
    ETCD_LISTEN_CLIENT_URLS: 'http://0.0.0.0:2379',
  };
  await serves({ env, volumes: { '/bitnami/etcd': folder } });
  assert.deepEqual(readdirSync(`${folder}/data`), ['member']);
});

const put = ['etcdctl', '--endpoints=10.99.0.1:2379', '--command-timeout=60s', 'put', 'a', 'b'];
const connect = ['bash', '-c', ': </dev/tcp/10.99.0.1/2379'];

/** Starts a member, and returns what a command in another container prints. */
async function fromOutside(
  env: Readonly<Record<string, string>>,
  command: readonly string[],
): Promise<string> {
  using wires = new Network('switch');
  wires.becomeSwitch();
  using inside = new Network('inside');
  using outside = new Network('outside');
  inside.connect(wires, '10.99.0.1');
  outside.connect(wires, '10.99.0.2');
  await using member = image.run({ env, network: inside });
  await member.waitFor(ready);
  await using client = image.run({ command, network: outside });
  await client.ended();
  return client.output;
}

test('Bitnami’s image: other containers reach it, but never past a root password', async () => {
  const allowed = { ALLOW_NONE_AUTHENTICATION: 'yes' };
  assert.match(await fromOutside(allowed, put), /^OK$/m);
  const secured = { ...allowed, ETCD_ROOT_PASSWORD: 'secret' };
  assert.match(await fromOutside(secured, connect), /Connection refused/);
  const listening = {
    ...secured,
    ETCD_LISTEN_CLIENT_URLS: 'http://0.0.0.0:2379',
    ETCD_ADVERTISE_CLIENT_URLS: 'http://etcd:2379',
  };
  assert.match(await fromOutside(listening, put), /user name is empty/);
});

test('a command that names another program runs it, and no program hides a command of ours', async () => {
  const run = async (command: readonly string[], more: Run = {}): Promise<string> => {
    await using container = image.run({ command, ...more });
    return `${await container.ended()} ${container.output}`;
  };
  assert.match(await run(['sh', '-c', 'etcd --version']), /^0 etcd Version/);
  assert.match(await run(['/bin/bash', '-c', 'echo "$1"; exit 7', '-', 'a  b']), /^7 a {2}b/);
  assert.match(await run(['/opt/bitnami/etcd/bin/etcd', '--version']), /^0 etcd Version/);
  const usage = await run(['sever']);
  assert.match(usage, /^2 .*unknown command "sever"/);
  const ours = Array.from(usage.matchAll(/^ {2}([a-z]+) {2}/gm), ([, name = '']) => name);
  assert.ok(ours.includes('top'), usage);
  const folder = image.folderOfRoot();
  for (const name of ours) writeFileSync(`${folder}/${name}`, 'echo hidden', { mode: 0o755 });
  const more = { volumes: { '/more': folder }, env: { PATH: '/more:/usr/local/bin:/usr/bin' } };
  for (const name of ours) {
    assert.match(await run([name, '--help'], { ...more, user: '0:0' }), /^0 (?!hidden)/, name);
  }
});

test('a Bitnami-style cluster of three forms using host names', async () => {
  using wires = new Network('switch');
  wires.becomeSwitch();
  const names = ['etcd1', 'etcd2', 'etcd3'];
  const address = (index: number): string => `10.99.0.${index + 1}`;
  const hosts = names.map((name, index) => `${address(index)} ${name}\n`).join('');
  const volumes = { '/etc/hosts': image.hostsFile(`127.0.0.1 localhost\n${hosts}`) };
  await using stack = new AsyncDisposableStack();
  const members = names.map((name, index) => {
    const network = stack.use(new Network(name));
    network.connect(wires, address(index));
    const env = {
      ALLOW_NONE_AUTHENTICATION: 'yes',
      ETCD_NAME: name,
      ETCD_INITIAL_ADVERTISE_PEER_URLS: `http://${name}:2380`,
      ETCD_LISTEN_PEER_URLS: 'http://0.0.0.0:2380',
      ETCD_LISTEN_CLIENT_URLS: 'http://0.0.0.0:2379',
      ETCD_ADVERTISE_CLIENT_URLS: `http://${name}:2379`,
      ETCD_INITIAL_CLUSTER_TOKEN: 'etcd-cluster',
      ETCD_INITIAL_CLUSTER: names.map((other) => `${other}=http://${other}:2380`).join(','),
      ETCD_INITIAL_CLUSTER_STATE: 'new',
    };
    return { network, member: stack.use(image.run({ env, volumes, network })) };
  });
  for (const { member } of members) await member.waitFor(ready);
  for (const { network } of members) await isHealthy(network);
});

async function inShell(script: string): Promise<string> {
  await using shell = image.run({ entrypoint: ['/bin/sh', '-ec', script] });
  assert.equal(await shell.ended(), 0, shell.output);
  return shell.output.trim();
}

test('health checks and `exec` find two shells and the small utilities', async () => {
  const script = `cd "$(mktemp -d)"; echo a b >f; tar -czf f.tgz f; mv f g; tar -xf f.tgz; cmp f g
    find . -name f | xargs cat | grep a | sed s/b/c/ | awk '{ print $2 }'; bash -c 'id -u'`;
  assert.equal(await inShell(script), 'c\n65532');
});

test('a script for etcd’s image checks and restores a snapshot with etcdutl', async () => {
  using network = new Network('one');
  await using member = image.run({ network });
  await member.waitFor(ready);
  const script = `cd "$(mktemp -d)"; etcdctl put k v; etcdctl snapshot save s.db
    etcdutl snapshot status s.db -w json
    /usr/local/bin/etcdutl snapshot restore s.db --data-dir new; test -d new/member/state`;
  await using shell = image.run({ entrypoint: ['/bin/sh', '-ec', script], network });
  assert.equal(await shell.ended(), 0, shell.output);
  assert.match(shell.output, /"revision":2,"totalKey":1,/);
});

test('every program and native package finds its libraries', async () => {
  const script = `for file in /usr/bin/* /usr/local/bin/node $(find /app -name '*.node'); do
    [ "$(head -c 4 "$file" | tail -c 3)" != ELF ] || /usr/lib/*/ld-linux-*.so.? --list "$file"
    done`;
  assert.match(await inShell(script), /libc\.so\.6 => /);
});

test('`node` trusts the usual certificate authorities', async () => {
  const count = await inShell(`node -p 'String(tls.getCACertificates().length)'`);
  assert.equal(Number(count), rootCertificates.length);
});

test('the bill of materials has the base and exactly the packages that are installed', () => {
  const bill = imageBill(image.root);
  assertValidBill(bill);
  const at = (place: RegExp): string[] =>
    bill.components.flatMap(({ name, properties }) =>
      place.test(properties[0].value) ? name : [],
    );
  const folders = (cwd: string, ...patterns: string[]): string[] =>
    globSync(patterns, { cwd: `${image.root}/${cwd}` }).toSorted();
  assert.deepEqual(at(/^node_modules/).toSorted(), folders('app/node_modules', '[a-z]*', '@*/*'));
  assert.deepEqual(at(/^base$/).toSorted(), [...folders('usr/share/doc', '*'), 'node'].toSorted());
});
