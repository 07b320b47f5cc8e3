import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { ask, withServer } from '../../../../test/support/member/http-harness.ts';
import { EtcdError } from '../../../proto/errors.ts';
import type { ServiceCall } from '../service/access.ts';
import type { PageOptions } from './page.ts';

/** The Accept header of a browser. */
const browser = { accept: 'text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8' };

const secret = '{"kind":"member","secret":true}';

/** Authentication is enabled and one token is valid. */
const guarded: PageOptions = {
  source: { json: () => secret },
  access: {
    isEnabled: true,
    requireUser: async (call: ServiceCall) => {
      const token = call?.metadata('authorization');
      if (token === undefined) throw new EtcdError('UserEmpty');
      if (token !== 'good') throw new EtcdError('InvalidAuthToken');
    },
  },
};

test('only clients that ask for HTML get the page; others get etcd’s response', async () => {
  await withServer({}, async ({ url }) => {
    const page = await ask(`${url}/`, { headers: browser });
    assert.equal(page.status, 200);
    assert.equal(page.headers['content-type'], 'text/html; charset=utf-8');
    assert.match(page.body, /^<!doctype html>/);
    const programs = [{}, { accept: '*/*' }, { accept: 'application/json' }, { accept: 'text/*' }];
    for (const headers of programs) {
      const { status, body } = await ask(`${url}/`, { headers });
      assert.deepEqual([status, body], [404, '404 page not found\n'], JSON.stringify(headers));
    }
    for (const method of ['POST', 'HEAD', 'PUT']) {
      assert.equal((await ask(`${url}/`, { method, headers: browser })).status, 404, method);
    }
    assert.equal((await ask(`${url}/other`, { headers: browser })).status, 404);
  });
  await withServer({ metricsOnly: true }, async ({ url }) => {
    for (const path of ['', 'page.json']) {
      assert.equal((await ask(`${url}/${path}`, { headers: browser })).status, 404);
    }
  });
});

test('the page runs only its own script and refers to no other site', async () => {
  await withServer({}, async ({ url }) => {
    const { headers, body } = await ask(`${url}/`, { headers: browser });
    const policy = headers['content-security-policy'] ?? '';
    assert.match(policy, /^default-src 'none'; /);
    assert.doesNotMatch(policy, /unsafe|\*|https?:/);
    for (const tag of ['script', 'style']) {
      const [, text = ''] = new RegExp(`<${tag}>(.*?)</${tag}>`, 's').exec(body) ?? [];
      const hash = createHash('sha256').update(text).digest('base64');
      assert.ok(policy.includes(`${tag}-src 'sha256-${hash}'`), tag);
    }
    const places = body.match(/https?:\/\/[^'"\s]+/g) ?? [];
    assert.deepEqual([...new Set(places)], ['http://www.w3.org/2000/svg'], 'a name, no address');
    assert.equal(headers['set-cookie'], undefined);
  });
});

test('with authentication enabled, an anonymous client sees only what /health shows', async () => {
  await withServer({ page: guarded }, async ({ url }) => {
    const asked = async (authorization?: string): Promise<string> =>
      (await ask(`${url}/page.json`, { headers: authorization ? { authorization } : {} })).body;
    const healthy = '{"kind":"health","isHealthy":true,"reason":""}';
    assert.equal(await asked(), healthy);
    assert.equal(await asked('bad'), healthy);
    assert.equal(await asked('good'), secret);
  });
  const health = { hasLeader: () => false };
  await withServer({ page: guarded, health }, async ({ url }) => {
    const { status, body } = await ask(`${url}/page.json`);
    assert.equal(status, 200);
    assert.equal(body, '{"kind":"health","isHealthy":false,"reason":"RAFT NO LEADER"}');
  });
});

test('the page data is read-only and never cached', async () => {
  await withServer({}, async ({ url }) => {
    const { status, headers } = await ask(`${url}/page.json`);
    assert.deepEqual([status, headers['cache-control']], [200, 'no-store']);
    assert.equal((await ask(`${url}/page.json`, { method: 'POST' })).status, 405);
  });
});

test('a host name that is not allowed gets neither page nor data', async () => {
  await withServer({ allowedHosts: ['etcd.example'] }, async ({ url }) => {
    assert.equal((await ask(`${url}/`, { headers: browser })).status, 421);
    assert.equal((await ask(`${url}/page.json`)).status, 421);
  });
});
