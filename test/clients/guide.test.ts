/** The examples of docs/guides/applications.md, in the applications that they are taken from. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { globSync, mkdtempDisposableSync, readFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { CertificateAuthority } from '../support/network/certificates.ts';
import { missingPeers, peerProgram } from '../support/processes/peers.ts';
import { withCluster } from '../support/processes/process-cluster.ts';
import { until } from '../support/until.ts';
import { writeConnectionSecret } from './application/connection-secret.ts';
import { effects, guide } from './application/guide.ts';
import { Journal } from './application/journal.ts';
import { installNodeClient, nodePath } from './node-packages.ts';
import { commonPython, missingCommonClients } from './python-packages.ts';

const here = (path: string): string => join(import.meta.dirname, path);
const sources = {
  go: here('go/application/config.go'),
  python: here('application/application.py'),
  js: here('application/application.cjs'),
};

test('each example is a part of its tested application', () => {
  const words = (text: string): string => text.replace(/\s+/g, ' ');
  for (const [language, path] of Object.entries(sources)) {
    const example = guide.split(`\`\`\`${language}\n`)[1]?.split('```')[0];
    assert.ok(example && words(readFileSync(path, 'utf8')).includes(words(example)), language);
  }
});

test('each row of the table is a step of a story', () => {
  const steps = globSync(here('../e2e/applications/*')).flatMap(
    (path) => readFileSync(path, 'utf8').match(/(?<=^row\(')[^']+/gm) ?? [],
  );
  assert.ok(effects.size > 0);
  assert.deepEqual(new Set(steps), new Set(effects.keys()));
});

const skip = missingPeers('client-application') || missingCommonClients();

type Example = { readonly journal: Journal; readonly link: Awaited<ReturnType<typeof linkTo>> };

/** Runs `check` on each example once it works. Each has its own link to the same member. */
async function withExamples(t: TestContext, check: (example: Example) => Promise<void>) {
  installNodeClient();
  using folder = mkdtempDisposableSync(join(tmpdir(), 'guide-'));
  const ca = new CertificateAuthority(folder.path);
  const server = ca.issue('server', 'server', ['localhost', '127.0.0.1']);
  const tls = { caFile: ca.file, server, client: ca.issue('root', 'root', []) };
  await withCluster(t, { size: 1, tls }, async (cluster) => {
    await cluster.ctl('user', 'add', 'root', '--no-password');
    await cluster.ctl('auth', 'enable');
    const member = cluster.member(0);
    using running = new DisposableStack();
    const beat = (): void =>
      void cluster
        .client(member)
        .put('beat', '')
        .catch(() => {});
    running.use(setInterval(beat, 100));
    const run = async (start: (secret: string) => Journal): Promise<void> => {
      const link = running.use(await linkTo(member.config.clientPort));
      const secret = writeConnectionSecret(ca, [link.url], { username: 'root' });
      const journal = running.use(start(secret));
      await journal.works();
      await check({ journal, link });
    };
    await Promise.all(starters.map(run));
  });
}

const node = [`NODE_PATH=${nodePath}`, process.execPath];
const goFlags = ['-watch=beat', '-lease-seconds=30'];
const starters: readonly ((secret: string) => Journal)[] = [
  (secret) =>
    new Journal('go', peerProgram('client-application'), [`-secret=${secret}`, ...goFlags]),
  (secret) => new Journal('python', commonPython, [sources.python, secret, 'python', 'beat', '30']),
  (secret) => new Journal('js', 'env', [...node, sources.js, secret, 'js', 'beat', '30']),
];

test('each example leaves a dead connection, and keeps its lock and events', { skip }, (t) =>
  withExamples(t, async ({ journal, link }) => {
    const before = link.connections();
    link.silence();
    await journal.works();
    assert.ok(link.connections() > before, `${journal.name} has connected again`);
    const { failedCalls: _, ...rest } = journal.harm();
    assert.deepEqual(rest, { locksLost: 0, watchEnds: [], eventsOutOfStep: 0 }, journal.name);
  }),
);

// With gRPC's own back-off, twelve attempts take more than four minutes.
test('each example keeps trying to connect while there is no endpoint', { skip }, (t) =>
  withExamples(t, async ({ journal, link }) => {
    const before = link.connections();
    link.refuse();
    await until(`${journal.name} has tried twelve times`, () => link.connections() >= before + 12);
  }),
);

/**
 * After `silence`, the open connections carry nothing, as if their node had died. New ones work.
 * After `refuse`, all are closed, as by a Service without endpoints.
 */
async function linkTo(port: number) {
  const sockets: Socket[] = [];
  let connections = 0;
  let isRefusing = false;
  const server = createServer((client) => {
    connections += 1;
    if (isRefusing) return void client.destroy();
    const member = connect(port, '127.0.0.1');
    for (const socket of [client, member]) sockets.push(socket.on('error', () => {}));
    client.pipe(member).pipe(client);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    url: `https://localhost:${(server.address() as AddressInfo).port}`,
    connections: () => connections,
    refuse(): void {
      isRefusing = true;
      for (const socket of sockets) socket.destroy();
    },
    silence(): void {
      for (const socket of sockets) socket.unpipe();
    },
    [Symbol.dispose](): void {
      for (const socket of sockets) socket.destroy();
      server.close();
    },
  };
}
