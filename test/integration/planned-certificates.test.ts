/** Real members with the certificates and flags that the operator gives them. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { credentials } from '@grpc/grpc-js';
import { MemberClient } from '../../src/operator/member-client/member-client.ts';
import { clientEnvironment, tlsFlags } from '../../src/operator/resources/tls-flags.ts';
import { clientSecretName, serverSecretName } from '../../src/operator/resources/tls-names.ts';
import type { ObserveResponse } from '../../src/proto/generated/etcdtspb.ts';
import { EtcdClient } from '../support/etcd-client.ts';
import { CertificateWorld } from '../support/operator/certificate-model.ts';
import { clusterOf } from '../support/operator/operator-fixtures.ts';
import { repositoryRoot } from '../support/processes/peers.ts';
import { type ProcessCluster, withCluster } from '../support/processes/process-cluster.ts';
import { until } from '../support/until.ts';

const cluster = clusterOf({ tls: { peer: {}, client: { clientCertAuth: true } } });
const secured = { peer: 'tls', client: 'tls', clientCertAuth: true } as const;
const hourMs = 3_600_000;

test('members and clients go on while every authority is changed', async (t) => {
  const { folder, world, carry } = certificates(t);
  const flags = tlsFlags(cluster, secured).map((flag) => flag.replace('/etc/etcd-ts/tls', folder));
  await withCluster(t, { size: 3, flags, isSecured: true }, async (members) => {
    await write(members, world, 'before');
    const issuer = world.certificate('main-peer-tls').issuer;
    world.nowMs += 1_000;
    world.secrets.delete('main-peer-ca');
    world.secrets.delete('main-client-ca');
    for (let turn = 0; turn < 6; turn += 1) {
      const written = world.pass();
      carry();
      // A restart forces new handshakes with every peer, using the current files.
      const one = members.member(turn % 3);
      await one.kill('SIGTERM');
      await members.restart(one);
      await write(members, world, `${turn}: ${written}`);
      if (written === '') world.nowMs += hourMs;
    }
    assert.notEqual(world.certificate('main-peer-tls').issuer, issuer);
    assert.equal(world.text('main-peer-tls', 'caBundle').split('BEGIN').length, 2);
    for (const port of [members.member(0).config.clientPort, members.member(0).config.peerPort]) {
      assert.match(openssl(folder, port), /Verify return code: 0 \(ok\)/);
    }
  });
});

test('a member’s report holds a rotation, and one restart of the client is enough', async (t) => {
  const tls = { peer: {}, client: { clientCertAuth: true, awaitClients: true } };
  const { folder, world, carry } = certificates(t, clusterOf({ tls }));
  const flags = tlsFlags(cluster, secured).map((flag) => flag.replace('/etc/etcd-ts/tls', folder));
  await withCluster(t, { size: 1, flags, isSecured: true }, async (members) => {
    const { endpoint } = members.member(0);
    /** Reconnects the client, and lets this much time pass under the member's report. */
    const stepAfter = async (client: EtcdClient, ms: number) => {
      await members.member(0).kill('SIGTERM');
      await members.restart(members.member(0));
      await until('a write', () => client.put('key', 'value').then(() => true));
      const groups = await reportedGroups(world, endpoint);
      world.clientAuthorities = groups.map(({ certificate }) => certificate?.authority ?? '');
      assert.equal(world.clientAuthorities.length, 1);
      while (world.pass() !== '');
      world.nowMs += ms;
      while (world.pass() !== '');
      carry();
      return world.plan().clientRotation?.step;
    };
    const first = connect(world, endpoint);
    t.after(() => first.close());
    world.nowMs += 1_000;
    world.secrets.delete('main-client-ca');
    assert.equal(await stepAfter(first, 120_000), 'members');
    assert.equal(await stepAfter(first, hourMs), 'members');
    first.close();
    const second = connect(world, endpoint);
    t.after(() => second.close());
    assert.equal(await stepAfter(second, 120_000), 'removal');
    assert.equal(await stepAfter(second, hourMs), undefined);
    assert.equal(await stepAfter(second, 0), undefined);
  });
});

test('a member leaves out the etcdctl of its pod, and reports a certificate without a user', async (t) => {
  const tls = { peer: {}, client: { clientCertAuth: true, commonName: 'shop' } };
  const { folder, world } = certificates(t, clusterOf({ tls }));
  const here = (text = '') => text.replace('/etc/etcd-ts/tls', folder);
  const flags = tlsFlags(cluster, secured).map(here);
  await withCluster(t, { size: 1, flags, isSecured: true }, async (members) => {
    const { endpoint } = members.member(0);
    const variables = clientEnvironment(secured).map(({ name, value }) => [name, here(value)]);
    const env = { ...Object.fromEntries(variables), ETCDCTL_ENDPOINTS: `https://${endpoint}` };
    const inPod = (...words: readonly string[]) =>
      execFileSync(process.execPath, [join(repositoryRoot, 'src/cli.ts'), 'ctl', ...words], {
        env,
      });
    const lacksUser = async () =>
      (await reportedGroups(world, endpoint)).map((one) => one.lacksUser);
    await until('a healthy member', () => inPod('endpoint', 'health'));
    assert.deepEqual(await lacksUser(), []);
    const client = connect(world, endpoint);
    t.after(() => client.close());
    await client.put('key', 'value');
    await until('a client without a user', async () => (await lacksUser()).join() === 'true');
    inPod('user', 'add', 'shop', '--no-password');
    await until('its user', async () => (await lacksUser()).join() === 'false');
  });
});

/** The member's clients, as the operator learns them. */
async function reportedGroups(world: CertificateWorld, endpoint: string) {
  const name = serverSecretName(cluster);
  const [key, caBundle] = [world.text(name, 'key'), world.text(name, 'caBundle')];
  const tls = { certificate: world.text(name), key, caBundle, serverName: 'localhost' };
  const operator = new MemberClient(`https://${endpoint}`, undefined, () => ({ tls }));
  const report = Promise.withResolvers<ObserveResponse>();
  const stop = operator.observe(report.resolve, report.reject);
  try {
    return (await report.promise).clients?.groups ?? [];
  } finally {
    stop();
    operator.close();
  }
}

/** A client that loads its files once. */
function connect(world: CertificateWorld, endpoint: string): EtcdClient {
  const pem = (file: 'caBundle' | 'key' | 'certificate'): Buffer =>
    Buffer.from(world.text(clientSecretName(cluster), file));
  const security = credentials.createSsl(pem('caBundle'), pem('key'), pem('certificate'));
  return new EtcdClient(endpoint, 5_000, security);
}

/** A cluster's Secrets, and a folder where they are laid out as in a pod. */
function certificates(t: TestContext, declared = cluster) {
  const folder = mkdtempSync(join(tmpdir(), 'planned-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const world = new CertificateWorld(declared);
  // Start the simulated clock in the past so that its certificates are valid now.
  world.nowMs = Date.now() - 3 * hourMs;
  while (world.pass() !== '');
  const mounts = { peer: 'main-peer-tls', client: serverSecretName(cluster) };
  const carry = (): void => {
    for (const [port, name] of Object.entries({ ...mounts, app: clientSecretName(cluster) })) {
      mkdirSync(join(folder, port), { recursive: true });
      for (const [file, text] of Object.entries(world.secrets.get(name)?.data ?? {})) {
        writeFileSync(join(folder, port, file), text);
      }
    }
  };
  carry();
  return { folder, world, carry };
}

/** Writes through every member, with freshly read certificate files. */
async function write(
  members: ProcessCluster,
  world: CertificateWorld,
  value: string,
): Promise<void> {
  for (const { endpoint } of members.members) {
    const client = connect(world, endpoint);
    try {
      await until(`a write through ${endpoint}: ${value}`, async () => {
        await client.put('key', value);
        return true;
      });
      assert.equal(await client.get('key'), value);
    } finally {
      client.close();
    }
  }
}

/** The output of openssl when it connects to the port with a matching client certificate. */
function openssl(folder: string, port: number): string {
  const answers = ['app', 'peer'].map((mount) => {
    const at = (file: string): string => join(folder, mount, file);
    assert.notEqual(readFileSync(at('ca.crt'), 'utf8'), '');
    const files = ['-CAfile', at('ca.crt'), '-cert', at('tls.crt'), '-key', at('tls.key')];
    const to = ['-connect', `127.0.0.1:${port}`, '-verify_hostname', 'localhost', '-x509_strict'];
    const options = { input: '', encoding: 'utf8', stdio: 'pipe', timeout: 20_000 } as const;
    try {
      return execFileSync('openssl', ['s_client', ...to, ...files], options);
    } catch (error) {
      return String((error as { readonly stdout?: unknown }).stdout);
    }
  });
  return answers.find((said) => said.includes('Verify return code: 0')) ?? answers.join('\n');
}
