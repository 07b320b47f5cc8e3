/** `etcd-ts top` and the audit log, with real members. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { connect } from 'node:http2';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import type { Space, TopAnswer, Traffic } from '../../src/base/page/top-picture.ts';
import { processInput } from '../../src/command-support/terminal/input.ts';
import { runTopIn } from '../../src/ctl/top/top.ts';
import { CertificateAuthority } from '../support/network/certificates.ts';
import { etcdTs } from '../support/processes/launcher.ts';
import { missingPeers } from '../support/processes/peers.ts';
import { withCluster } from '../support/processes/process-cluster.ts';
import { RunningCommand } from '../support/processes/running-command.ts';
import { until } from '../support/until.ts';

const patient = ['--once', '--duration=0s', '--command-timeout=60s', '--dial-timeout=60s'];

async function top(...args: string[]): Promise<{ code: number; said: string }> {
  let said = '';
  const raw = (line: string | Uint8Array): void => void (said += `${String(line)}\n`);
  const output = {
    raw,
    complaint: raw,
    lines: (all: Iterable<string | Uint8Array>) => [...all].forEach(raw),
  };
  const code = await runTopIn({ environment: {}, output, input: processInput }, [
    ...patient,
    ...args,
  ]);
  return { code, said };
}

async function post(url: string, body: object, authorization?: string): Promise<{ token: string }> {
  const headers = authorization === undefined ? {} : { authorization };
  const answer = await fetch(url, { method: 'POST', body: JSON.stringify(body), headers });
  return (await answer.json()) as { token: string };
}

test('top names the greedy client and the large prefix of a cluster, and only to root', async (t) => {
  const flags = ['--bcrypt-cost=4', '--election-timeout=5000', '--audit-log-path=-'];
  await withCluster(t, { size: 3, flags }, async (cluster) => {
    const first = cluster.member(0);
    const api = `${first.clientUrl}/v3`;
    const apps = Array.from({ length: 12 }, (_, i) => `app${i}`);
    await post(`${api}/auth/role/add`, { name: 'all' });
    await post(`${api}/auth/role/grant`, {
      name: 'all',
      perm: { permType: 2, key: 'AA==', range_end: 'AA==' },
    });
    for (const name of ['root', ...apps]) {
      await post(`${api}/auth/user/add`, { name, password: 'SECRET' });
      await post(`${api}/auth/user/grant`, { user: name, role: name === 'root' ? name : 'all' });
    }
    await post(`${api}/auth/enable`, {});
    const login = async (name: string) =>
      (await post(`${api}/auth/authenticate`, { name, password: 'SECRET' })).token;
    const page = async (name?: string): Promise<string> => {
      const headers = name === undefined ? {} : { authorization: await login(name) };
      return ((await (await fetch(`${first.clientUrl}/top.json`, { headers })).json()) as TopAnswer)
        .kind;
    };
    assert.deepEqual(
      [await page(), await page('app1'), await page('root')],
      ['refused', 'refused', 'top'],
    );
    for (const user of ['', 'app1:SECRET']) {
      const { code, said } = await top(`--endpoints=${first.endpoint}`, `--user=${user}`);
      assert.deepEqual(
        [code, /^Error: .* needs a user with the root role.*\n$/.test(said)],
        [1, true],
        said,
      );
    }
    await first.logs(/"user":"app1",.*"via":"http","method":"Traffic","outcome":"denied"/);

    // One member is named twice, and two not at all.
    const root = [
      `--endpoints=${first.endpoint},${first.clientUrl}`,
      '--user=root:SECRET',
      '--cluster',
    ];
    await until('all members count', async () => (await top(...root)).code === 0);
    for (const app of apps) {
      const token = await login(app);
      for (const member of cluster.members.toReversed()) {
        const client = cluster.client(member);
        client.token = token;
        await client.put(`/${app}/${member.name}`, 'SECRET'.repeat(app === 'app3' ? 1_000 : 1));
        for (let i = 0; app === 'app7' && i < 30; i++) await client.get('/polled/k');
      }
    }
    await using command = new RunningCommand(etcdTs, ['top', ...patient, ...root, '-w', 'json']);
    assert.equal(await command.ended(), 0, command.output);
    const [json = ''] = /^\{.*/m.exec(command.output) ?? [];
    const { traffic, space } = JSON.parse(json) as { traffic: Traffic; space: Space['report'] };
    assert.deepEqual(
      [traffic.clients[0]?.name, traffic.clients[0]?.requests],
      ['app7@127.0.0.1', 93],
    );
    assert.deepEqual([space?.prefixes[0]?.name, traffic.members.length], ['/app3/', 3]);
    assert.doesNotMatch(command.output, /SECRET/);
    const { said } = await top(...root);
    assert.match(said, /^CLIENTS.*\napp7@127.0.0.1 /m);
    assert.match(said, /^SPACE BY PREFIX.*\n\/app3\/ +3 +18 kB +0 B/m);
  });
});

test('top says that Go etcd cannot answer, and reports the other member', {
  skip: missingPeers('etcd'),
}, async (t) => {
  await withCluster(t, { size: 2, kinds: ['etcd', 'etcd-ts'] }, async (cluster) => {
    const go = `--endpoints=${cluster.member(0).endpoint}`;
    assert.match(
      (await top(go)).said,
      /^Error: \S+ this server cannot answer top: it is Go etcd.*\n$/,
    );
    const { code, said } = await top(`--endpoints=${cluster.endpoints}`);
    assert.equal(code, 1);
    assert.match(said, /Space: 0 keys.*cannot answer top/s);
  });
});

test('wrong flags are refused by name', async () => {
  for (const flag of ['--limit=0', '--window=1h', '--depth=-1', '--sort=size', '--interval=0s']) {
    assert.match((await top(flag)).said, new RegExp(`^Error: ${flag.split('=')[0]} `));
  }
});

test('the audit log has gRPC and the gateway over HTTP/2 with their addresses, up to the stop', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'etcd-ts-audit-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const authority = new CertificateAuthority(folder);
  const server = authority.issue('server', 'member', ['127.0.0.1', 'localhost']);
  const tls = { caFile: authority.file, server, client: authority.issue('client', 'ann', []) };
  const path = join(folder, 'logs/audit.log');
  await withCluster(t, { size: 1, tls, flags: [`--audit-log-path=${path}`] }, async (cluster) => {
    const member = cluster.member(0);
    await cluster.client(member).put('a', '1');
    const [ca, cert, key] = [tls.caFile, tls.client.cert, tls.client.key].map((one) =>
      readFileSync(one),
    );
    const session = connect(member.clientUrl, { ca, cert, key });
    await text(session.request({ ':method': 'POST', ':path': '/v3/kv/put' }).end('{"key":"Yg=="}'));
    session.destroy();
    await member.stop();
    const [grpc = '', http = ''] = readFileSync(path, 'utf8').split('\n');
    assert.match(
      grpc,
      /"user":"ann","address":"127.0.0.1:\d+","via":"grpc".*"revision":2,.*"key":"a"/,
    );
    assert.match(
      http,
      /"user":"","address":"127.0.0.1:\d+","via":"http".*"revision":3,.*"key":"b"/,
    );
  });
});
