/** `etcd-ts up` with spec.tls and spec.auth: for a new cluster, and for one that runs. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import { seededRandom } from '../../../src/base/random.ts';
import { Ledger } from '../../faults/crash/ledger.ts';
import { Load } from '../../faults/crash/load.ts';
import { SecuredClient } from '../../support/network/secured-client.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import { missingPeers, peerProgram } from '../../support/processes/peers.ts';
import { UpCluster } from '../../support/processes/up-cluster.ts';
import { testSeed } from '../../support/seed.ts';
import { patienceMs, until } from '../../support/until.ts';

const skip =
  process.env['SERVER'] === 'etcd' ? 'a program of etcd-ts only' : missingPeers('etcdctl');
const limit = { skip, timeout: 900_000 };
const run = promisify(execFile);

const secured = [
  'tls: { peer: { provider: auto }, client: { provider: auto, clientCertAuth: true } }',
  'auth: { enabled: true }',
];

/** Neither the members' own evidence nor their timeout comes before the failover of `up`. */
const patient = [...secured, 'etcdOptions: [--fast-failover=false, --election-timeout=3000]'];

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

/** Waits until the suggested client command includes both TLS and a user, and returns it. */
async function copiedLine(up: UpCluster): Promise<string> {
  return await until('a line with TLS and a user', () => {
    const { phase, client } = up.status();
    const isWhole = client?.cacert !== undefined && client.passwordFile !== undefined;
    return phase === 'Healthy' && isWhole && client.command;
  });
}

/** Runs the line in a shell with etcdctl on its PATH. */
async function inShell(line: string, cwd?: string): Promise<string> {
  const PATH = `${join(peerProgram('etcdctl'), '..')}:${process.env['PATH'] ?? ''}`;
  const env = { ...process.env, PATH };
  const { stdout } = await run('sh', ['-c', line], { env, cwd, timeout: patienceMs });
  return stdout.trim();
}

test('a new cluster with TLS and users serves clients with both credentials', limit, async (t) => {
  await withUp({ size: 3, spec: patient }, async (up) => {
    const line = await copiedLine(up);
    assert.equal(await inShell(`${line} put a 1`), 'OK');
    assert.match(up.outputTail(1_000), /to use it: \S+ ctl --endpoints https:/);

    const [endpoint = ''] = up.status().endpoints;
    const { cacert = '', cert = '', key = '' } = up.status().client ?? {};
    const get = `etcdctl --command-timeout=5s --endpoints ${endpoint}`;
    const refused = async (flags: string, why: RegExp): Promise<void> => {
      await assert.rejects(inShell(`${get} ${flags} get a`), why, flags);
    };
    await refused(`--cacert ${cacert}`, /deadline exceeded/);
    await refused(`--cacert ${cacert} --cert ${cert} --key ${key}`, /user name is empty|denied/);
    await refused('', /deadline exceeded/);
    await assert.rejects(fetch(endpoint.replace('https', 'http')), 'nothing is served in plain');
    assertPrivate(join(up.folder, 'data', 'secrets'));

    await t.test('a leader that is killed is forgotten at once, and writes come back', async () => {
      const { leader, members } = await up.settled(3);
      const pid = members.find(({ name }) => name === leader)?.pid;
      assert.ok(pid);
      process.kill(pid, 'SIGKILL');
      await until('a write succeeds', async () => (await inShell(`${line} put a 2`)) === 'OK');
      await until('the failover is told', () => up.outputTail(1_000).includes('LeaderForgotten'));
      assert.equal(await inShell(`${line} get a --print-value-only`), '2');
    });

    await t.test('the cluster grows', async () => {
      up.writeManifest(4, patient);
      await up.settled(4);
    });

    await t.test('the next run keeps the certificates, users and password', async () => {
      await up.stop();
      await up.run([]);
      await up.settled(4);
      assert.equal(await inShell(`${await copiedLine(up)} get a --print-value-only`), '2');
    });
  });
});

test('in the folder of a secured cluster ctl and status need no flags', limit, async () => {
  // Renewed ten seconds after it was made.
  const auto = '{ duration: 10m, renewBefore: 590s }';
  const spec = [
    `tls: { client: { clientCertAuth: true, auto: ${auto} } }`,
    'auth: {enabled: true}',
  ];
  await withUp({ size: 1, spec }, async (up) => {
    await copiedLine(up);
    // Link the default folder name to where the test keeps its data.
    await run('ln', ['-s', 'data', join(up.folder, '.etcd-ts')]);
    assert.equal(await inShell(`${etcdTs} ctl put a 1`, up.folder), 'OK');
    const certificate = (): string => readFileSync(up.status().client?.cert ?? '', 'utf8');
    const first = certificate();
    await until('a renewed certificate', () => certificate() !== first);
    assert.equal(await inShell(`${etcdTs} ctl get a --print-value-only`, up.folder), '1');
    const status = await inShell(`${etcdTs} status`, up.folder);
    assert.match(status, /The cluster is healthy[^]*To use it: \S+ ctl --endpoints https:/);
    const other = inShell(`${etcdTs} ctl --user root:wrong get a`, up.folder);
    await assert.rejects(other, /authentication failed/);
  });
});

test('a new cluster closes its peer ports, also after its state is lost', limit, async () => {
  await withUp({ size: 3 }, async (up) => {
    for (const isFirst of [true, false]) {
      for (const { clientUrl, peerUrl } of (await up.settled(3)).members) {
        assert.match(await (await fetch(`${clientUrl}/version`)).text(), /etcdserver/);
        assert.match(peerUrl, /^https:/);
        await assert.rejects(fetch(`${peerUrl.replace('https', 'http')}/members`));
      }
      if (!isFirst) break;
      await up.stop();
      rmSync(join(up.folder, 'data', 'up-state.json'));
      await up.run([]);
    }
  });
});

test('TLS and users go on and off under load, and no write is lost', limit, async (t) => {
  const seed = testSeed();
  t.diagnostic(`SEED=${seed}`);
  const plainPeers = 'tls: { peer: { enabled: false } }';
  await withUp({ size: 3, spec: [plainPeers] }, async (up) => {
    const ledger = new Ledger('w/');
    const clientsNow = () => up.status().endpoints.map((url) => clientOf(t, up, url));
    let clients = clientsNow();
    const load = new Load(ledger, () => clients, seededRandom(seed));
    load.start(4);
    t.after(() => load.stop());
    const more = async (): Promise<void> => {
      const before = ledger.acknowledgedCount;
      await until('writes are acknowledged', () => ledger.acknowledgedCount > before + 100);
    };
    await more();

    up.writeManifest(3, secured);
    await until('authentication is on', () => up.status().client?.passwordFile !== undefined);
    await until('clients are told to come secured', () => up.status().client?.cacert !== undefined);
    clients = clientsNow();
    await until('all members are secured', () => stagesOf(up) === 'https');
    await copiedLine(up);
    await more();

    up.writeManifest(3, [plainPeers, 'auth: { enabled: false }']);
    await until('clients are told to come in plain', () => up.status().client === undefined);
    clients = clientsNow();
    await until('all members are plain', () => stagesOf(up) === 'http');
    await until('it is healthy', () => up.status().phase === 'Healthy');
    assert.equal(up.status().client, undefined);
    await more();
    await load.stop();
    for (const client of clients) {
      assert.deepEqual((await ledger.complaints(client)).slice(0, 5), []);
    }
    t.diagnostic(`${ledger.acknowledgedCount} writes acknowledged, all there`);
  });
});

function clientOf(t: TestContext, up: UpCluster, url: string): SecuredClient {
  const client = new SecuredClient(url, 4_000, () => up.status().client);
  t.after(() => client.close());
  return client;
}

function stagesOf(up: UpCluster): string {
  const urls = up.status().members.flatMap(({ clientUrl, peerUrl }) => [clientUrl, peerUrl]);
  return [...new Set(urls.map((url) => url.replace(/:.*/, '')))].sort().join();
}

/** Asserts that other users cannot read keys or passwords. */
function assertPrivate(folder: string): void {
  const files = readdirSync(folder, { recursive: true, withFileTypes: true });
  const modes = files.flatMap((one) => {
    if (!one.isFile()) return [];
    return (statSync(join(one.parentPath, one.name)).mode & 0o777).toString(8);
  });
  assert.deepEqual([...new Set(modes)], ['600']);
  assert.match(readFileSync(join(folder, 'up-root', 'password'), 'utf8'), /^\w{32}$/);
}
