import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../test/support/manual-clock.ts';
import { until } from '../../../test/support/until.ts';
import { limits } from '../config/limits.ts';
import { PortMux } from './port-mux.ts';

const preface = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n';

/** Sends the chunks one by one and says which side got the connection and what it read. */
async function sendChunks(chunks: readonly string[]): Promise<{ side: string; read: string }> {
  const { promise, resolve } = Promise.withResolvers<{ side: string; read: string }>();
  const wanted = chunks.join('').length;
  const collect = (side: string) => (socket: Socket) => {
    let read = '';
    socket.on('data', (chunk: Buffer) => {
      read += chunk.toString('latin1');
      if (read.length >= wanted) resolve({ side, read });
    });
  };
  const mux = await PortMux.listen(
    { kind: 'tcp', host: '127.0.0.1', port: 0 },
    {
      http1: collect('http1'),
      http2: collect('http2'),
    },
  );
  const client = connect({ port: mux.port, host: '127.0.0.1', noDelay: true });
  client.on('error', () => {});
  await once(client, 'connect');
  for (const chunk of chunks) {
    await new Promise((sent) => client.write(chunk, sent));
    await turns(1);
  }
  const result = await promise;
  await mux.close();
  return result;
}

/** Resolves when the socket is closed, politely or by a reset. */
function closed(socket: Socket): Promise<void> {
  socket.resume();
  socket.on('error', () => {});
  return new Promise((resolve) => socket.once('close', () => resolve()));
}

test('the HTTP/2 preface goes to gRPC with nothing missing', async () => {
  const sent = `${preface}frames`;
  assert.deepEqual(await sendChunks([sent]), { side: 'http2', read: sent });
});

test('a preface that comes byte by byte is still recognised', async () => {
  assert.deepEqual(await sendChunks([...preface.split(''), 'rest']), {
    side: 'http2',
    read: `${preface}rest`,
  });
});

test('a probe with bare line feeds is mended, and ends its connection', async () => {
  const read = 'GET /health HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n';
  for (const chunks of [
    ['GET /health HTTP/1.1\nHost: a\n\n\n'],
    ['GET /health HTTP/1.1\r\n', 'Host: a\r\n', '\n'],
  ]) {
    assert.deepEqual(await sendChunks(chunks), { side: 'http1', read });
  }
});

test('no other request is mended', async () => {
  for (const read of [
    'GET /health HTTP/1.1\r\nHost: a\r\n\r\n',
    'POST /v3/kv/put HTTP/1.1\nHost: a\n\n',
    'GET /health HTTP/1.1\nHost: a\n\nPOST /v3/kv/put HTTP/1.1\r\n\r\n',
  ]) {
    assert.deepEqual(await sendChunks([read]), { side: 'http1', read });
  }
});

test('HTTP/1 goes to the HTTP server, also when it begins like the preface', async () => {
  for (const request of [
    'GET / HTTP/1.1\r\n',
    'PRI * HTTP/1.1\r\n',
    'P',
    'PROPFIND /\r\n',
    '\0\0',
  ]) {
    const chunks = request === 'P' ? ['P', 'OST /'] : [request];
    assert.deepEqual(await sendChunks(chunks), { side: 'http1', read: chunks.join('') });
  }
});

test('closing cuts open connections, decided or not, and frees the port', async () => {
  const mux = await PortMux.listen(
    { kind: 'tcp', host: '127.0.0.1', port: 0 },
    { http1: () => {}, http2: () => {} },
  );
  const { port } = mux;
  const silent = connect(port, '127.0.0.1');
  const talking = connect(port, '127.0.0.1');
  await Promise.all([once(silent, 'connect'), once(talking, 'connect')]);
  talking.write('GET /');
  const ends = [silent, talking].map((socket) => closed(socket));
  await mux.close();
  await Promise.all(ends);
  const again = await PortMux.listen(
    { kind: 'tcp', host: '127.0.0.1', port },
    { http1: () => {}, http2: () => {} },
  );
  await again.close();
});

test('a port in use is reported, not swallowed', async () => {
  const mux = await PortMux.listen(
    { kind: 'tcp', host: '127.0.0.1', port: 0 },
    { http1: () => {}, http2: () => {} },
  );
  await assert.rejects(
    PortMux.listen(
      { kind: 'tcp', host: '127.0.0.1', port: mux.port },
      { http1: () => {}, http2: () => {} },
    ),
    /^Error: listen tcp 127\.0\.0\.1:\d+: bind: address already in use$/,
  );
  await mux.close();
});

test('a connection that says nothing is cut when its time is up', async () => {
  const clock = new ManualClock();
  const sides = { http1: () => {}, http2: () => {} };
  const mux = await PortMux.listen(
    { kind: 'tcp', host: '127.0.0.1', port: 0 },
    sides,
    { kind: 'plain' },
    undefined,
    clock,
  );
  const silent = connect(mux.port, '127.0.0.1');
  await once(silent, 'connect');
  const end = closed(silent);
  await until('the connection is accepted', () => clock.timerCount === 1);
  clock.advance(limits.firstBytesTimeoutMs);
  await end;
  await mux.close();
});
