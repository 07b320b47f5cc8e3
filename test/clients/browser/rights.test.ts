/** Access control for a real member's page. Only the subtests that render it need a browser. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { type RequestOptions, request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { test } from 'node:test';
import { CertificateAuthority, type CertificateFiles } from '../../support/network/certificates.ts';
import { freePort } from '../../support/network/ports.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { withCluster } from '../../support/processes/process-cluster.ts';
import { Chromium, findChromium, noChromium } from './chromium.ts';

type Told = { readonly kind: string; readonly revision?: number; readonly keys?: number };

async function told(url: string, authorization?: string): Promise<Told> {
  const answer = await fetch(
    `${url}/page.json`,
    authorization ? { headers: { authorization } } : {},
  );
  assert.equal(answer.status, 200);
  return (await answer.json()) as Told;
}

const skip = missingPeers('etcdctl');

test('with authentication on, anonymous viewers see only the health', { skip }, async (t) => {
  const httpUrl = `http://127.0.0.1:${await freePort()}`;
  const flags = [`--listen-client-http-urls=${httpUrl}`, '--bcrypt-cost=4'];
  await withCluster(t, { size: 1, flags }, async (cluster) => {
    await cluster.etcdctl('put', 'a', '1');
    const before = await told(httpUrl);
    assert.deepEqual([before.kind, before.revision, before.keys], ['member', 2, 1]);
    await cluster.etcdctl('user', 'add', 'root:secret');
    await cluster.etcdctl('user', 'add', 'ann:hers');
    await cluster.etcdctl('auth', 'enable');
    const health = { kind: 'health', isHealthy: true, reason: '' };
    assert.deepEqual(await told(httpUrl), health);
    assert.deepEqual(await told(httpUrl, 'no-such-token.7'), health);
    const login = await fetch(`${httpUrl}/v3/auth/authenticate`, {
      method: 'POST',
      body: JSON.stringify({ name: 'ann', password: 'hers' }),
    });
    const { token } = (await login.json()) as { readonly token: string };
    assert.equal((await told(httpUrl, token)).kind, 'member');
    await t.test('also in a browser', async (inBrowser) => {
      const program = findChromium();
      if (program === undefined) return inBrowser.skip(noChromium);
      await using browser = new Chromium(program);
      const page = await browser.open(httpUrl, { width: 360, height: 800, scheme: 'light' });
      await page.says('Log in to see more');
      const logIn = async () => {
        await page.value(`{
          const [name, password] = document.querySelectorAll('input');
          name.value = 'ann';
          password.value = 'hers';
          document.querySelector('button').click();
        }`);
        await page.says('Serving');
      };
      await logIn();
      await page.value(`document.querySelector('.logout').click()`);
      await page.says('Log in to see more');
      await logIn();
      await cluster.etcdctl('--user=root:secret', 'user', 'delete', 'ann');
      await page.says('Your login has ended');
    });
  });
});

test('a client certificate allows connecting but does not log in to the page', {
  skip,
}, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'etcd-ts-page-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const authority = new CertificateAuthority(folder);
  const server = authority.issue('server', 'member', ['127.0.0.1']);
  const client = authority.issue('client', 'root', []);
  const tls = { caFile: authority.file, server, client };
  const flags = ['--bcrypt-cost=4'];
  await withCluster(t, { size: 1, tls, flags }, async (cluster) => {
    const ask = (shown: Partial<CertificateFiles>): Promise<Told> =>
      toldSecurely(`${cluster.member(0).clientUrl}/page.json`, {
        ca: readFileSync(authority.file),
        ...(shown.cert && { cert: readFileSync(shown.cert) }),
        ...(shown.key && { key: readFileSync(shown.key) }),
      });
    assert.equal((await ask(client)).kind, 'member');
    await assert.rejects(ask({}), 'nothing is told without a certificate');
    await cluster.etcdctl('user', 'add', 'root:secret');
    await cluster.etcdctl('auth', 'enable');
    assert.equal((await ask(client)).kind, 'health');
  });
});

function toldSecurely(url: string, options: RequestOptions): Promise<Told> {
  return new Promise((resolve, reject) => {
    const asked = request(url, { ...options, agent: false }, (answer) => {
      json(answer).then((told) => resolve(told as Told), reject);
    });
    asked.on('error', reject).end();
  });
}

test('a program that asks for / gets the answer of etcd', {
  skip: missingPeers('etcd'),
}, async (t) => {
  const answers: unknown[] = [];
  for (const kind of ['etcd', 'etcd-ts'] as const) {
    await withCluster(t, { size: 1, kind }, async (cluster) => {
      const answer = await fetch(cluster.member(0).clientUrl, { headers: { accept: '*/*' } });
      const headers = Object.fromEntries(answer.headers);
      for (const name of ['date', 'connection', 'keep-alive']) delete headers[name];
      answers.push([answer.status, headers, await answer.text()]);
    });
  }
  assert.deepEqual(answers[0], answers[1]);
});
