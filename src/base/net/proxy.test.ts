import assert from 'node:assert/strict';
import { test } from 'node:test';
import { proxyFor } from './proxy.ts';

const member = { host: 'm1.example', port: 2379 };

test('the scheme chooses the variable, and upper case wins', () => {
  const env = { HTTP_PROXY: 'a:1', http_proxy: 'b', HTTPS_PROXY: '', https_proxy: 'http://[::2]/' };
  assert.deepEqual(proxyFor('http', member, env), {
    scheme: 'http',
    host: 'a',
    port: 1,
    headers: {},
  });
  assert.equal(proxyFor('https', member, env)?.host, '::2');
  assert.equal(
    proxyFor('https', member, { http_proxy: 'a', grpc_proxy: 'a', all_proxy: 'a' }),
    undefined,
  );
});

test('loopback and what NO_PROXY names are dialed directly', () => {
  const rows: readonly (readonly [noProxy: string, direct: string[], proxied: string[]])[] = [
    ['', ['localhost', '127.0.0.1', '127.9.0.1', '::1'], ['m1.example', '10.0.0.1', 'a.localhost']],
    ['*', ['m1.example', '10.0.0.1'], []],
    ['Example', ['example', 'M1.example'], ['myexample']],
    ['a, .example,', ['a', 'm1.example'], ['example', 'b']],
    ['*.example', ['m1.example'], ['example']],
    ['a:2379,b:80,:2379', ['a'], ['b', 'c']],
    ['10.0.0.0/8,fd00::/8,1.2.3.4/33', ['10.2.3.4', 'fd00::1'], ['11.0.0.1', 'fe00::1', '1.2.3.4']],
    ['10.0.0.1,[fd00::1]:2379,fd00::2,0.2', ['10.0.0.1', 'fd00::1', 'fd00::2'], ['10.0.0.2']],
  ];
  for (const [noProxy, direct, proxied] of rows) {
    for (const variable of ['NO_PROXY', 'no_proxy']) {
      const env = { HTTPS_PROXY: 'proxy', [variable]: noProxy };
      const isDirect = (host: string) => proxyFor('https', { host, port: 2379 }, env) === undefined;
      assert.deepEqual([...direct, ...proxied].filter(isDirect), direct, noProxy);
    }
  }
});
