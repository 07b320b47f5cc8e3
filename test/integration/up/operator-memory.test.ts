/** A real operator with a small heap lists a namespace whose objects would overfill that heap. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { etcdTs } from '../../support/processes/launcher.ts';
import { until } from '../../support/until.ts';

type Flood = {
  readonly plural: string;
  readonly count: number;
  readonly make: (at: number) => { readonly metadata?: object; readonly spec?: object };
};

const empties = (count: number) => Array<object>(count).fill({});
const uniqueKeys = (beginning: string, length: number) =>
  Object.fromEntries(Array.from({ length }, (_, at) => [`${beginning}-${at}`, '']));

const floods: Readonly<Record<string, Flood>> = {
  'huge specs': {
    plural: 'networkpolicies',
    count: 12,
    make: () => ({ spec: { ingress: empties(440_000) } }),
  },
  'specs that are just kept': {
    plural: 'networkpolicies',
    count: 200,
    make: () => ({ spec: { ingress: empties(19_000) } }),
  },
  'long annotations': {
    plural: 'services',
    count: 400,
    make: () => ({ metadata: { annotations: { a: '€'.padEnd(250_000) } } }),
  },
  'many labels': {
    plural: 'jobs',
    count: 400,
    make: (at) => ({ metadata: { labels: uniqueKeys(`${at}`, 6_000) } }),
  },
  'small maps that share no key': {
    plural: 'networkpolicies',
    count: 400,
    make: (at) => ({
      spec: { ingress: empties(300).map((_, rule) => uniqueKeys(`${at}.${rule}`, 20)) },
    }),
  },
  'small clusters': { plural: 'etcdclusters', count: 20_000, make: () => ({ spec: {} }) },
};

/** The flood in the namespace `db`, and after it one cluster in `other`. */
function pageOf({ pathname, searchParams }: URL, { plural, count, make }: Flood): object {
  const all = pathname.endsWith(`/${plural}`) ? count : 0;
  const from = Number(searchParams.get('continue'));
  const end = Math.min(all, from + Number(searchParams.get('limit')));
  const items: object[] = Array.from({ length: end - from }, (_, at) => {
    const [name, { metadata, spec }] = [`o${from + at}`, make(from + at)];
    return { metadata: { ...metadata, namespace: 'db', name, uid: name }, spec };
  });
  if (end === all && pathname.endsWith('/etcdclusters'))
    items.push({ metadata: { namespace: 'other', name: 'next', uid: 'next' }, spec: {} });
  return { items, metadata: { resourceVersion: '1', continue: end < all ? `${end}` : '' } };
}

for (const [what, flood] of Object.entries(floods)) {
  test(`the operator serves a neighbour of ${flood.count} objects: ${what}`, async () => {
    let [isListed, isServed] = [false, false];
    await using server = createServer((request, response) => {
      const url = new URL(request.url ?? '', 'http://api');
      isServed ||= isListed && url.pathname.endsWith('/other/etcdclusters/next/status');
      if (url.searchParams.has('watch')) {
        isListed ||= url.pathname.endsWith(`/${flood.plural}`);
        response.flushHeaders();
      } else if (url.searchParams.has('limit')) response.end(JSON.stringify(pageOf(url, flood)));
      else response.writeHead(404).end();
    }).listen(0, '127.0.0.1');
    await once(server, 'listening');
    using folder = mkdtempDisposableSync(join(tmpdir(), 'operator-memory-'));
    const { port } = server.address() as AddressInfo;
    const cluster = { server: `http://127.0.0.1:${port}`, 'insecure-skip-tls-verify': true };
    const config = {
      'current-context': 'a',
      contexts: [{ name: 'a', context: { cluster: 'a' } }],
      clusters: [{ name: 'a', cluster }],
    };
    writeFileSync(join(folder.path, 'config'), JSON.stringify(config));
    using operator = spawn(
      etcdTs,
      [
        'operator',
        `--kubeconfig=${folder.path}/config`,
        '--default-image=a:v1',
        '--leader-elect=false',
        '--metrics-address=0',
        '--health-address=0',
      ],
      { env: { ...process.env, NODE_OPTIONS: '--max-old-space-size=128 --max-semi-space-size=4' } },
    );
    let log = '';
    operator.stderr.on('data', (text) => (log += text));
    await until(
      'the neighbour',
      () => isServed || (operator.exitCode ?? operator.signalCode) !== null,
    );
    assert.ok(isServed, log);
  });
}
