/**
 * TLS, as one story: a plain cluster under load is secured, its certificates and authorities
 * change, and it becomes plain again. A writer outside loses nothing.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after } from 'node:test';
import { ContinuousWriter } from '../continuous-writer.ts';
import { command, installOperator, kubectl, makeNamespace, until } from '../kubernetes.ts';
import { loseVolumes } from '../lose-data.ts';
import { story } from '../story.ts';
import { longPatienceMs, TestedCluster } from '../tested-cluster.ts';

const cluster = new TestedCluster('e2e-tls');
const fresh = new TestedCluster('e2e-tls', 'fresh');
const folder = mkdtempSync(join(tmpdir(), 'e2e-tls-'));
const writer = new ContinuousWriter(cluster, (pod, timeoutMs) => cluster.client(pod, timeoutMs));
const step = story(writer);
const plainPeers = { peer: { enabled: false } };

after(async () => {
  await writer.stop();
  rmSync(folder, { recursive: true });
});

step('a plain cluster runs, under load', async () => {
  await installOperator();
  await makeNamespace(cluster.namespace);
  await cluster.apply({ size: 3, tls: plainPeers });
  await cluster.settled(3);
  await writer.start();
});

const short = { duration: '10m', renewBefore: '9m' };
const secured = {
  peer: { enabled: true, auto: short },
  client: { clientCertAuth: true, auto: short },
};

step('TLS is switched on while a client writes', async () => {
  await cluster.patch({ tls: secured });
  const { endpoints } = await cluster.settled(3);
  assert.equal(endpoints.client, 'https://main.e2e-tls.svc:2379');
  assert.equal(endpoints.secret, 'main-client-tls');
  await checkPorts(true);
});

step('certificates are renewed and no member restarts for it', async () => {
  const pods = await cluster.podUids();
  const before = await shownCertificate(2379);
  await until('another certificate on the client port', async () => {
    const shown = await shownCertificate(2379);
    return shown !== '' && shown !== before;
  });
  assert.deepEqual(await cluster.podUids(), pods);
});

step('both authorities are exchanged and no member restarts for it', async () => {
  const pods = await cluster.podUids();
  const before = await cluster.secret('main-client-tls', 'ca.crt');
  await kubectl('delete', 'secret', '-n', cluster.namespace, 'main-peer-ca', 'main-client-ca');
  for (const name of ['main-client-tls', 'main-peer-tls']) {
    const isExchanged = async (): Promise<boolean> => {
      const now = await cluster.secret(name, 'ca.crt');
      const isSecured = (await cluster.condition('TLSReady'))?.reason === 'Secured';
      return now !== before && now.split('BEGIN').length === 2 && isSecured;
    };
    await until(`${name} believes one authority, the new one`, isExchanged, longPatienceMs);
  }
  assert.deepEqual(await cluster.podUids(), pods);
  await cluster.settled(3);
  await checkPorts(true);
});

step('a member that is made after the exchange joins the older ones', async () => {
  const victim = (await cluster.settled(3)).members.find(({ name }) => name === 'main-2');
  assert.ok(victim !== undefined);
  await loseVolumes(cluster.namespace, [victim.name]);
  await cluster.without(victim.id);
  await cluster.settled(3);
});

step('TLS is switched off', async () => {
  await kubectl(
    ...['patch', 'etcdcluster', '-n', cluster.namespace, cluster.name, '--type=json'],
    ...['-p', JSON.stringify([{ op: 'replace', path: '/spec/tls', value: plainPeers }])],
  );
  const { endpoints } = await cluster.settled(3);
  assert.equal(endpoints.client, 'http://main.e2e-tls.svc:2379');
  await checkPorts(false);
});

step('every acknowledged write is there', (t) => cluster.assertKept(t, writer));

step('a new cluster begins secured, by the community’s short form', async () => {
  const autoCfg = { commonName: 'etcd-operator-system', validityDuration: '365d' };
  const tls = { provider: 'auto', providerCfg: { autoCfg } };
  await fresh.apply({ version: 'v3.5.21', size: 3, tls });
  const { conditions } = await fresh.settled(3);
  assert.equal(conditions.find(({ type }) => type === 'TLSReady')?.reason, 'Secured');
  await fresh.assertNoRestarts();
  await kubectl('delete', 'namespace', cluster.namespace, '--wait=false');
});

/** Checks the ports of one pod with curl and openssl. */
async function checkPorts(areSecured: boolean): Promise<void> {
  const address = await addressOfPod();
  const plain = (port: number, path: string): Promise<string> =>
    command('curl', '-sS', '--max-time', '10', `http://${address}:${port}${path}`);
  assert.match(await plain(2381, '/health'), /"health":"true"/);
  if (!areSecured) {
    assert.match(await plain(2379, '/health'), /"health":"true"/);
    assert.match(await plain(2380, '/version'), /etcdserver/);
    return;
  }
  await assert.rejects(plain(2379, '/health'), /Empty reply|reset by peer/);
  await assert.rejects(plain(2380, '/version'), /Empty reply|reset by peer/);
  const files = await clientFiles();
  const ask = (...words: readonly string[]): Promise<string> =>
    command(
      ...['curl', '-sS', '--max-time', '10', '--cacert', files.ca, ...words],
      ...['--resolve', `main.e2e-tls.svc:2379:${address}`, 'https://main.e2e-tls.svc:2379/health'],
    );
  assert.match(await ask('--cert', files.certificate, '--key', files.key), /"health":"true"/);
  // curl's codes for a connection that ends after its handshake: HTTP/2, cut, empty, send, receive.
  await assert.rejects(ask(), ({ code }: { code: number }) => [16, 18, 52, 55, 56].includes(code));
  for (const port of [2379, 2380]) assert.match(await shownCertificate(port), /BEGIN CERTIFICATE/);
}

/** The certificate that the port presents; '' if there is none. */
async function shownCertificate(port: number): Promise<string> {
  const address = await addressOfPod();
  const shell = `openssl s_client -connect ${address}:${port} </dev/null 2>/dev/null || true`;
  const said = await command('timeout', '10', 'sh', '-c', shell);
  return /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/.exec(said)?.[0] ?? '';
}

async function addressOfPod(): Promise<string> {
  const pods = await cluster.pods();
  return pods.find(({ metadata }) => metadata?.name === 'main-0-0')?.status?.podIP ?? '';
}

async function clientFiles() {
  const files = { ca: 'ca.crt', certificate: 'tls.crt', key: 'tls.key' };
  for (const file of Object.values(files)) {
    writeFileSync(join(folder, file), await cluster.secret('main-client-tls', file));
  }
  return {
    ca: join(folder, files.ca),
    certificate: join(folder, files.certificate),
    key: join(folder, files.key),
  };
}
