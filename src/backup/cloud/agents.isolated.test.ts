import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startConnectProxy } from '../../../test/support/network/connect-proxy.ts';
import {
  caFile,
  emptyBuckets,
  ScriptedCloud,
  storeOf,
  storesAt,
} from '../../../test/support/network/scripted-cloud.ts';

test('requests to Azure and Google take HTTPS_PROXY', async () => {
  using cloud = await ScriptedCloud.start(emptyBuckets);
  using proxy = await startConnectProxy(new URL(cloud.origin));
  // Only the proxy leads to this name.
  for (const store of await storesAt('https://cloud.test', { HTTPS_PROXY: proxy.url })) {
    assert.deepEqual(await store.list(), []);
  }
  assert.equal(cloud.asked.length, 2);
});

test('the error of a proxy that is down names NO_PROXY', async () => {
  const stores = await storesAt('https://cloud.test', { HTTPS_PROXY: '127.0.0.1:1' });
  const advice = /ECONNREFUSED.*to reach cloud\.test without the proxy .* NO_PROXY/;
  await Promise.all(stores.map((store) => assert.rejects(store.list(), advice)));
});

test('a web page with the status 200 is no empty bucket', async () => {
  const headers = { 'content-type': 'text/html' };
  for (const body of ['<html><body>Sign in</body></html>', '<!doctype html><meta a=b><p>Hi', '']) {
    using portal = await ScriptedCloud.start(() => ({ status: 200, headers, body }));
    const flags = { 's3-endpoint': portal.origin, 's3-cacert': caFile };
    const s3 = await storeOf('s3://backups', flags, { AWS_MAX_ATTEMPTS: '1' });
    for (const store of [s3, ...(await storesAt(portal.origin))])
      await assert.rejects(store.list(), /may be another kind of server/);
  }
});
