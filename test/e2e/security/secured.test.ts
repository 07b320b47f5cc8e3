/**
 * TLS and users together, as one story: who may do what in a cluster that had both from its first
 * manifest; then each of the two goes off and on again. A writer outside loses nothing.
 */
import assert from 'node:assert/strict';
import type { V1Pod } from '@kubernetes/client-node';
import { EtcdClient } from '../../support/etcd-client.ts';
import { command, kubectl, until } from '../kubernetes.ts';
import { password, SecuredCluster, security, tls } from '../secured-cluster.ts';
import { story } from '../story.ts';

const cluster = new SecuredCluster('e2e-secured');
const { namespace, writer, application } = cluster;
const step = story(writer);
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
  const address = pod.status?.podIP ?? '';
  const curl = (port: number, path: string, ...words: readonly string[]): Promise<string> =>
    command('curl', '-sS', '--max-time', '10', ...words, `http://${address}:${port}${path}`);
  const greet = (port: number): Promise<string> => {
    const shell = `openssl s_client -connect ${address}:${port} </dev/null 2>&1 || true`;
    return command('timeout', '10', 'sh', '-c', shell);
  };
  for (const port of [2379, 2380]) {
    for (const path of ['/health', '/version', '/metrics', '/members']) {
      await assert.rejects(curl(port, path), /Empty reply|reset by peer/, `${port}${path}`);
    }
    assert.match(await greet(port), /BEGIN CERTIFICATE/);
  }
  assert.match(await curl(2381, '/health'), /"health":"true"/);
  assert.match(await curl(2381, '/metrics'), /etcd_server_has_leader 1/);
  assert.doesNotMatch(await greet(2381), /BEGIN CERTIFICATE/);
  const asKey = ['--data', JSON.stringify({ key: Buffer.from('e2e/x').toString('base64') })];
  const status = ['-o', '/dev/null', '-w', '%{http_code}'];
  assert.equal(await curl(2381, '/v3/kv/range', ...asKey, ...status), '404');
  const plain = new EtcdClient(`${address}:2381`, 10_000);
  // The port is open, so this is a failed HTTP/2 handshake: neither an answer nor a timeout.
  await assert.rejects(plain.get('e2e/x'), { code: 14 });
  plain.close();
});

// A TLS switch restarts every member twice; an authentication switch restarts none.
const switches: readonly (readonly [string, object, RegExp])[] = [
  ['authentication goes off', { auth: { enabled: false } }, /^https:/],
  ['authentication goes on', { auth: { enabled: true } }, /^https:/],
  ['TLS goes off', { tls: { peer: { enabled: false }, client: null } }, /^http:/],
  ['TLS goes on', { tls: { ...tls, peer: { enabled: true } } }, /^https:/],
];
for (const [name, change, endpoint] of switches) {
  step(`${name} while the other stays on`, async () => {
    await cluster.patch(change);
    assert.match((await cluster.settled(3)).endpoints.client, endpoint);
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
  await kubectl('delete', 'namespace', namespace, '--wait=false');
});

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
