/** A real transport, on a clock that the test moves, and a peer that the test plays. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, get, type IncomingMessage, type ServerResponse } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { type TestContext, test } from 'node:test';
import { ManualClock, turns } from '../../../../test/support/manual-clock.ts';
import { message, startPeerMember } from '../../../../test/support/network/peer-member.ts';
import { until } from '../../../../test/support/until.ts';
import { jsonLog } from '../../../base/log.ts';
import { decodeMessage, type Message, MessageType } from '../../../proto/generated/raftpb.ts';
import { AppendStreamDecoder } from './append-stream.ts';
import { MessageStreamDecoder } from './message-stream.ts';
import { PeerDialer } from './peer-dialer.ts';
import { identityHeaders } from './peer-headers.ts';
import type { PeerAddress } from './transport.ts';

const { MsgApp, MsgProp, MsgHeartbeat, MsgHeartbeatResp, MsgVote, MsgReadIndexResp } = MessageType;

type Call = { readonly path: string; readonly response: ServerResponse; body?: Buffer };

/** The peer takes every request, and answers none until the test does. */
async function setUp(t: TestContext) {
  const clock = new ManualClock();
  const lines: string[] = [];
  const calls: Call[] = [];
  const take = (request: IncomingMessage, response: ServerResponse): void => {
    const call: Call = { path: request.url ?? '', response };
    calls.push(call);
    request.toArray().then(
      (chunks) => Object.assign(call, { body: Buffer.concat(chunks) }),
      () => {},
    );
  };
  const peer = createServer(take).on('checkContinue', take).listen(0, '127.0.0.1');
  await once(peer, 'listening');
  const url = `http://127.0.0.1:${(peer.address() as AddressInfo).port}`;
  const log = jsonLog('info', { write: (line) => void lines.push(line) });
  const own = await startPeerMember(1n, {}, 0, 7n, { dialer: new PeerDialer() }, { clock, log });
  t.after(async () => {
    await own.transport.stop();
    peer.close().closeAllConnections();
  });
  own.transport.setPeers([{ id: 2n, peerUrls: [url] }], () => false);
  const called = (path: string): Promise<Call> =>
    until(path, () => calls.find((call) => call.path === path && call.body !== undefined));
  const dials = [await called('/raft/stream/message/1'), await called('/raft/stream/msgapp/1')];
  /** Opens a stream as the peer does, and collects what arrives on it. */
  const open = async (kind: 'message' | 'msgapp'): Promise<Message[]> => {
    const identity = { memberId: 2n, clusterId: 7n, serverVersion: '3.7.0' };
    const headers = {
      ...identityHeaders({ ...identity, advertisePeerUrls: [url] }),
      'X-Raft-To': 1,
    };
    const dialed = get(`${own.url}/raft/stream/${kind}/2`, { headers, agent: false });
    const [body] = (await once(dialed, 'response')) as [IncomingMessage];
    const decoder =
      kind === 'message' ? new MessageStreamDecoder() : new AppendStreamDecoder(1n, 2n);
    const arrived: Message[] = [];
    body.on('data', (chunk: Buffer) => decoder.push(chunk, (one) => arrived.push(one)));
    body.on('error', () => {});
    return arrived;
  };
  const pass = async (seconds: number): Promise<void> => {
    clock.advance(seconds * 1_000);
    await turns();
  };
  const isActive = (): boolean => own.transport.activeSinceMs(2n) !== undefined;
  const ends = (): string[] =>
    Object.entries(own.endings.totals).flatMap(([reason, n]) => Array<string>(n).fill(reason));
  return { own, ends, calls, called, dials: dials as [Call, Call], open, pass, isActive, lines };
}

function of(type: MessageType, bytes = 0): Message {
  const entries = bytes === 0 ? [] : [{ data: new Uint8Array(bytes) }];
  return message({ type, from: 1n, to: 2n, term: type === MsgProp ? 0 : 1, entries });
}

const typesOf = (messages: readonly Message[]): number[] => messages.map(({ type }) => type);

function postedIn(calls: readonly Call[]): Message[] {
  return calls.flatMap(({ path, body }) => (path === '/raft' && body ? [decodeMessage(body)] : []));
}

test('forwarded proposals do not share a stream with heartbeats, votes and reads', async (t) => {
  const { own, open } = await setUp(t);
  const [small, large] = [await open('message'), await open('msgapp')];
  const urgent = [MsgHeartbeatResp, MsgVote, MsgReadIndexResp];
  own.transport.send([of(MsgProp, 100), of(MsgApp, 100), ...urgent.map((type) => of(type))]);
  await until('all have arrived', () => small.length + large.length === 5);
  assert.deepEqual([typesOf(small), typesOf(large)], [urgent, [MsgProp, MsgApp]]);
});

test('entries whose stream is not open are posted, and follow on it once it is', async (t) => {
  const { own, calls, open } = await setUp(t);
  const small = await open('message');
  own.transport.send([...Array.from({ length: 6 }, () => of(MsgApp, 100)), of(MsgHeartbeat)]);
  await until('the heartbeat', () => typesOf(small).includes(MsgHeartbeat));
  assert.deepEqual(typesOf(small), [MsgHeartbeat]);
  const large = await open('msgapp');
  await until('all entries', () => large.length === 2 && postedIn(calls).length === 4);
});

test('without streams, a heartbeat does not wait for posts of entries', async (t) => {
  const { own, calls } = await setUp(t);
  own.transport.send([...Array.from({ length: 100 }, () => of(MsgApp, 100)), of(MsgHeartbeat)]);
  await until('the heartbeat', () => typesOf(postedIn(calls)).includes(MsgHeartbeat));
});

test('a large post gets the time that a slow link needs, and is then ended', async (t) => {
  const { own, called, dials, pass } = await setUp(t);
  own.transport.send([of(MsgApp, 1e6)]);
  await called('/raft');
  await pass(14);
  await until('the dials are ended', () => dials.every(({ response }) => response.closed));
  assert.deepEqual(own.unreachable, []);
  await pass(2);
  await until('the post fails', () => own.unreachable.length === 1);
});

test('a dial that fails late does not make a peer inactive whose streams have opened', async (t) => {
  const { ends, dials, open, pass, isActive, lines } = await setUp(t);
  await pass(1);
  await open('message');
  await open('msgapp');
  await pass(6.5);
  await until('the dials are ended', () => dials.every(({ response }) => response.closed));
  assert.ok(isActive());
  assert.deepEqual(ends(), ['peer-no-answer', 'peer-no-answer']);
  assert.match(lines.join(), /no answer from http/);
  // Our end of those streams would stay open after the peer's death too, so that does not last.
  await until('the peer is inactive', () => pass(7).then(() => !isActive()));
});

test('the loss of one stream neither makes a peer inactive nor repeats entries', async (t) => {
  const { own, ends, dials, open, pass, isActive, lines } = await setUp(t);
  await open('msgapp');
  for (const { response } of dials) response.writeHead(200).flushHeaders();
  const sinceMs = own.transport.activeSinceMs(2n);
  await pass(1);
  dials[0].response.end();
  await until('the loss is logged', () => lines.join().includes('closed by the peer'));
  assert.ok(isActive());
  assert.deepEqual([own.transport.activeSinceMs(2n), own.unreachable, ends()], [sinceMs, [], []]);
});

test('a stream that brings a byte now and then stays, and a silent one is ended', async (t) => {
  const { own, ends, dials, pass, isActive, lines } = await setUp(t);
  const [silent, slow] = dials.map(({ response }) => response.writeHead(200));
  silent?.flushHeaders();
  // Each byte is a link heartbeat. The message after them shows that they have been read.
  const emptyAppend = Buffer.concat([Uint8Array.of(0, 1), new Uint8Array(16)]);
  for (let count = 1; count <= 5; count += 1) {
    slow?.write(emptyAppend);
    await until('the bytes are read', () => own.stepped.length === count);
    await pass(4);
  }
  await until('the silent one is ended', () => silent?.closed);
  assert.ok(isActive() && slow?.closed === false);
  assert.ok(ends().includes('peer-read-timeout'));
  assert.match(lines.join(), /nothing received for 5s/);
});

test('a malformed stream and a replaced one are ended with their reasons', async (t) => {
  const { ends, dials, open, lines } = await setUp(t);
  await open('message');
  await open('message');
  dials[1].response.write(Uint8Array.of(7));
  await until('both are counted', () => ends().length === 2);
  assert.deepEqual(ends(), ['peer-malformed', 'peer-replaced']);
  assert.match(lines.join(), /the peer opened a new one.*unknown frame kind 7/s);
});

test('a peer keeps its streams while another is removed, or its own URL changes', async (t) => {
  const { own, ends, open } = await setUp(t);
  const small = await open('message');
  const [moved, other] = [2n, 3n].map((id) => ({ id, peerUrls: [own.url] }));
  for (const peers of [[moved, other], [moved]])
    own.transport.setPeers(peers as PeerAddress[], () => false);
  own.transport.send([of(MsgHeartbeat)]);
  await until('the heartbeat', () => small.length === 1);
  assert.deepEqual(ends(), ['peer-removed']);
});

test('a member closes its idle connection before the port that it asked does', async (t) => {
  const { own, ends } = await setUp(t);
  const dialer = new PeerDialer();
  t.after(() => dialer.close());
  const [answer] = (await once(dialer.pooled(own.url, '/version', {}).end(), 'response')) as [
    IncomingMessage,
  ];
  assert.deepEqual([answer.headers['keep-alive'], answer.socket.timeout], ['timeout=5', 4_000]);
  assert.deepEqual(ends(), []);
});

test('bytes that are not HTTP are answered with 400, and counted', async (t) => {
  const { own, ends } = await setUp(t);
  const socket = connect(Number(new URL(own.url).port), '127.0.0.1');
  socket.write('hello\r\n');
  assert.match(String(await once(socket, 'data')), /^HTTP\/1.1 400/);
  await until('it is counted', () => ends().join() === 'peer-malformed');
});

async function sendingSnapshot(t: TestContext) {
  const parts = await setUp(t);
  await parts.open('message');
  const snapshot = { metadata: { index: 9, term: 1 } };
  const database = { sizeBytes: 10, chunks: [new Uint8Array(10)], close: () => {} };
  parts.own.transport.sendSnapshot(
    message({ type: MessageType.MsgSnap, from: 1n, to: 2n, snapshot }),
    database,
  );
  return { ...parts, response: (await parts.called('/raft/snapshot')).response };
}

test('a small snapshot to a port that never answers fails after seconds', async (t) => {
  const { own, ends, pass, lines } = await sendingSnapshot(t);
  await pass(8);
  await until('the failure', () => own.snapshots.length === 1);
  assert.deepEqual(own.snapshots, [{ id: 2n, ok: false }]);
  assert.ok(ends().includes('peer-snapshot-stalled'));
  assert.match(lines.join(), /no progress for 7s/);
});

test('a receiver that has begun to read a snapshot gets minutes to store it', async (t) => {
  const { own, pass, response, dials } = await sendingSnapshot(t);
  await new Promise<void>((resolve) => response.writeContinue(resolve));
  // These bytes are sent later, so the sender has read the first ones when it steps them.
  dials[1].response.write(Buffer.concat([Uint8Array.of(1), new Uint8Array(16)]));
  await until('the bytes are read', () => own.stepped.length === 1);
  await pass(290);
  response.writeHead(204).end();
  await until('the outcome', () => own.snapshots.length === 1);
  assert.deepEqual(own.snapshots, [{ id: 2n, ok: true }]);
});

test('no snapshot is sent to a member that has not been reached', async (t) => {
  const { own } = await setUp(t);
  const database = { sizeBytes: 0, chunks: [], close: () => {} };
  own.transport.sendSnapshot(of(MessageType.MsgSnap), database);
  assert.deepEqual(own.snapshots, [{ id: 2n, ok: false }]);
});
