/**
 * `node test/bench/informers.ts`: the peak memory of a process whose informer lists one namespace
 * of large EtcdClusters from a scripted API server, with the library's informer and with ours.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { CustomObjectsApi, KubeConfig, makeInformer } from '@kubernetes/client-node';
import { systemClock } from '../../src/base/clock.ts';
import { silentLog } from '../../src/base/log.ts';
import { CacheBudget } from '../../src/operator/kubernetes-client/cache-budget.ts';
import { Informer } from '../../src/operator/kubernetes-client/informers.ts';
import { KubernetesClient } from '../../src/operator/kubernetes-client/kubernetes-client.ts';
import { resources } from '../../src/operator/kubernetes-client/resources.ts';

const objects = 200;
const spec = { etcdOptions: ['x'.repeat(1_000_000)] };

const [side, url] = process.argv.slice(2);
if (url === undefined) await compare();
else {
  const config = new KubeConfig();
  config.loadFromClusterAndUser({ name: 'c', server: url, skipTLSVerify: true }, { name: 'u' });
  const beforeKib = process.resourceUsage().maxRSS;
  await (side === 'ours' ? listWithOurs(config) : listWithLibrary(config));
  console.log(
    `${side}: ${Math.round((process.resourceUsage().maxRSS - beforeKib) / 1024)} MiB more`,
  );
  process.exit();
}

async function compare(): Promise<void> {
  await using server = createServer((request, response) => {
    const query = new URLSearchParams(request.url?.split('?')[1]);
    response.writeHead(200, { 'content-type': 'application/json' }).flushHeaders();
    if (query.has('watch')) return;
    const from = Number(query.get('continue'));
    const to = Math.min(objects, from + Number(query.get('limit') ?? objects));
    const items = Array.from({ length: to - from }, (_, at) => ({
      metadata: { namespace: 'n', name: `c${from + at}`, resourceVersion: '1' },
      spec,
    }));
    const metadata = { resourceVersion: '1', continue: to < objects ? String(to) : '' };
    response.end(JSON.stringify({ metadata, items }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  for (const one of ['library', 'ours'])
    await once(fork(import.meta.filename, [one, address]), 'exit');
}

function listWithLibrary(config: KubeConfig): Promise<void> {
  const kind = { group: 'etcd-ts.dev', version: 'v1alpha1', plural: 'etcdclusters' };
  const list = () => config.makeApiClient(CustomObjectsApi).listClusterCustomObject(kind);
  return makeInformer(config, `/apis/${Object.values(kind).join('/')}`, list).start();
}

function listWithOurs(config: KubeConfig): Promise<void> {
  const what = { resource: resources.etcdCluster, namespaces: [], labelSelector: '' } as const;
  const options = { ...what, isOptional: false, budget: new CacheBudget() };
  const informer = new Informer(
    { ...options, client: new KubernetesClient(config), clock: systemClock, log: silentLog },
    () => {},
  );
  return new Promise((resolve) => informer.start(new AbortController().signal, resolve));
}
