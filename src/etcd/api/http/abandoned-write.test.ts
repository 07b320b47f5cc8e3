import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { test } from 'node:test';
import { put, withServer } from '../../../../test/support/member/http-harness.ts';
import { encodePutResponse } from '../../../proto/generated/etcdserverpb.ts';

const request = 'POST /v3/kv/put HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n{}';

async function write(socket: Socket): Promise<void> {
  socket.write(request);
  await once(socket, 'data');
}

test('a write is dropped if the end of its connection is already waiting behind it', async () => {
  let writes = 0;
  const counted = put(() => {
    writes += 1;
    return encodePutResponse({});
  });
  await withServer({ rpcs: [counted] }, async ({ port }) => {
    const [leaving, staying] = [connect(port, '127.0.0.1'), connect(port, '127.0.0.1')];
    for (const socket of [leaving, staying]) await write(socket);
    // The server shares this thread, so it is paused while both arrive.
    leaving.write(request);
    leaving.destroy();
    for (let i = 0; i < 2; i += 1) await write(staying);
    staying.destroy();
    assert.equal(writes, 4);
  });
});
