import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { connect } from 'node:net';
import { test } from 'node:test';
import {
  put,
  receiveBytesMax,
  watch,
  withServer,
} from '../../../../test/support/member/http-harness.ts';
import { openWebSocket } from '../../../../test/support/network/web-socket.ts';
import { until } from '../../../../test/support/until.ts';
import { emptyBytes } from '../../../base/bytes.ts';
import { encodePutResponse, encodeWatchResponse } from '../../../proto/generated/etcdserverpb.ts';
import { limits } from '../../config/limits.ts';
import { unshared } from '../../scheduling/sharing.ts';
import type { Rpc } from '../../transport/rpc.ts';
import { callCanceled } from '../../transport/status.ts';

const create = '{"create_request":{"key":"aw=="}}';
const created = '{"result":{"created":true}}';

test('a stream has one message for each line, and closes after its end or its error', async () => {
  await withServer({ rpcs: [watch()] }, async ({ url }) => {
    const failing = await openWebSocket(`${url}/v3/watch`);
    failing.socket.send(create);
    failing.socket.send('{"cancel_request":{}}');
    assert.equal(await failing.next(), created);
    assert.match(await failing.next(), /^{"error":{"code":15,.*corrupt cluster"}}$/);
    assert.equal(await failing.next(), 'closed 1000');
    const ending = await openWebSocket(`${url}/v3/watch`);
    ending.socket.send('{}');
    assert.equal(await ending.next(), 'closed 1000');
    const malformed = await openWebSocket(`${url}/v3/watch`);
    malformed.socket.send('x');
    assert.match(await malformed.next(), /^{"error":{"code":3,/);
  });
});

test('an unfinished message counts as memory until it ends or its client leaves', async () => {
  const sharing = unshared();
  await withServer({ rpcs: [watch()], sharing }, async ({ url }) => {
    const { socket } = await openWebSocket(`${url}/v3/watch`);
    for (const end of [() => socket.send(create), () => socket.terminate()]) {
      socket.send(' '.repeat(20_000), { fin: false });
      await until('the part is counted', () => sharing.memory.heldBytes >= 20_000);
      end();
      await until('it is released', () => sharing.memory.heldBytes === 0);
    }
  });
});

test('a unary call is answered in one message, however long', async () => {
  for (const bytes of [3, 2 * limits.jsonAnswerBytesAtOnce]) {
    const value = Buffer.alloc(bytes, 'v');
    const rpc = put(() => encodePutResponse({ prevKv: { value } }));
    await withServer({ rpcs: [rpc] }, async ({ url }) => {
      const call = await openWebSocket(`${url}/v3/kv/put`);
      call.socket.send('{}');
      assert.equal(await call.next(), `{"prev_kv":{"value":"${value.toString('base64')}"}}`);
      assert.equal(await call.next(), 'closed 1000');
    });
  }
});

test('a client that leaves ends its stream, and one that sent nothing makes no call', async () => {
  const aborted = Promise.withResolvers<unknown>();
  let puts = 0;
  const counted = put(() => {
    puts += 1;
    return emptyBytes;
  });
  await withServer({ rpcs: [watch(aborted.resolve), counted] }, async ({ url }) => {
    const silent = await openWebSocket(`${url}/v3/kv/put`);
    silent.socket.close(1000);
    await silent.next();
    (await openWebSocket(`${url}/v3/watch`)).socket.terminate();
    assert.equal(await aborted.promise, callCanceled);
  });
  assert.equal(puts, 0);
});

test('a request above the limit gets its error, and a far larger one is not read', async () => {
  await withServer({ rpcs: [watch()] }, async ({ url }) => {
    for (const [length, expected] of [
      [1.6 * receiveBytesMax, /"code":8,.*larger than max/],
      [4 * receiveBytesMax, /^closed 1009$/],
    ] as const) {
      const call = await openWebSocket(`${url}/v3/watch`);
      call.socket.send(`{"create_request":{"key":"${'a'.repeat(length)}"}}`);
      assert.match(await call.next(), expected);
    }
  });
});

test('a writer must wait for a reader that stalls, and then nothing is lost', async () => {
  const message = encodeWatchResponse({ cancelReason: 'x'.repeat(10_000) });
  // Far more than the kernel buffers.
  const total = 3_000;
  let written = 0;
  const flood: Rpc = {
    kind: 'bidi-stream',
    path: '/etcdserverpb.Watch/Watch',
    open: (stream) => {
      const write = async (): Promise<void> => {
        while (written++ < total) if (!stream.write(message)) await stream.drained();
        stream.end();
      };
      stream.onMessage = () => void write();
    },
  };
  await withServer({ rpcs: [flood] }, async ({ url }) => {
    const call = await openWebSocket(`${url}/v3/watch`);
    call.socket.pause();
    call.socket.send(create);
    let before = 0;
    const isStalled = (): boolean => before > 0 && written === before;
    await until('the writer rests', () => isStalled() || void (before = written), { pauseMs: 100 });
    assert.ok(written < total / 2, `${written} messages were taken`);
    call.socket.resume();
    let count = 0;
    while ((await call.next()).startsWith('{"result"')) count += 1;
    assert.equal(count, total);
  });
});

test('of many pings the newest is answered, without a pong for each', async () => {
  await withServer({ rpcs: [watch()] }, async ({ port }) => {
    const socket = connect(port, '127.0.0.1');
    const ping = (text: string) => `\x89${String.fromCharCode(0x80 + text.length)}\0\0\0\0${text}`;
    const key = `Sec-WebSocket-Key: ${'A'.repeat(22)}==\r\nSec-WebSocket-Version: 13`;
    const head = `GET /v3/watch HTTP/1.1\r\nHost: h\r\nConnection: Upgrade\r\nUpgrade: websocket`;
    socket.write(
      `${head}\r\n${key}\r\n\r\n${ping('early').repeat(1_000)}${ping('last')}`,
      'latin1',
    );
    let answer = '';
    for await (const chunk of socket) {
      answer += (chunk as Buffer).toString('latin1');
      if (answer.endsWith('last')) break;
    }
    assert.ok(answer.endsWith('\x8a\x04last'), 'the last ping has its pong');
    assert.ok(answer.split('early').length < 10, answer);
  });
});

test('a page that --cors does not allow gets no WebSocket', async () => {
  await withServer(
    { rpcs: [watch()], allowedOrigins: ['http://good.example'] },
    async ({ url }) => {
      for (const origin of ['http://good.example', url, undefined]) {
        await openWebSocket(`${url}/v3/watch`, { headers: origin === undefined ? {} : { origin } });
      }
      for (const origin of ['http://bad.example', 'null', `${url}.bad.example`]) {
        for (const path of ['/v3/watch', '/v3beta/watch', '/v3/kv/range']) {
          await assert.rejects(openWebSocket(url + path, { headers: { origin } }), /403/);
        }
      }
    },
  );
});

test('a port without the gateway has no WebSocket', async () => {
  await withServer({ metricsOnly: true }, async ({ url }) => {
    await assert.rejects(openWebSocket(`${url}/v3/watch`), /404/);
  });
});

test('a request that offers another upgrade is answered as usual', async () => {
  await withServer({ rpcs: [put(() => emptyBytes)] }, async ({ url }) => {
    const headers = { connection: 'Upgrade, HTTP2-Settings', upgrade: 'h2c', 'http2-settings': '' };
    const asked = request(`${url}/v3/kv/put`, { method: 'POST', headers }).end('{}');
    const [answer] = (await once(asked, 'response')) as [IncomingMessage];
    assert.deepEqual([answer.statusCode, (await answer.toArray()).join('')], [200, '{}']);
  });
});

test('a stopping server tells its streams why, and waits for no client', async () => {
  await withServer({ rpcs: [watch()] }, async ({ url, http }) => {
    const call = await openWebSocket(`${url}/v3/watch`);
    call.socket.send(create);
    await call.next();
    call.socket.pause();
    await http.stop();
    call.socket.resume();
    assert.match(await call.next(), /^{"error":{"code":\d+,.*server stopped"}}$/);
    assert.match(await call.next(), /^closed 100[01]$/);
  });
});
