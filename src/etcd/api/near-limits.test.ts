/** Clients that come close to a limit are served. One step further, the true reason is reported. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../test/support/manual-clock.ts';
import { ended } from '../../../test/support/member/ended.ts';
import {
  ask,
  post,
  put,
  receiveBytesMax,
  watch,
  withServer,
} from '../../../test/support/member/http-harness.ts';
import { RpcMember, type TestStream } from '../../../test/support/member/rpc-member.ts';
import { openWebSocket } from '../../../test/support/network/web-socket.ts';
import { utf8Bytes } from '../../base/bytes.ts';
import { EtcdError, loadingMessage } from '../../proto/errors.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import { decodeWatchResponse, encodeWatchRequest } from '../../proto/generated/etcdserverpb.ts';
import { limits } from '../config/limits.ts';
import { unshared } from '../scheduling/sharing.ts';

const key = utf8Bytes('b');
const createRequest = encodeWatchRequest({ createRequest: { key } });

async function statusOf(socket: Socket, request: string): Promise<string> {
  socket.write(request);
  return String((await once(socket, 'data'))[0]).slice(9, 12);
}

/** Does what both transports do with the first failure of a stream. */
function reportFailure(stream: TestStream, { hub }: RpcMember): void {
  stream.fail = (error) => {
    stream.fail = () => {};
    hub.endings.callFailed(error, '', '');
  };
}

test('an HTTP/1 connection may be idle for five minutes after each request', async () => {
  const sharing = unshared();
  await withServer({ sharing }, async ({ port, http }) => {
    const accept = http.accept.bind(http);
    const accepted: Socket[] = [];
    http.accept = (socket) => (accepted.push(socket as Socket), accept(socket));
    const client = connect(port, '127.0.0.1');
    for (let request = 0; request < 2; request += 1) {
      assert.equal(await statusOf(client, 'GET /version HTTP/1.1\r\nHost: a\r\n\r\n'), '200');
      await turns();
      // The timer is Node's own, which no test clock moves.
      assert.ok((accepted[0]?.timeout ?? 0) >= 300_000);
    }
    assert.deepEqual(ended(sharing.endings), {});
    accepted[0]?.setTimeout(1);
    await once(client, 'close');
    assert.deepEqual(ended(sharing.endings), { 'idle-connection': 1 });
  });
});

test('a client may send the rest of its request just under five seconds after the response', async () => {
  const [sharing, clock] = [unshared(), new ManualClock()];
  await withServer({ sharing, clock, rpcs: [put((same) => same)] }, async ({ port }) => {
    const client = connect(port, '127.0.0.1');
    const begun = 'POST /v3/kv/put HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\nx';
    const waitAfter = async (bytes: string, ms: number): Promise<void> => {
      assert.equal(await statusOf(client, bytes), '400');
      await turns();
      clock.advance(ms);
    };
    await waitAfter(begun, limits.lateBodyMs - 1);
    await waitAfter(`x${begun}`, limits.lateBodyMs - 1);
    await turns();
    assert.deepEqual(ended(sharing.endings), {});
    clock.advance(1);
    await once(client, 'close');
    assert.deepEqual(ended(sharing.endings), { 'late-body': 1 });
  });
});

test('a member that is leaving answers an HTTP/1 request before it closes the connection', async () => {
  const sharing = unshared();
  await withServer({ sharing, health: { isLeaving: () => true } }, async ({ port }) => {
    const client = connect(port, '127.0.0.1');
    assert.equal(await statusOf(client, 'GET /version HTTP/1.1\r\nHost: a\r\n\r\n'), '200');
    await once(client, 'close');
    assert.deepEqual(ended(sharing.endings), { draining: 1 });
  });
});

test('HTTP/1 and WebSockets report the same reasons as gRPC', async () => {
  const sharing = unshared();
  const rpcs = [watch(), put(() => Promise.reject(new EtcdError('Timeout')))];
  await withServer({ sharing, rpcs }, async ({ url, port, http }) => {
    await ask(`${url}/v3/kv/put`, post('{}'));
    await ask(`${url}/v3/kv/put`, post('an invalid request is only answered'));
    await ask(`${url}/v3/watch`, post(`{"create_request":{"key":"${'a'.repeat(160_000)}"}}`));
    assert.equal(await statusOf(connect(port, '127.0.0.1'), 'no HTTP\r\n\r\n'), '400');
    const large = await openWebSocket(`${url}/v3/watch`);
    large.socket.send('a'.repeat(4 * receiveBytesMax));
    assert.equal(await large.next(), 'closed 1009');
    const open = await openWebSocket(`${url}/v3/watch`);
    open.socket.send('{"create_request":{}}');
    await open.next();
    await http.stop();
    assert.deepEqual(ended(sharing.endings), {
      'request-timeout': 1,
      'request-too-large': 2,
      'protocol-error': 1,
      stopping: 1,
    });
  });
});

test('a client that pauses again and again may leave the most replies unread each time', async () => {
  const member = new RpcMember();
  const stream = member.open(methods.Watch.Watch.path);
  // The first reply fills the stream, and this member allows a hundred more.
  const createUnread = (count: number): void => {
    stream.hasRoom = false;
    for (let i = 0; i < count; i += 1) stream.onMessage(createRequest);
  };
  for (let pause = 0; pause < 3; pause += 1) {
    createUnread(101);
    stream.makeRoom();
    await turns();
  }
  assert.deepEqual([stream.written.length, stream.ending], [303, undefined]);
  reportFailure(stream, member);
  createUnread(102);
  assert.deepEqual(ended(member.hub.endings), { 'watch-replies-unread': 1 });
});

test('a watch outlasts a new password and the deletion of another user', async () => {
  const member = new RpcMember();
  const root = { ':certificate': 'root' };
  const { Auth, KV, Watch } = methods;
  await member.enableUsers('secret');
  const stream = member.open(Watch.Watch.path, { ':certificate': 'ann' });
  stream.onMessage(createRequest);
  await turns();
  await member.ask(Auth.UserAdd, { name: 'anne', password: 'secret' }, root);
  await member.ask(Auth.UserDelete, { name: 'anne' }, root);
  await member.ask(Auth.UserChangePassword, { name: 'ann', password: 'other' }, root);
  await member.elapse(1_000);
  await member.ask(KV.Put, { key }, root);
  const events = stream.written.map((bytes) => decodeWatchResponse(bytes).events.length);
  assert.deepEqual([events, stream.ending], [[0, 1], undefined]);
  reportFailure(stream, member);
  await member.ask(Auth.UserDelete, { name: 'ann' }, root);
  await member.elapse(1_000);
  assert.deepEqual(ended(member.hub.endings), { 'user-deleted': 1 });
});

test('a stream that predates authentication lasts until a watch on it would be refused', async () => {
  const member = new RpcMember();
  const { path } = methods.Watch.Watch;
  const [named, anonymous] = [member.open(path, { ':certificate': 'ann' }), member.open(path)];
  named.onMessage(createRequest);
  await member.enableUsers('secret');
  await member.elapse(1_000);
  const later = member.open(path);
  for (const stream of [named, later]) stream.onMessage(createRequest);
  await turns();
  const seen = [named, anonymous, later].map(({ written, ending }) => [
    written.map((bytes) => decodeWatchResponse(bytes).canceled).join(),
    ending,
  ]);
  assert.deepEqual(seen, [
    ['false,false', undefined],
    ['', undefined],
    ['true', undefined],
  ]);
  reportFailure(anonymous, member);
  anonymous.onMessage(createRequest);
  await turns();
  assert.deepEqual(ended(member.hub.endings), { 'auth-enabled': 1 });
});

test('a read is served if the load of a snapshot ends within the request timeout', async () => {
  const member = new RpcMember();
  const get = async (loadMs: number) => {
    const load = Promise.withResolvers<void>();
    const setLoading = (value: boolean) =>
      Object.defineProperty(member.machine.state.store, 'isLoading', { value, configurable: true });
    member.loading = load.promise;
    setLoading(true);
    const outcome = member
      .ask(methods.KV.Range, { key, serializable: true })
      .then(() => 'served', String);
    await member.elapse(loadMs);
    setLoading(false);
    load.resolve();
    return await outcome;
  };
  assert.equal(await get(6_999), 'served');
  assert.equal(await get(7_000), `Error: 14 ${loadingMessage}`);
});
