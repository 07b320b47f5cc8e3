import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { test } from 'node:test';
import { atEndOfTurn, beforeNextTurn, whenAllIsRead } from './end-of-turn.ts';

test('work added at the end of a turn runs before the next turn', async () => {
  const order: string[] = [];
  atEndOfTurn(() => {
    order.push('end');
    atEndOfTurn(() => order.push('next end'));
    beforeNextTurn(() => order.push('behind'));
  });
  setImmediate(() => order.push('another end'));
  await new Promise<void>((resolve) => setImmediate(() => setImmediate(resolve)));
  assert.deepEqual(order, ['end', 'behind', 'another end', 'next end']);
});

test('input that arrives during a turn is read before the waiting work runs', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const pairs: { readonly here: Socket; readonly there: Socket }[] = [];
  for (let i = 0; i < 2; i += 1) {
    const here = connect(port, '127.0.0.1');
    const [there] = (await once(server, 'connection')) as [Socket];
    pairs.push({ here, there });
  }
  const [first, second] = pairs;
  assert.ok(first !== undefined && second !== undefined);
  const order: string[] = [];
  second.here.on('data', () => order.push('read'));
  const done = new Promise<void>((resolve) => {
    first.here.on('data', () => {
      second.there.write('late');
      whenAllIsRead(() => {
        order.push('work');
        resolve();
      });
    });
  });
  first.there.write('early');
  await done;
  for (const { here, there } of pairs) for (const socket of [here, there]) socket.destroy();
  server.close();
  assert.deepEqual(order, ['read', 'work']);
});
