/** The real kubectl and the plugin ask a mock API server, which must see the same from both. */
import assert from 'node:assert/strict';
import { execFile, execFileSync } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { createServer } from 'node:https';
import { type AddressInfo, connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { promisify } from 'node:util';
import { issueCertificate } from '../../../src/base/x509/issue-certificate.ts';
import { startConnectProxy } from '../../support/network/connect-proxy.ts';
import { repositoryRoot } from '../../support/processes/peers.ts';
import { until } from '../../support/until.ts';

const script = '. test/e2e/lab/env.sh && printf %s "$BIN"';
const labPrograms = execFileSync('bash', ['-c', script], { cwd: repositoryRoot }).toString();
const PATH = [join(repositoryRoot, 'bin'), labPrograms, process.env['PATH']].join(':');
const stack = new DisposableStack();
after(() => stack.dispose());
const folder = stack.use(fs.mkdtempDisposableSync(join(tmpdir(), 'kubeconfigs-'))).path;

const { certPem, keyPem } = issueCertificate({
  subject: { organization: 'test' },
  hosts: ['api'],
  notBefore: new Date(0),
  notAfter: new Date(Date.now() + 86_400_000),
  serial: Uint8Array.of(1),
  forClients: true,
});
const seen: unknown[][] = [];
const api = createServer({ cert: certPem, key: keyPem }, ({ url = '', headers }, response) => {
  const identity = Object.entries(headers).filter(([name]) => /^(authoriz|impersonate)/.test(name));
  if (url.includes('etcdclusters')) seen.push([url.split('?')[0], Object.fromEntries(identity)]);
  response.end('{"items":[]}');
});
await once(api.listen(0, '127.0.0.1').unref(), 'listening');
const server = `https://127.0.0.1:${(api.address() as AddressInfo).port}`;
const proxy = stack.use(await startConnectProxy(new URL(server)));

const login = `#!/bin/sh
echo 'Enter the code' >&2
case $KUBERNETES_EXEC_INFO in *'"server"'*) token=informed ;; *) token=plain ;; esac
[ "$1" != waits ] || exec sleep 120
[ "$1" != fails ] || exit 7
printf '{"apiVersion":"client.authentication.k8s.io/v1","kind":"ExecCredential",
  "status":{"token":"%s"}}' $token`;
for (const [name, text] of Object.entries({ login, ca: certPem, token: 'from-a-file' }))
  fs.writeFileSync(join(folder, name), text, { mode: 0o700 });
const exec = {
  apiVersion: 'client.authentication.k8s.io/v1',
  command: './login',
  interactiveMode: 'Never',
};

type Setting = Partial<Record<'cluster' | 'user' | 'env', object> & { flags: string[] }>;

function kubectl({ cluster, user = { token: 't' }, env, flags = [] }: Setting, ...args: string[]) {
  const trust = { 'certificate-authority': 'ca', 'tls-server-name': 'api' };
  const config = {
    'current-context': 'c',
    contexts: [{ name: 'c', context: { cluster: 'c', user: 'u', namespace: 'db' } }],
    clusters: [{ name: 'c', cluster: { server, ...trust, ...cluster } }],
    users: [{ name: 'u', user }],
  };
  const KUBECONFIG = join(folder, 'config');
  fs.writeFileSync(KUBECONFIG, JSON.stringify(config));
  const all = { PATH, HOME: folder, TMPDIR: folder, KUBECONFIG, ...env };
  return promisify(execFile)('kubectl', [...args, ...flags], { env: all });
}

const hidden = 'https://api.invalid';
const settings: Readonly<Record<string, Setting>> = {
  'a token file': { user: { tokenFile: 'token' } },
  'proxy-url': { cluster: { server: hidden, 'proxy-url': proxy.url } },
  HTTPS_PROXY: { cluster: { server: hidden }, env: { HTTPS_PROXY: proxy.url } },
  'a server with a path': { cluster: { server: `${server}/k8s/c-1` } },
  'a credential plugin': { user: { exec: { ...exec, provideClusterInfo: true } } },
  impersonation: { user: { token: 't', as: 'ann', 'as-uid': '7', 'as-groups': ['a', 'b'] } },
  '--as': { flags: ['--as=bob'] },
};
for (const [name, setting] of Object.entries(settings)) {
  test(`with ${name} the plugin has kubectl's route, identity and prompts`, async () => {
    const list = '/apis/etcd-ts.dev/v1alpha1/namespaces/db/etcdclusters';
    seen.length = 0;
    const { stderr } = await kubectl(setting, 'get', '--raw', list);
    const theirs = seen.splice(0);
    await assert.rejects(kubectl(setting, 'etcd', 'status'), {
      stderr: new RegExp(`^${stderr}Error: .*no EtcdCluster.*\\n$`),
    });
    assert.equal(theirs.length, 1);
    assert.deepEqual(seen, theirs);
    assert.deepEqual(fs.globSync(join(folder, 'kubectl-etcd-*')), []);
  });
}

test('a failed login or connection names its cause, and nothing is asked anonymously', async () => {
  seen.length = 0;
  for (const [setting, stderr] of [
    [{ user: { exec: { ...exec, args: ['fails'] } } }, /Error: cannot connect.*exit code 7\n$/],
    [{ cluster: { 'tls-server-name': 'other' } }, /^Error: cannot connect.*x509.*\n$/],
    [{ user: { tokenFile: 'gone' } }, /gone: no such file/],
    [{ flags: ['--context=x'] }, /no context "x"/],
  ] satisfies [Setting, RegExp][])
    await assert.rejects(kubectl(setting, 'etcd', 'status'), { code: 1, stderr });
  assert.deepEqual(seen, []);
});

test('without kubectl the plugin connects by itself, and says so', async () => {
  const env = { PATH, KUBECONFIG: join(folder, 'config'), KUBECTL_PATH: join(folder, 'none') };
  await kubectl({}, 'config', 'view');
  await assert.rejects(promisify(execFile)('kubectl-etcd', ['status'], { env }), {
    stderr: /^Warning: kubectl was not found.*\nError: .*no EtcdCluster/,
  });
});

test("kubectl's socket is private, and closes when the plugin is killed", async () => {
  const TMPDIR = fs.mkdtempSync(join(folder, 't'));
  const user = { exec: { ...exec, args: ['waits'] } };
  const running = kubectl({ user, env: { TMPDIR } }, 'etcd', 'status');
  assert.ok(running.child.stderr);
  await once(running.child.stderr, 'data');
  const [path = ''] = fs.globSync(join(TMPDIR, 'kubectl-etcd-*/*'));
  assert.equal(fs.statSync(join(path, '..')).mode & 0o777, 0o700);
  const held = connect(path).on('error', () => {});
  await once(held.resume(), 'connect');
  running.child.kill('SIGKILL');
  await assert.rejects(running);
  await until('kubectl has ended', () => held.closed);
  await until('the folder is gone', () => !fs.existsSync(join(path, '..')));
});
