import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { test } from 'node:test';
import { behindProxy } from '../../test/support/network/http-proxy.ts';
import { methods } from '../proto/generated/descriptors.ts';
import { Connection } from './connection.ts';

test('a proxy that stays silent is named, with NO_PROXY', async (t) => {
  const proxy = createServer((socket) => socket.on('error', () => {}).resume());
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  t.after(() => proxy.close());
  const address = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  Object.assign(process.env, { HTTPS_PROXY: address, NO_PROXY: 'other' });
  const connection = new Connection({
    endpoints: [`${behindProxy}:2379`],
    tls: undefined,
    login: undefined,
    token: undefined,
    dialTimeoutMs: 100,
    keepAliveMs: 10_000,
    keepAliveTimeoutMs: 10_000,
    sendBytesMax: 100,
    receiveBytesMax: -1,
  });
  t.after(() => connection.close());
  const hint = new RegExp(`to reach x+ without the proxy ${address}, add it to NO_PROXY$`);
  await assert.rejects(connection.call(methods.KV.Range, {}, Date.now() + 100), { hint });
});
