/** What real clients and the log and metrics say when a member ends something by its own choice. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { freePort } from '../support/network/ports.ts';
import { missingPeers, peerProgram } from '../support/processes/peers.ts';
import { withCluster } from '../support/processes/process-cluster.ts';
import { until } from '../support/until.ts';

const skip = missingPeers('etcd', 'etcdctl');

/** Returns a function that waits for words in the program's output, and returns all of it. */
function start(t: TestContext, program: 'etcd' | 'etcdctl', ...args: readonly string[]) {
  const child = spawn(peerProgram(program), args);
  t.after(() => child.kill('SIGKILL'));
  let text = '';
  for (const pipe of [child.stdout, child.stderr])
    pipe.on('data', (chunk) => (text += String(chunk)));
  return (words: RegExp) => until(`${program} says ${words}`, () => words.test(text) && text);
}

test("a watcher behind grpc-proxy gets an error when the shared stream's user is deleted", {
  skip,
}, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'endings-'));
  t.after(() => rmSync(folder, { recursive: true, maxRetries: 5 }));
  await withCluster(t, { size: 1, flags: ['--bcrypt-cost=4'] }, async (cluster) => {
    const member = cluster.member(0);
    const proxy = `127.0.0.1:${await freePort()}`;
    const addresses = [`--endpoints=${member.endpoint}`, `--listen-addr=${proxy}`];
    const proxySays = start(t, 'etcd', 'grpc-proxy', 'start', ...addresses, `--data-dir=${folder}`);
    await proxySays(/started gRPC proxy/);
    for (const name of ['root', 'old']) {
      await cluster.etcdctl('user', 'add', `${name}:secret`);
      await cluster.etcdctl('user', 'grant-role', name, 'root');
    }
    for (const key of ['root', 'old']) await cluster.etcdctl('put', key, 'before');
    await cluster.etcdctl('auth', 'enable');
    const watchAs = async (name: string) => {
      const says = start(
        t,
        'etcdctl',
        `--endpoints=${proxy}`,
        `--user=${name}:secret`,
        'watch',
        '--rev=1',
        name,
      );
      await says(/before/);
      return says;
    };
    await watchAs('old');
    const otherSays = await watchAs('root');
    await cluster.etcdctl('--user=root:secret', 'user', 'delete', 'old');
    await otherSays(/required revision has been compacted/);

    await member.logs(/"reason":"user-deleted","remote":"127.0.0.1:\d+".*its user was deleted/);
    const metrics = await (await fetch(`${member.clientUrl}/metrics`)).text();
    assert.match(metrics, /^etcd_ts_endings_total{reason="user-deleted"} [1-9]/m);
    assert.match(metrics, /^etcd_ts_endings_total{reason="too-many-resets"} 0$/m);
  });
});

test(
  "etcdctl's watch outlasts the start of authentication only with a login, and ends with its role",
  { skip },
  (t) =>
    withCluster(t, { size: 1, flags: ['--bcrypt-cost=4'] }, async (cluster) => {
      const asRoot = (...args: readonly string[]) => cluster.etcdctl('--user=root:secret', ...args);
      for (const name of ['root', 'ann']) {
        await cluster.etcdctl('user', 'add', `${name}:secret`);
        await cluster.etcdctl('user', 'grant-role', name, 'root');
      }
      await cluster.etcdctl('put', 'key', 'public');
      const watch = [`--endpoints=${cluster.endpoints}`, 'watch', '--rev=1', 'key'];
      const strangerSays = start(t, 'etcdctl', ...watch);
      const annSays = start(t, 'etcdctl', '--user=ann:secret', ...watch);
      for (const says of [strangerSays, annSays]) await says(/public/);

      await cluster.etcdctl('auth', 'enable');
      await asRoot('put', 'key', 'for-users');
      await annSays(/for-users/);
      assert.doesNotMatch(await strangerSays(/watch is canceled by the server/), /for-users/);

      await asRoot('user', 'revoke-role', 'ann', 'root');
      await asRoot('put', 'key', 'for-root');
      assert.doesNotMatch(await annSays(/watch is canceled by the server/), /for-root/);
      await cluster.member(0).logs(/"reason":"watch-denied"/);
    }),
);
