import assert from 'node:assert/strict';
import { test } from 'node:test';
import { memberEndpoints, parseEndpoint } from './endpoint.ts';

const rows = [
  ['127.0.0.1:2379', '127.0.0.1:2379', 'given'],
  ['http://127.0.0.1:2379', '127.0.0.1:2379', 'never'],
  ['https://etcd.example.com:2379/', 'etcd.example.com:2379', 'always'],
  ['[::1]:2379', '[::1]:2379', 'given'],
  [':2379', '127.0.0.1:2379', 'given'],
  ['http://:2379', '127.0.0.1:2379', 'never'],
  ['[127.0.0.1]:2379', '127.0.0.1:2379', 'given'],
  ['[localhost]:+2379', 'localhost:2379', 'given'],
  ['HTTPS://ann:p@ss@[::1]:2379/a@b', '[::1]:2379', 'always'],
  ['unix:///run/etcd.sock', 'unix:/run/etcd.sock', 'given'],
  ['unixs://etcd.sock', 'unix:etcd.sock', 'always'],
] as const;

for (const [text, target, security] of rows) {
  test(`${text} is reached as ${target}, with TLS: ${security}`, () => {
    assert.deepEqual(parseEndpoint(text), { target, security });
  });
}

const both = ['http://a:1', 'https://a:2'];

for (const [endpoints, tls, advertised, dialed] of [
  [['https://x:1'], undefined, both, ['https://a:2']],
  [['x:1'], {}, both, ['https://a:2']],
  [['https://x:1'], {}, ['http://a:1'], ['https://a:1']],
  [['https://x:1'], undefined, ['a:1', 'unix:///s'], ['https://a:1', 'unixs:/s']],
  [['https://x:1'], undefined, [], []],
  [['x:1'], undefined, both, both],
  [['http://x:1'], {}, both, both],
  [['https://x:1', 'http://y:1'], {}, both, both],
] as const) {
  const given = `${endpoints.join()}${tls ? ' and a CA' : ''}`;
  test(`with ${given}, a member at [${advertised.join()}] is dialed at [${dialed.join()}]`, () => {
    assert.deepEqual(memberEndpoints(advertised, { endpoints, tls }), dialed);
  });
}
