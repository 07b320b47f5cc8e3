/** `etcd-ts replica try` lets in no one that its source keeps out. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { statSync } from 'node:fs';
import * as http from 'node:http';
import * as https from 'node:https';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { freePorts } from '../../support/network/ports.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { RunningCommand } from '../../support/processes/running-command.ts';
import { outputOf, type Site, startSource, type Without } from './sites.ts';

const skip = missingPeers('etcd', 'etcdctl');
const why = 'only the ports are the subject';

async function sourceAndTrial(t: TestContext, without: Without) {
  const source = await startSource(t, {
    kind: 'etcd',
    without: { link: why, leases: why, ...without },
  });
  await source.client().put('secret', 'hunter2');
  const [port, dir] = [await freePorts(2), join(source.cluster.folder, 'trial')];
  const start = async (flags = source.flags()): Promise<RunningCommand> => {
    const own = [`--dir=${dir}`, `--replica-endpoints=http://127.0.0.1:${port}`];
    const trial = new RunningCommand(etcdTs, ['replica', 'try', ...flags, ...own]);
    t.after(() => trial[Symbol.asyncDispose]());
    await trial.waitFor('to check:');
    return trial;
  };
  return { source, port, dir, start };
}

/** A request that shows no certificate and verifies none. Undefined if it is cut off. */
async function get(url: string, headers = {}): Promise<http.IncomingMessage | undefined> {
  const options = { headers, agent: false, rejectUnauthorized: false };
  const request = (url.startsWith('https') ? https : http).get(url, options);
  const [response] = (await once(request, 'response').catch(() => [])) as [http.IncomingMessage?];
  return response?.resume();
}

async function isOpen(port: number, path: string): Promise<boolean> {
  const answers = await Promise.all(
    ['http', 'https'].map((scheme) => get(`${scheme}://127.0.0.1:${port}${path}`)),
  );
  return answers.some((one) => one?.statusCode === 200);
}

function read({ cluster }: Site, flags: readonly string[]) {
  return cluster.run('etcdctl', [...flags, 'get', '--consistency=s', 'secret']);
}

test('the trial of a source that demands certificates demands its own, in every run', {
  skip,
}, async (t) => {
  const { source, port, dir, start } = await sourceAndTrial(t, { users: why });
  for (const flags of [source.flags(), [`--endpoints=${source.urls}`]]) {
    const trial = await start(flags);
    assert.deepEqual(
      [await isOpen(port, '/version'), await isOpen(port + 1, '/members')],
      [false, false],
    );
    const printed = trial.output.match(/(?<=[ '])--(endpoints|cacert|cert|key)=[^\s']+/g) ?? [];
    assert.match(outputOf(await read(source, printed)), /hunter2/);
    assert.equal(await trial.stop(), 0);
  }
  assert.equal(statSync(join(dir, 'client.key')).mode & 0o077, 0);
});

test('the trial of a source with users closes its peer port too', { skip }, async (t) => {
  const { source, port, start } = await sourceAndTrial(t, { tls: why });
  await start();
  assert.equal(await isOpen(port + 1, '/members'), false);
  const urls = `http://127.0.0.1:${port}`;
  assert.match((await read(source, [`--endpoints=${urls}`])).stderr, /user name is empty/);
  assert.match(outputOf(await read(source, source.flags({ urls }))), /hunter2/);
});

test('the trial of an open source is open, but not to web pages', { skip }, async (t) => {
  const { port, start } = await sourceAndTrial(t, { tls: why, users: why });
  await start();
  assert.deepEqual(
    [await isOpen(port, '/version'), await isOpen(port + 1, '/members')],
    [true, true],
  );
  const url = `http://127.0.0.1:${port}/version`;
  const foreign = await get(url, { origin: 'https://page.example' });
  assert.deepEqual(
    [foreign?.statusCode, foreign?.headers['access-control-allow-origin']],
    [200, undefined],
  );
  assert.equal((await get(url, { host: 'page.example' }))?.statusCode, 421);
});
