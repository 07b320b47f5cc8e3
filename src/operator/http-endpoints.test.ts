import assert from 'node:assert/strict';
import { request } from 'node:http';
import { test } from 'node:test';
import { freePorts } from '../../test/support/network/ports.ts';
import { isOnLoopback, serveEndpoints } from './http-endpoints.ts';

/** Sends the path as it is; fetch would make a URL of it first. */
function answerOf(port: number, path: string): Promise<{ status: number; text: string }> {
  return new Promise((resolve, reject) => {
    const sent = request({ host: '127.0.0.1', port, path }, (response) => {
      let text = '';
      response.on('data', (chunk: Buffer) => {
        text += chunk.toString();
      });
      response.on('end', () => resolve({ status: response.statusCode ?? 0, text }));
    });
    sent.on('error', reject).end();
  });
}

async function answersOf(...paths: readonly string[]): Promise<readonly string[]> {
  const port = await freePorts(1);
  const stop = await serveEndpoints(
    { host: '127.0.0.1', port },
    {
      '/healthz': async () => ({ status: 200, contentType: 'text/plain', body: 'ok\n' }),
      '/readyz': async () => ({ status: 503, contentType: 'text/plain', body: 'not ready\n' }),
      '/metrics': () => Promise.reject(new Error('broken')),
    },
  );
  try {
    return await Promise.all(
      paths.map(async (path) => {
        const answer = await answerOf(port, path);
        return `${answer.status} ${answer.text.trim()}`;
      }),
    );
  } finally {
    await stop();
  }
}

test('a connection is on loopback only if both of its ends are', () => {
  const rows = [
    ['127.0.0.1', '127.0.0.1', true],
    ['::ffff:127.0.0.1', '::ffff:127.0.0.1', true],
    ['::1', '::1', true],
    ['::ffff:10.0.0.2', '::ffff:10.0.0.3', false],
    ['fd00::2', 'fd00::3', false],
    ['10.0.0.2', '127.0.0.6', false],
    ['127.0.0.1', '10.0.0.3', false],
  ] as const;
  for (const [localAddress, remoteAddress, expected] of rows)
    assert.equal(isOnLoopback({ localAddress, remoteAddress }), expected, remoteAddress);
  assert.equal(isOnLoopback({ remoteAddress: undefined }), false);
});

test('a path is answered, its query is not looked at', async () => {
  assert.deepEqual(await answersOf('/healthz', '/healthz?verbose', '/readyz'), [
    '200 ok',
    '200 ok',
    '503 not ready',
  ]);
});

test('unknown paths are not found, including inherited property names', async () => {
  assert.deepEqual(await answersOf('/nothing', '/constructor'), ['404 not found', '404 not found']);
});

test('a failing endpoint returns an error and the server keeps running', async () => {
  assert.deepEqual(await answersOf('/metrics', '/healthz'), ['500 Error: broken', '200 ok']);
});

test('a request target that is no URL is not found, and the next is answered', async () => {
  const odd = ['//', '*', '//[', 'http://[', '/%'];
  const answers = await answersOf(...odd, '/healthz');
  assert.deepEqual(answers, [...odd.map(() => '404 not found'), '200 ok']);
});
