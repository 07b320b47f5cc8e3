/**
 * TLS and users together, as one story: who may do what in a cluster that had both from its first
 * manifest; then each of the two goes off and on again. A writer outside loses nothing.
 */
import assert from 'node:assert/strict';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { V1Pod } from '@kubernetes/client-node';
import { EtcdClient } from '../../support/etcd-client.ts';
import { command, kubectl, until } from '../kubernetes.ts';
import { greeting, password, SecuredCluster, security, tls } from '../secured-cluster.ts';
import { story } from '../story.ts';
import { TestedCluster } from '../tested-cluster.ts';

const cluster = new SecuredCluster('e2e-secured');
const { namespace, writer, application } = cluster;
const step = story(writer);
const service = `main.${namespace}.svc:2379`;
const kept = { size: 3, storageSpec: { retentionPolicy: { whenDeleted: 'Retain' } } };

step('a cluster with certificates and users runs, under load', () => cluster.begin(kept));

step('a client without a token has only the rights of the user in its certificate', async () => {
  await cluster.askOne(async (client) => {
    await assert.rejects(client.get('e2e/x'), /permission denied/);
    await client.login('writer', password);
    await client.put('e2e/x', '1');
    await assert.rejects(client.put('other', '1'), /permission denied/);
  });
});

step('a user without a password logs in with the certificate issued for it', async () => {
  await cluster.declare('EtcdUser', 'app', { roles: ['writer'] });
  await kubectl('wait', '-n', namespace, 'etcduser/app', '--for=condition=Ready', '--timeout=100s');
  await cluster.askOne(
    async (client) => {
      await until('this member knows the user', () => client.put('e2e/x', '2'));
      await assert.rejects(client.put('other', '1'), /permission denied/);
    },
    (pod) => cluster.client(pod, 20_000, 'main-app-certificate'),
  );
});

step('only probes and metrics are answered in cleartext, whichever port is asked', async () => {
  const [pod] = await cluster.pods();
  assert.ok(pod !== undefined);
  assert.deepEqual(await listeningPorts(pod), [2379, 2380, 2381]);
  for (const port of [2379, 2380]) {
    for (const path of ['/health', '/version', '/metrics', '/members']) {
      await assert.rejects(curl(pod, port, path), /Empty reply|reset by peer/, `${port}${path}`);
    }
    assert.match(await greeting(pod, port), /BEGIN CERTIFICATE/);
  }
  assert.match(await curl(pod, 2381, '/health'), /"health":"true"/);
  assert.match(await curl(pod, 2381, '/metrics'), /etcd_server_has_leader 1/);
  assert.doesNotMatch(await greeting(pod, 2381), /BEGIN CERTIFICATE/);
  const asKey = ['--data', JSON.stringify({ key: Buffer.from('e2e/x').toString('base64') })];
  const status = ['-o', '/dev/null', '-w', '%{http_code}'];
  assert.equal(await curl(pod, 2381, '/v3/kv/range', ...asKey, ...status), '404');
  const plain = new EtcdClient(`${pod.status?.podIP}:2381`, 10_000);
  // The port is open, so this is a failed HTTP/2 handshake: neither an answer nor a timeout.
  await assert.rejects(plain.get('e2e/x'), { code: 14 });
  plain.close();
});

step('the client port answers only a client with a certificate', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'e2e-secured-'));
  const at = (file: string): string => join(folder.path, file);
  const { endpoints } = await cluster.settled(3);
  assert.equal(endpoints.secret, 'main-client-tls');
  for (const file of ['ca.crt', 'tls.crt', 'tls.key'])
    writeFileSync(at(file), await cluster.secret('main-client-tls', file));
  const [pod] = await cluster.pods();
  const ask = (...words: readonly string[]): Promise<string> =>
    command(
      'curl',
      '-sS',
      '--max-time',
      '10',
      '--cacert',
      at('ca.crt'),
      ...words,
      '--resolve',
      `${service}:${pod?.status?.podIP}`,
      `${endpoints.client}/health`,
    );
  assert.match(await ask('--cert', at('tls.crt'), '--key', at('tls.key')), /"health":"true"/);
  // curl's codes for a connection that ends after its handshake: HTTP/2, cut, empty, send, receive.
  await assert.rejects(ask(), ({ code }: { code: number }) => [16, 18, 52, 55, 56].includes(code));
});

// A TLS switch restarts every member twice; an authentication switch restarts none.
const switches: readonly (readonly [string, object, 'http' | 'https'])[] = [
  ['authentication goes off', { auth: { enabled: false } }, 'https'],
  ['authentication goes on', { auth: { enabled: true } }, 'https'],
  ['TLS goes off', { tls: { peer: { enabled: false }, client: null } }, 'http'],
  ['TLS goes on', { tls: { ...tls, peer: { enabled: true } } }, 'https'],
];
for (const [name, change, scheme] of switches) {
  step(`${name} while the other stays on`, async () => {
    await cluster.patch(change);
    assert.equal((await cluster.settled(3)).endpoints.client, `${scheme}://${service}`);
    const [pod] = await cluster.pods();
    for (const port of [2379, 2380]) {
      const answer = curl(pod, port, '/version');
      if (scheme === 'http') assert.match(await answer, /etcdserver/);
      else await assert.rejects(answer, /Empty reply|reset by peer/);
    }
  });
}

step('every acknowledged write is there, and the quorum was never said to be lost', async (t) => {
  await cluster.assertKept(t, writer, application);
  await cluster.assertQuorumWasNeverLost();
});

step('a cluster recreated on its volumes continues unchanged', async (t) => {
  await cluster.delete();
  await cluster.apply({ ...kept, ...security });
  await cluster.settled(3);
  await cluster.assertKept(t, writer, application);
});

step('a cluster recreated without TLS and users says what to add, and then serves', async (t) => {
  await cluster.delete();
  await cluster.apply({ ...kept, tls: { peer: { enabled: false } } });
  await cluster.says(/set spec.tls.peer.enabled to true/);
  await cluster.patch({ tls: null });
  await cluster.settled(3);
  await cluster.assertKept(t, writer, application);
});

step('a cluster with the default peer TLS is recreated on its volumes with it', async (t) => {
  await cluster.delete();
  await cluster.apply(kept);
  assert.equal((await cluster.settled(3)).tlsStages?.peer, 'tls');
  const first = '-o=jsonpath={.items[*].metadata.annotations.etcd-ts\\.dev/initial-cluster}';
  assert.doesNotMatch(await kubectl('get', 'sts', '-n', namespace, first), /http:|^$/);
  await cluster.assertKept(t, writer, application);
});

step('a new cluster begins secured, by the community’s short form', async () => {
  await cluster.delete();
  const fresh = new TestedCluster(namespace, 'fresh');
  const autoCfg = { commonName: 'etcd-operator-system', validityDuration: '365d' };
  const tls = { provider: 'auto', providerCfg: { autoCfg } };
  await fresh.apply({ version: 'v3.5.21', size: 3, tls });
  const { conditions } = await fresh.settled(3);
  assert.equal(conditions.find(({ type }) => type === 'TLSReady')?.reason, 'Secured');
  await fresh.assertNoRestarts();
  await kubectl('delete', 'namespace', namespace, '--wait=false');
});

function curl(pod: V1Pod | undefined, port: number, path: string, ...words: readonly string[]) {
  const url = `http://${pod?.status?.podIP}:${port}${path}`;
  return command('curl', '-sS', '--max-time', '10', ...words, url);
}

/** The ports that the pod listens on, except on loopback. */
async function listeningPorts(pod: V1Pod): Promise<readonly number[]> {
  const print =
    "for (const f of ['tcp', 'tcp6']) console.log(fs.readFileSync('/proc/net/' + f, 'utf8'))";
  const name = pod.metadata?.name ?? '';
  const said = await kubectl('exec', '-n', namespace, name, '--', 'node', '-e', print);
  const ports = [...said.matchAll(/^ *\d+: ([0-9A-F]+):([0-9A-F]{4}) \S+ 0A /gm)].flatMap(
    ([, address = '', port = '']) => (address.endsWith('0100007F') ? [] : [parseInt(port, 16)]),
  );
  return [...new Set(ports)].sort((a, b) => a - b);
}
