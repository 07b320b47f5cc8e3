import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { withServer } from '../../../../test/support/member/http-harness.ts';

const kubeletHeaders = ['Host: 10.0.0.1:2381', 'User-Agent: kube-probe/1.37', 'Accept: */*'];

function requestOf(target: string, ...more: string[]): string {
  return [`GET ${target} HTTP/1.1`, ...kubeletHeaders, ...more, '', ''].join('\r\n');
}

const probeOf = (target: string): string => requestOf(target, 'Connection: close');

async function exchange(port: number, request: string): Promise<string> {
  const socket = connect(port, '127.0.0.1');
  socket.write(request);
  return await text(socket);
}

/** Only Node's HTTP server capitalizes a header's name. */
const isFromFramework = (response: string): boolean => response.includes('\r\nDate: ');

function partsOf(response: string) {
  const [head = '', body] = response.split('\r\n\r\n');
  const lines = head.toLowerCase().replace(/^date: \w{3}, .* gmt/m, 'date');
  return { lines: lines.split('\r\n').sort(), body };
}

test("the kubelet's probes get the framework's answers without it", async () => {
  const startup = '/readyz?exclude=linearizable_read&exclude=non_learner';
  for (const health of [{}, { isLearner: () => true }, { isLeaving: () => true }]) {
    const allowedOrigins = 'isLearner' in health ? ['https://other'] : ['*'];
    await withServer({ health, allowedOrigins, metricsOnly: true }, async ({ port }) => {
      for (const target of ['/livez', '/readyz', '/readyz?verbose', startup]) {
        const own = await exchange(port, probeOf(target));
        const other = await exchange(port, requestOf(target, 'Connection: close', 'X: y'));
        assert.deepEqual([own, other].map(isFromFramework), [false, true]);
        assert.deepEqual(partsOf(own), partsOf(other));
      }
    });
  }
});

test('any other request reaches the framework whole', async () => {
  const probe = probeOf('/livez');
  await withServer({ metricsOnly: true }, async ({ port }) => {
    for (const [request, statuses] of [
      [probeOf('/livez/serializable_read'), ['200']],
      [probeOf('/livezz'), ['404']],
      [probe.replace('GET', 'POST'), ['405']],
      [probe.replace(/Host: .*\r\n/, ''), ['400']],
      [`${requestOf('/livez', 'Connection: close', 'Content-Length: 2')}{}`, ['200']],
      [requestOf('/livez') + probe, ['200', '200']],
      [requestOf('/livez', 'Connection: close', `Accept: ${'x'.repeat(500)}`), ['200']],
    ] as const) {
      const response = await exchange(port, request);
      assert.ok(isFromFramework(response), request);
      assert.deepEqual(response.match(/(?<=^HTTP\/1\.1 )\d+/gm), statuses);
    }
  });
});

test('a probe that keeps its connection can send the next one on it', async () => {
  await withServer({ metricsOnly: true }, async ({ port }) => {
    const socket = connect(port, '127.0.0.1');
    socket.write(requestOf('/livez'));
    await once(socket, 'readable');
    socket.write(probeOf('/livez'));
    assert.equal((await text(socket)).match(/^HTTP\/1\.1 200/gm)?.length, 2);
  });
});

test("a client port applies its list of hosts to the kubelet's probes too", async () => {
  await withServer({ allowedHosts: ['localhost'] }, async ({ port }) => {
    assert.match(await exchange(port, probeOf('/livez')), /^HTTP\/1\.1 421/);
  });
});

test('a probe whose client leaves gives up its read', async () => {
  const reading = Promise.withResolvers<AbortSignal>();
  const linearizableRead = async (signal: AbortSignal): Promise<void> => {
    reading.resolve(signal);
    await once(signal, 'abort');
  };
  await withServer({ health: { linearizableRead }, metricsOnly: true }, async ({ port }) => {
    const socket = connect(port, '127.0.0.1');
    socket.write(probeOf('/readyz'));
    const signal = await reading.promise;
    assert.equal(signal.aborted, false);
    socket.destroy();
    await once(signal, 'abort');
  });
});
