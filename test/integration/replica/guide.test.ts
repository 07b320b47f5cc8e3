/** The commands of the guides for replicas, as they stand there, with free ports. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { freePort } from '../../support/network/ports.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import { missingPeers, peerProgram, repositoryRoot } from '../../support/processes/peers.ts';
import { etcdctlTls } from '../../support/processes/process-cluster.ts';
import { RunningCommand } from '../../support/processes/running-command.ts';
import { until } from '../../support/until.ts';
import { type Site, startSource } from './sites.ts';

const skip = missingPeers('etcd', 'etcdctl');
const pages = ['replica.md', 'running-a-replica.md', 'switching-to-a-replica.md', 'lost-source.md']
  .map((name) => readFileSync(join(repositoryRoot, 'docs/guides', name), 'utf8'))
  .join('\n');
const shown = Array.from(pages.matchAll(/```sh\n([\s\S]*?)```/g)).flatMap(([, block = '']) =>
  block
    .replace(/\\\n */g, '')
    .trim()
    .split('\n'),
);
const [trial, status, read, seed, server, follow, check, promote, force, ...untested] = shown;
const asShown = "the guide's commands have no flags for it";
const without = { tls: asShown, users: asShown };

async function shellFor(t: TestContext, source: Site) {
  const [client, peer] = [await freePort(), await freePort()];
  const url = `http://127.0.0.1:${client}`;
  const PATH = [dirname(etcdTs), dirname(peerProgram('etcdctl')), process.env['PATH']].join(':');
  const start = (line = '', ...more: readonly string[]): RunningCommand => {
    const own = line
      .replace('SOURCE', source.distantUrls)
      .replaceAll('12379', `${client}`)
      .replaceAll('12380', `${peer}`);
    const usesDefault = /replica (try|status|check|promote)/.test(line);
    const words = [own, ...more, usesDefault ? `--replica-endpoints=${url}` : ''].join(' ');
    const surroundings = { cwd: source.cluster.folder, env: { PATH } };
    const command = new RunningCommand('sh', ['-c', `exec ${words}`], surroundings);
    t.after(() => command[Symbol.asyncDispose]());
    return command;
  };
  const run = async (line = '', ...more: readonly string[]): Promise<string> => {
    const command = start(line, ...more);
    assert.equal(await command.ended(), 0, command.output);
    return command.output;
  };
  return { start, run, url };
}

test('the trial runs, goes on after a stop, and is promoted', { skip }, async (t) => {
  assert.deepEqual(untested, []);
  const source = await startSource(t, { kind: 'etcd', without });
  const { start, run, url } = await shellFor(t, source);
  await source.client().put('a', 'seeded');
  const first = start(trial);
  await first.waitFor('revision 2, 0 revisions behind');
  await until('a check', async () => /^verified +equal at revision 2/m.test(await run(status)));
  const role = /This is a replica of cluster \w+ \(http:..127.0.0.1:\d+\)/;
  assert.match((await run(`etcd-ts status --endpoints=${url}`)).replace(/\s+/g, ' '), role);
  assert.match(await (await fetch(`${url}/page.json`)).text(), role);
  assert.equal((await fetch(`${url}/readyz`)).status, 200);
  const rival = start(trial, '--dir=other');
  assert.equal(await rival.ended(), 1);
  assert.match(rival.output, /member has ended [^{]*address already in use/);
  assert.equal(await first.stop(), 0);
  await source.client().put('b', 'meanwhile');
  const second = start(trial);
  await second.waitFor('going on with the replica');
  await until('the change', async () => (await run(read)).includes('meanwhile'));
  await run(check);
  await run(promote);
  await second.waitFor('until Ctrl-C');
  await run(`etcdctl --endpoints=${url} put c own`);
  assert.equal(await second.stop(), 0);
});

test('a trial works with only a client certificate for a source with users', {
  skip,
}, async (t) => {
  const source = await startSource(t, { kind: 'etcd' });
  const { start, run } = await shellFor(t, source);
  const { caFile, client } = source.tls ?? assert.fail();
  const certificate = etcdctlTls(caFile, client);
  const running = start(trial, ...certificate);
  await running.waitFor('verified at');
  const own = running.output.match(/--replica-(cacert|cert|key|endpoints)=[^\s,']+/g) ?? [];
  await run('etcd-ts replica', 'status', ...certificate, ...own);
  await assert.rejects(run(read));
  assert.equal(await running.stop(), 0);
});

test('a replica is seeded, served and followed, and outlives its source', { skip }, async (t) => {
  const source = await startSource(t, { kind: 'etcd', without });
  const { start, run } = await shellFor(t, source);
  await run(seed);
  await start(server).waitFor('ready to serve');
  const follower = start(follow);
  await source.client().put('a', 'followed');
  await until('the change', async () => (await run(read)).includes('followed'));
  await source.cluster.member(0).kill('SIGKILL');
  assert.match(await run(force), /last revision from the source is 2/);
  assert.equal(await follower.ended(), 0);
});
