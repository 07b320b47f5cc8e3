/** What a removed CA, a deleted user and a new password do to processes that are running. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { CertificateAuthority } from '../../support/network/certificates.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import { missingPeers, peerProgram } from '../../support/processes/peers.ts';
import { etcdctlTls, withCluster } from '../../support/processes/process-cluster.ts';
import { until } from '../../support/until.ts';

const skip = missingPeers('etcdctl');
const here = ['127.0.0.1', 'localhost'];

function start(t: TestContext, program: string, args: readonly string[]) {
  const child = spawn(program, args);
  t.after(() => child.kill('SIGKILL'));
  let text = '';
  for (const pipe of [child.stdout, child.stderr])
    pipe.on('data', (chunk) => (text += String(chunk)));
  const says = (words: RegExp) =>
    until(`the output has ${words}`, async () => words.test(text) || assert.fail(text));
  return { says, text: () => text, ended: once(child, 'close') };
}

function certificates(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), 'withdrawn-'));
  t.after(() => rmSync(folder, { recursive: true, maxRetries: 5 }));
  const old = new CertificateAuthority(folder, 'old');
  const next = new CertificateAuthority(folder, 'next');
  const bundle = (name: string, ...all: readonly CertificateAuthority[]): string => {
    writeFileSync(join(folder, name), Buffer.concat(all.map(({ file }) => readFileSync(file))));
    return join(folder, name);
  };
  const issue = (ca: CertificateAuthority) => ({
    server: ca.issue('server', 'member', here),
    client: ca.issue('client', 'root', []),
  });
  return { folder, old, next, bundle, issue, tls: { caFile: bundle('ca', old), ...issue(old) } };
}

test('a removed CA loses its watches and its member, while ctl and a stream go on', {
  skip,
}, async (t) => {
  const { folder, old, next, bundle, issue, tls } = certificates(t);
  await withCluster(t, { size: 2, tls }, async (cluster) => {
    const endpoint = `--endpoints=${cluster.member(0).endpoint}`;
    const own = [endpoint, ...etcdctlTls(tls.caFile, tls.client)];
    const leaked = old.issue('leaked', 'root', here);
    const both = bundle('both', old, next);
    const flags = [
      `--peer-cert-file=${leaked.cert}`,
      `--peer-key-file=${leaked.key}`,
      `--peer-trusted-ca-file=${both}`,
    ];
    const watch = ['watch', '--rev=1', 'key'];
    const stale = start(t, peerProgram('etcdctl'), [
      endpoint,
      ...etcdctlTls(both, leaked),
      ...watch,
    ]);
    const ctl = start(t, etcdTs, ['ctl', ...own, ...watch]);
    const stream = start(t, etcdTs, ['backup', 'stream', ...own, join(folder, 'backups/')]);
    const learner = await cluster.addMember('learner', undefined, flags);
    const ask = async (at: string, ...words: readonly string[]) =>
      (await cluster.run('etcdctl', [at, ...etcdctlTls(tls.caFile, tls.client), ...words])).stdout;
    const put = (value: string) =>
      until('a write', async () => (await ask(endpoint, 'put', 'key', value)) === 'OK\n');
    const learned = () => ask(`--endpoints=${learner.endpoint}`, 'get', 'key', '--consistency=s');
    await put('before');
    await Promise.all([stale.says(/before/), ctl.says(/before/), stream.says(/following/)]);

    bundle('ca', old, next);
    issue(next);
    await put('overlap');
    await stale.says(/overlap/);
    await until('the learner has it', async () => (await learned()).includes('overlap'));

    bundle('ca', next);
    // One line each for the client port, the peer port and the connections that it has dialed.
    await cluster.member(0).logs(/"endpoint":"client".*no longer trusted/);
    for (const at of [0, 1]) {
      await cluster.member(at).logs(/"endpoint":"peer".*no longer trusted/);
      await cluster.member(at).logs(/"endpoint":"outgoing peer".*no longer trusted/);
    }
    await put('after');
    await Promise.all([ctl.says(/after/), stream.says(/following.*following/s)]);
    assert.doesNotMatch(stale.text(), /after/);
    assert.equal(await learned(), 'key\noverlap\n');
  });
});

for (const tokens of ['simple', 'jwt']) {
  test(`the watches of a deleted user end, with ${tokens} tokens and certificates`, {
    skip,
  }, async (t) => {
    const { old, tls } = certificates(t);
    const jwt = `--auth-token=jwt,priv-key=${tls.server.key},sign-method=HS256`;
    const flags = ['--bcrypt-cost=4', ...(tokens === 'jwt' ? [jwt] : [])];
    await withCluster(t, { size: 1, tls, flags }, async (cluster) => {
      for (const name of ['root', 'app']) {
        await cluster.etcdctl('user', 'add', `${name}:secret`);
        await cluster.etcdctl('user', 'grant-role', name, 'root');
      }
      await cluster.etcdctl('auth', 'enable');
      await cluster.etcdctl('put', 'key', 'before');
      const watch = (files = tls.client, ...login: readonly string[]) =>
        start(t, peerProgram('etcdctl'), [
          `--endpoints=${cluster.endpoints}`,
          ...etcdctlTls(tls.caFile, files),
          ...login,
          'watch',
          '--rev=1',
          'key',
        ]);
      const root = watch();
      const apps = [watch(old.issue('app', 'app', [])), watch(tls.client, '--user=app:secret')];
      await Promise.all([root, ...apps].map(({ says }) => says(/before/)));
      await cluster.etcdctl('user', 'delete', 'app');
      // Another user of the same name does not inherit them.
      await cluster.etcdctl('user', 'add', 'app:other');
      await cluster.etcdctl('put', 'key', 'after');
      await root.says(/after/);
      for (const app of apps) {
        await app.says(/etcdserver: permission denied/);
        await app.ended;
        assert.doesNotMatch(app.text(), /after/);
      }
    });
  });
}

test('a stream whose password was changed exits, to be started with the new one', {
  skip,
}, async (t) => {
  await withCluster(t, { size: 1, flags: ['--bcrypt-cost=4'] }, async (cluster) => {
    await cluster.etcdctl('user', 'add', 'root:old');
    await cluster.etcdctl('auth', 'enable');
    const login = [`--endpoints=${cluster.endpoints}`, '--user=root:old'];
    const stream = start(t, etcdTs, [
      'backup',
      'stream',
      ...login,
      join(cluster.folder, 'backups/'),
    ]);
    await stream.says(/saved/);
    const passwd = spawn(peerProgram('etcdctl'), [
      ...login,
      'user',
      'passwd',
      'root',
      '--interactive=false',
    ]);
    passwd.stdin.end('new\n');
    await stream.says(/start the stream again with the current password/);
    assert.notEqual((await stream.ended)[0], 0);
  });
});

test('a new token key ends the tokens of the old one without a restart', { skip }, async (t) => {
  const key = join(certificates(t).folder, 'token.key');
  writeFileSync(key, 'old'.repeat(16));
  const flags = ['--bcrypt-cost=4', `--auth-token=jwt,priv-key=${key},sign-method=HS256`];
  await withCluster(t, { size: 1, flags }, async (cluster) => {
    await cluster.etcdctl('user', 'add', 'root:secret');
    await cluster.etcdctl('auth', 'enable');
    const post = (path: string, body: object, headers = {}) =>
      fetch(`http://127.0.0.1:${cluster.member(0).config.clientPort}/v3/${path}`, {
        method: 'POST',
        headers,
        body: JSON.stringify(body),
      });
    const login = await post('auth/authenticate', { name: 'root', password: 'secret' });
    const { token } = (await login.json()) as { token: string };
    const read = async () =>
      (await post('kv/range', { key: 'YQ==' }, { authorization: token })).text();
    assert.match(await read(), /"revision"/);
    writeFileSync(key, 'new'.repeat(16));
    await until('the token is refused', async () => (await read()).includes('invalid auth token'));
    assert.equal(await cluster.etcdctl('--user=root:secret', 'put', 'a', 'b'), 'OK\n');
  });
});
