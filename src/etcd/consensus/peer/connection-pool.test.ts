import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { fetchDowngradeEnabled } from './peer-client.ts';
import { PeerDialer } from './peer-dialer.ts';

test('a second burst of requests to a member reuses the connections of the first', async (t) => {
  const burst = 50;
  const waiting: ServerResponse[] = [];
  // No request is answered before all have arrived, so each needs a connection of its own.
  const server = createServer({ keepAliveTimeout: 0 }, (_, response) => {
    if (waiting.push(response) === burst) for (const one of waiting.splice(0)) one.end('true');
  });
  let connections = 0;
  server.on('connection', () => (connections += 1));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const dialer = new PeerDialer();
  t.after(() => {
    dialer.close();
    server.close();
  });
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const ask = () => fetchDowngradeEnabled(url, t.signal, dialer);
  for (let round = 0; round < 2; round += 1) {
    await Promise.all(Array.from({ length: burst }, ask));
    await new Promise(setImmediate);
  }
  assert.equal(connections, burst);
});
