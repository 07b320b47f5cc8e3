/** A member keeps serving after malformed input on any of its ports. */
import assert from 'node:assert/strict';
import { connect } from 'node:net';
import { test } from 'node:test';
import { freePort } from '../support/network/ports.ts';
import { withCluster } from '../support/processes/process-cluster.ts';

const host = 'Host: a\r\n';
const json = `${host}Content-Type: application/json\r\n`;
const putHead = `POST /v3/kv/put HTTP/1.1\r\n${json}`;
const preface = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n';

const targets = [
  '//',
  '///x',
  '/%',
  '/%zz',
  '/%ff%fe',
  '/%00',
  '/a%2f..%2f..',
  '/..',
  '*',
  '?',
  '#',
  ':',
  '',
  'http://',
  'http://[',
  'http://a:99999999/',
  'http://a/health',
  'x:y',
  '/\\',
  '/\u00ff',
  '/;a=b',
  '/?%',
  '/v3/kv/range?a=%zz',
  `/${'x'.repeat(70_000)}`,
  '/__proto__',
  '/constructor',
  '/raft/',
  '/raft/stream/message/zz',
  '/raft/stream/message/-1',
  '/members/promote/x',
  '/raft/snapshot',
];
const methods = [
  'CONNECT',
  'TRACE',
  'OPTIONS',
  'HEAD',
  'PUT',
  'DELETE',
  'PATCH',
  'SEARCH',
  'M-SEARCH',
  'get',
];

const heads: readonly string[] = [
  ...targets.flatMap((target) => [
    `GET ${target} HTTP/1.1\r\n${host}\r\n`,
    `POST ${target} HTTP/1.1\r\n${json}Content-Length: 2\r\n\r\n{}`,
  ]),
  ...methods.flatMap((method) =>
    ['/', '*', 'a:1', '/v3/kv/range', '/health', '/raft'].map(
      (target) => `${method} ${target} HTTP/1.1\r\n${host}\r\n`,
    ),
  ),
  ...['websocket', 'h2c', 'x', ''].flatMap((to) =>
    ['/health', '/v3/watch', '/raft'].map(
      (path) =>
        `GET ${path} HTTP/1.1\r\n${host}Connection: Upgrade, HTTP2-Settings\r\nUpgrade: ${to}\r\nHTTP2-Settings: \r\n\r\n`,
    ),
  ),
  ...['100-continue', 'something', ''].map(
    (what) => `POST /v3/kv/range HTTP/1.1\r\n${json}Expect: ${what}\r\nContent-Length: 2\r\n\r\n{}`,
  ),
  `${putHead}Content-Length: 100000\r\n\r\n{"key":`,
  `POST /raft HTTP/1.1\r\n${host}Content-Length: 100000\r\n\r\nabc`,
  `POST /raft/snapshot HTTP/1.1\r\n${host}Content-Length: 99999999999999999999\r\n\r\nabc`,
  `${putHead}Transfer-Encoding: chunked\r\n\r\nzz\r\n`,
  `${putHead}Transfer-Encoding: chunked\r\n\r\nffffffffffffffff\r\n`,
  `${putHead}Transfer-Encoding: chunked\r\nContent-Length: 3\r\n\r\n0\r\n\r\n`,
  `${putHead}Content-Encoding: gzip\r\nContent-Length: 2\r\n\r\n{}`,
  `POST /v3/watch HTTP/1.1\r\n${json}Content-Length: 50\r\n\r\n{"create_request":{"key":"YQ=="}}`,
  ...['0.9', '1.0', '2.0', '9.9', 'x'].map((version) => `GET /health HTTP/${version}\r\n\r\n`),
  `GET /health HTTP/1.1\r\n\r\n`,
  `GET /health HTTP/1.1\r\nHost: [\r\n\r\n`,
  `GET /health HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n`,
  `GET /health HTTP/1.1\r\n${host}${'a: b\r\n'.repeat(5_000)}\r\n`,
  `GET /health HTTP/1.1\r\n${host}Origin: ${'\u00ff'.repeat(9)}\r\nAccept: ;;\r\nCookie: =\r\n\r\n`,
  `GET /health HTTP/1.1\r\n${host}\r\n`.repeat(200),
  '\r\n\r\n\r\n',
  '\0\0\0\0',
  '\u0016\u0003\u0001\0\u0005hello',
  'PRI * HTTP/2.0\r\n\r\nXX\r\n\r\n',
  preface,
  `${preface}\0\0\0\u0004\0\0\0\0\0\0\0\u0001\u0001\u0005\0\0\0\u0001\u0080`,
  `${preface}${'\u00ff'.repeat(100)}`,
];

test('malformed input on any port at most closes its connection', async (t) => {
  const metricsPort = await freePort();
  const flags = [`--listen-metrics-urls=http://127.0.0.1:${metricsPort}`];
  await withCluster(t, { size: 1, flags }, async (cluster) => {
    const { clientPort, peerPort } = cluster.member(0).config;
    for (const port of [clientPort, peerPort, metricsPort]) {
      for (const head of heads) {
        await sendAndHear(port, head);
        await sendAndBreak(port, head);
      }
    }
    const { status } = await fetch(`http://127.0.0.1:${metricsPort}/readyz`);
    assert.equal(status, 200);
    assert.equal((await fetch(`http://127.0.0.1:${peerPort}/version`)).status, 200);
    assert.equal(await cluster.etcdctl('put', 'a', '1'), 'OK\n');
  });
});

/** Resolves with the first bytes of an answer, or when the connection ends. */
async function sendAndHear(port: number, text: string): Promise<void> {
  const socket = connect(port, '127.0.0.1');
  await new Promise<void>((resolve) => {
    socket.once('data', () => resolve());
    socket.once('close', () => resolve());
    socket.on('error', () => {});
    socket.end(text, 'latin1');
  });
  socket.destroy();
}

/** Simulates a client that is killed while sending. */
async function sendAndBreak(port: number, text: string): Promise<void> {
  const socket = connect(port, '127.0.0.1');
  await new Promise<void>((resolve) => {
    socket.on('error', () => {});
    socket.once('close', () => resolve());
    socket.write(text, 'latin1', () => socket.resetAndDestroy());
  });
}
