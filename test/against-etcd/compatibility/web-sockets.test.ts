/** Compares the gateway's WebSockets with Go etcd's: plain, and with TLS and users. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { CertificateAuthority } from '../../support/network/certificates.ts';
import { openWebSocket } from '../../support/network/web-socket.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import {
  type ClusterOptions,
  type ProcessCluster,
  withCluster,
} from '../../support/processes/process-cluster.ts';

const skip = missingPeers('etcd', 'etcdctl');
const create = '{"create_request":{"key":"aw==","start_revision":1}}';

type Options = Parameters<typeof openWebSocket>[1];

/** Sends the messages, and returns the first `count` answers or the refusal. */
async function talk(url: string, sent: (string | Buffer)[], count: number, options?: Options) {
  const opened = await openWebSocket(url, options).catch((error: Error) => error.message);
  if (typeof opened === 'string') return opened;
  for (const message of sent) opened.socket.send(message);
  const answers: unknown[] = [opened.socket.protocol];
  for (let i = 0; i < count; i++) {
    answers.push(JSON.parse(await opened.next(), (key, value) => (key === 'header' ? 0 : value)));
  }
  opened.socket.terminate();
  return answers;
}

/** Asserts that `ask` gets the same from both servers, and returns it as JSON. */
async function fromBoth(
  t: TestContext,
  options: Omit<ClusterOptions, 'size'>,
  ask: (cluster: ProcessCluster, url: string) => Promise<unknown[]>,
): Promise<string[]> {
  const seen: unknown[][] = [];
  for (const kind of ['etcd', 'etcd-ts'] as const) {
    await withCluster(t, { ...options, size: 1, kind }, async (cluster) => {
      await cluster.client(cluster.member(0)).put('k', 'v');
      seen.push(await ask(cluster, cluster.member(0).clientUrl));
    });
  }
  assert.deepEqual(seen[1], seen[0]);
  return (seen[0] ?? []).map((one) => JSON.stringify(one));
}

test('paths, messages and hosts get what etcd gives them', { skip }, async (t) => {
  const flags = ['--host-whitelist=127.0.0.1', '--cors=http://good.example:80'];
  const [first] = await fromBoth(t, { flags }, async (_, url) => [
    await talk(`${url}/v3/watch`, [create], 2),
    await talk(`${url}/v3beta/watch?method=GET`, [create], 2),
    await talk(`${url}/v3/watch`, [Buffer.from(create)], 2),
    await talk(`${url}/v3/watch`, ['{"create_request":', '', '{"key":"aw=="}}'], 1),
    await talk(`${url}/v3/lease/keepalive`, ['{"ID":1}{"ID":2}', '{"ID":3}'], 3),
    await talk(`${url}/v3/nothing`, [], 1),
    await talk(`${url}/v3//watch`, [], 0),
    await talk(`${url}/health`, [], 0),
    await talk(`${url}/v3/watch`, [], 0, { protocols: ['other'] }),
    await talk(`${url}/v3/watch`, [], 0, { headers: { host: 'bad.example' } }),
    await talk(`${url}/v3/watch`, [create], 2, { headers: { origin: 'http://good.example:80' } }),
  ]);
  assert.match(first ?? '', /"created":true.*"value":"dg=="/);
});

test('tokens and client certificates count as in etcd', { skip }, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'web-sockets-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const authority = new CertificateAuthority(folder);
  const server = authority.issue('server', 'root', ['localhost', '127.0.0.1']);
  const client = authority.issue('client', 'root', []);
  const nameless = authority.issue('nameless', '', ['nameless.example']);
  const ca = readFileSync(authority.file);
  const [named, plain] = [client, nameless].map(({ cert, key }) => ({
    ca,
    cert: readFileSync(cert),
    key: readFileSync(key),
  }));
  const tls = { caFile: authority.file, server, client };
  const answers = await fromBoth(t, { tls }, async (cluster, url) => {
    const watch = (options: Options) => talk(`${url}/v3/watch`, [create], 1, options);
    const withoutUsers = await watch(named);
    await cluster.etcdctl('user', 'add', 'root:word');
    await cluster.etcdctl('user', 'grant-role', 'root', 'root');
    await cluster.etcdctl('auth', 'enable');
    const token = await cluster.client(cluster.member(0)).login('root', 'word');
    const protocols = ['Bearer', token];
    return [
      withoutUsers,
      await watch({ ...plain, protocols }),
      await watch({ ...plain, headers: { cookie: `a=b; token=${token}` } }),
      await watch({ ...plain, protocols, headers: { cookie: 'token=wrong.1' } }),
      await watch({ ...plain, protocols: ['Bearer', 'wrong.1'] }),
      await watch({ ...named, protocols }),
    ];
  });
  const isServed = answers.map((one) => one.includes('"created":true}'));
  assert.deepEqual(isServed, [true, true, true, false, false, false]);
});
