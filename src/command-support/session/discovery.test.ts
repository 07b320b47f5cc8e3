import assert from 'node:assert/strict';
import { test } from 'node:test';
import { discoverEndpoints } from './discovery.ts';

type Zone = Readonly<Record<string, readonly { readonly name: string; readonly port: number }[]>>;

function resolverOf(zone: Zone) {
  return (name: string) => {
    const records = zone[name];
    return records === undefined
      ? Promise.reject(new Error(`no ${name}`))
      : Promise.resolve(records);
  };
}

test('endpoints come from both services, those with TLS first', async () => {
  const zone = {
    '_etcd-client._tcp.example.com': [{ name: 'a.example.com.', port: 2379 }],
    '_etcd-client-ssl._tcp.example.com': [{ name: 'b.example.com', port: 2380 }],
  };
  assert.deepEqual(await discoverEndpoints('example.com', '', resolverOf(zone)), [
    'https://b.example.com:2380',
    'http://a.example.com:2379',
  ]);
});

test('one service is enough, and its name may have a suffix', async () => {
  const zone = { '_etcd-client-blue._tcp.example.com': [{ name: 'a', port: 1 }] };
  assert.deepEqual(await discoverEndpoints('example.com', 'blue', resolverOf(zone)), [
    'http://a:1',
  ]);
  const none = discoverEndpoints('example.com', '', resolverOf(zone));
  await assert.rejects(none, /^Failure: dns lookup errors: no _etcd-client-ssl.* and no _etcd-c/);
});
