/** `etcd-ts db reset-root`, with real members and etcdctl. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { encodeHash, PasswordHasher } from '../../../src/etcd/state/auth/password-hasher.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import { missingPeers, peerProgram } from '../../support/processes/peers.ts';
import { withCluster } from '../../support/processes/process-cluster.ts';
import { withUp } from '../../support/processes/up-cluster.ts';
import { until } from '../../support/until.ts';

const limit = { skip: missingPeers('etcd', 'etcdctl'), timeout: 600_000 };
const run = promisify(execFile);

async function reset(dataDir: string, password: string): Promise<string> {
  const running = run(etcdTs, ['db', 'reset-root', dataDir, '--root-password-file=-']);
  running.child.stdin?.end(password);
  return (await running).stdout;
}

async function inShell(line: string): Promise<string> {
  const PATH = [dirname(peerProgram('etcdctl')), dirname(etcdTs), process.env['PATH']].join(':');
  return (await run('sh', ['-c', line], { env: { ...process.env, PATH } })).stdout.trim();
}

test('a follower resets root for its whole cluster, Go etcd included', limit, async (t) => {
  await withCluster(t, { size: 2, kinds: ['etcd-ts', 'etcd'] }, async (cluster) => {
    const [ours, theirs] = [cluster.member(0), cluster.member(1)];
    const { dataDir } = ours.config;
    await cluster.lead(theirs);
    await assert.rejects(reset(dataDir, 'new'), /there is no user root/);
    for (const line of ['put a 1', 'user add root:lost', 'auth enable'])
      await cluster.etcdctl(...line.split(' '));
    await assert.rejects(reset(dataDir, ''), /the password is empty/);
    assert.equal(await reset(dataDir, 'nëw word\n'), 'Password updated\n');

    // Neither a request from an old copy of the volume counts, nor a log that quotes one.
    const path = join(dataDir, 'member', 'reset-root.request');
    const hashedPassword = encodeHash(await new PasswordHasher({ cost: 4 }).hash('lost'));
    for (const text of [
      JSON.stringify({ hashedPassword, expiresMs: 1 }),
      JSON.stringify({ level: 'info', hashedPassword, expiresMs: Number.MAX_SAFE_INTEGER }),
      '',
    ]) {
      writeFileSync(path, text);
      await until('the member has dropped the request', () => !existsSync(path));
    }
    for (const { endpoint } of cluster.members) {
      const get = `etcdctl --endpoints=${endpoint} --dial-timeout=60s get a --print-value-only`;
      assert.equal(await inShell(`${get} --user 'root:nëw word'`), '1');
      await assert.rejects(inShell(`${get} --user root:lost`), /authentication failed/);
      await assert.rejects(inShell(get), /user name is empty/);
    }

    await theirs.kill('SIGKILL');
    await assert.rejects(reset(dataDir, 'other'), /the member reaches no quorum/);
    await ours.kill('SIGKILL');
    await assert.rejects(reset(dataDir, 'other'), /no member is running on/);
  });
});

test('up heals lost passwords, and names the reset when every Secret is gone', limit, async () => {
  const spec = ['tls: { peer: {}, client: { clientCertAuth: true } }', 'auth: { enabled: true }'];
  await withUp(
    3,
    async (up) => {
      const secrets = join(up.folder, 'data', 'secrets');
      const asRoot = (words: string): Promise<string> =>
        until(`root can ${words}`, () => {
          const { phase, client } = up.status();
          const isReady = phase === 'Healthy' && client?.passwordFile !== undefined;
          return isReady && inShell(`${client.command} ${words}`);
        });
      await asRoot('put a 1');
      assert.doesNotMatch(up.outputTail(200), /turn authentication on|rejects the operator/);
      for (const name of ['up-root', 'up-operator-user'])
        rmSync(join(secrets, name), { recursive: true });
      await until('root has a Secret', () => existsSync(join(secrets, 'up-root', 'password')));
      await asRoot('put b 2');

      await up.stop();
      rmSync(secrets, { recursive: true });
      await up.run([]);
      const command = await until('the reset is named', () => {
        const named = /mkdir -p .* reset-root \S+up-\d\/data --root-password-file \S+password/;
        return up.status().phase === 'Degraded' && named.exec(up.outputTail(200))?.[0];
      });
      const pids = () => up.status().members.map(({ pid }) => pid);
      const before = pids();
      assert.equal(await inShell(command), 'Password updated');
      assert.equal(await asRoot('get a c --print-value-only'), '1\n2');
      assert.deepEqual(pids(), before);
      assert.equal(readFileSync(join(secrets, 'up-root', 'password'), 'utf8'), 'PASSWORD');
    },
    spec,
  );
});
