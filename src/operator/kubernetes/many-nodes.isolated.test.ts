import assert from 'node:assert/strict';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { KubeConfig } from '@kubernetes/client-node';
import { until } from '../../../test/support/until.ts';
import { systemClock } from '../../base/clock.ts';
import { silentLog } from '../../base/log.ts';
import { Informer } from '../kubernetes-client/informers.ts';
import { KubernetesClient } from '../kubernetes-client/kubernetes-client.ts';
import { resources } from '../kubernetes-client/resources.ts';

const NODES = 4_000;
/** A cached name costs a few hundred bytes; a whole node costs over a hundred times as much. */
const BYTES_PER_NODE_MAX = 1_500;

/** A node about as large as a cloud provider's: mostly images, plus metadata. */
function nodeOf(at: number): object {
  const notes = Object.fromEntries(
    Array.from({ length: 20 }, (_, i) => [`note-${i}`, `${at}`.repeat(15)]),
  );
  const metadata = {
    name: `node-${at}`,
    uid: `uid-${at}`,
    resourceVersion: '5',
    annotations: notes,
  };
  const images = Array.from({ length: 50 }, (_, i) => ({
    names: [`registry/${at}/${i}`],
    sizeBytes: i,
  }));
  return { metadata, status: { images } };
}

function answer(url: URL, response: ServerResponse): void {
  if (url.searchParams.has('watch')) {
    response.flushHeaders();
    return;
  }
  const from = Number(url.searchParams.get('continue') ?? 0);
  const end = Math.min(NODES, from + Number(url.searchParams.get('limit')));
  const items = Array.from({ length: end - from }, (_, i) => nodeOf(from + i));
  const more = end < NODES ? { continue: String(end) } : {};
  response.end(JSON.stringify({ items, metadata: { resourceVersion: '5', ...more } }));
}

test(`the cache keeps little more than the names of ${NODES} nodes`, async () => {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  const server = createServer((request, response) => {
    answer(new URL(request.url ?? '', 'http://localhost'), response);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const kubeConfig = new KubeConfig();
  const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  kubeConfig.loadFromClusterAndUser(
    { name: 'c', server: address, skipTLSVerify: true },
    { name: 'u' },
  );
  const client = new KubernetesClient(kubeConfig);
  const options = {
    resource: resources.node,
    namespaces: [],
    labelSelector: '' as const,
    isOptional: true,
  };
  const informer = new Informer(
    { ...options, client, clock: systemClock, log: silentLog },
    () => {},
  );
  const abort = new AbortController();
  try {
    collect();
    const before = process.memoryUsage().heapUsed;
    informer.start(abort.signal);
    await until('all nodes are listed', () => informer.isAllowed);
    collect();
    const perNode = (process.memoryUsage().heapUsed - before) / NODES;
    assert.equal([...informer.cache.values()].length, NODES);
    assert.ok(perNode < BYTES_PER_NODE_MAX, `${Math.round(perNode)} bytes per node`);
  } finally {
    abort.abort();
    client.close();
    server.closeAllConnections();
    server.close();
  }
});
