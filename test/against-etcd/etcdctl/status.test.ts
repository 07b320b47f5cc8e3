/** The output and exit code of `etcd-ts status` on real members. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { freePort } from '../../support/network/ports.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import { type CommandResult, withCluster } from '../../support/processes/process-cluster.ts';
import { QuotaFile } from '../../support/processes/quota-file.ts';
import { until } from '../../support/until.ts';

function status(cwd: string, ...args: readonly string[]): Promise<CommandResult> {
  const { PATH = '', HOME = '' } = process.env;
  const options = { cwd, env: { PATH, HOME }, timeout: 120_000 };
  return new Promise((resolve) => {
    execFile(etcdTs, ['status', ...args], options, (error, stdout, stderr) => {
      const code = error === null ? 0 : typeof error.code === 'number' ? error.code : -1;
      resolve({ code, stdout, stderr });
    });
  });
}

const patience = '--command-timeout=30s';

test('a cluster is found through any member, and an unreachable member is named', async (t) => {
  await withCluster(t, { size: 3 }, async (cluster) => {
    const [first, , third] = [cluster.member(0), cluster.member(1), cluster.member(2)];
    await cluster.leader();
    const healthy = await until('all three are healthy', async () => {
      const seen = await status(cluster.folder, `--endpoints=${first.endpoint}`, patience);
      if (seen.code === 0) return seen;
      throw new Error(seen.stdout + seen.stderr);
    });
    assert.match(healthy.stdout, /^The cluster is healthy: 3 of 3 members serve, m\d leads, rev/);
    for (const line of healthy.stdout.split('\n')) assert.ok(line.length <= 80, line);
    for (const name of ['m1', 'm2', 'm3'])
      assert.match(healthy.stdout, new RegExp(`^${name} `, 'm'));

    await third.kill('SIGKILL');
    const away = await until('the third is missed and the others lead on', async () => {
      const seen = await status(
        cluster.folder,
        `--endpoints=${first.endpoint}`,
        patience,
        '-w=json',
      );
      const view = JSON.parse(seen.stdout) as { readonly leader: unknown };
      return seen.code === 1 && view.leader !== null && seen;
    });
    const view = JSON.parse(away.stdout) as {
      readonly healthy: boolean;
      readonly problems: readonly { readonly what: string; readonly next: string }[];
    };
    assert.equal(view.healthy, false);
    const [problem, ...more] = view.problems;
    assert.deepEqual(more, []);
    assert.match(problem?.what ?? '', /^m3 does not answer at .*: connect ECONNREFUSED/);
  });
});

test('without --endpoints it uses this folder’s cluster, and no answer counts as a problem', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'status-'));
  try {
    const endpoint = `http://127.0.0.1:${await freePort()}`;
    mkdirSync(join(folder, '.etcd-ts'));
    const text = JSON.stringify({ phase: 'Running', endpoints: [endpoint] });
    writeFileSync(join(folder, '.etcd-ts/status.json'), text);
    const seen = await status(folder, '--command-timeout=10s');
    assert.equal(seen.code, 1, seen.stderr);
    assert.match(seen.stdout, /^! the cluster cannot be reached: http:.*: connect ECONNREFUSED/);
    assert.ok(seen.stdout.includes(endpoint), seen.stdout);
    assert.match(seen.stdout, /→ check that the members are running/);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
});

test('a prefix that is nearly full is named, and one with room is not', async (t) => {
  using file = new QuotaFile('quotas: [{prefix: /blue/, size: 64Ki}, {prefix: /red/, size: 64Ki}]');
  await withCluster(t, { size: 1, flags: [file.flag] }, async (cluster) => {
    await cluster.etcdctl('put', '/blue/a', 'x'.repeat(56_000));
    await cluster.etcdctl('put', '/red/a', 'x');
    const endpoints = `--endpoints=${cluster.member(0).endpoint}`;
    const { stdout } = await until('a warning', async () => {
      const seen = await status(cluster.folder, endpoints, patience);
      return seen.stdout.includes('/blue/') && seen;
    });
    assert.match(stdout, /the prefix \/blue\/ is at 8\d% of its quota/);
    assert.doesNotMatch(stdout, /\/red\//);
  });
});
