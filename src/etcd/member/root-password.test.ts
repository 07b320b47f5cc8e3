import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { EtcdClient } from '../../../test/support/etcd-client.ts';
import { configOf } from '../../../test/support/member/parsed-command.ts';
import { freePort } from '../../../test/support/network/ports.ts';
import { type Log, silentLog } from '../../base/log.ts';
import { messageWithCauses } from '../../base/text/error-text.ts';
import { type Environment, systemEnvironment } from './environment.ts';
import { initialRootPassword, type RootPassword } from './root-password.ts';
import { RunningMember } from './running-member.ts';

/** Real members. Whatever `host` they believe to listen on, their ports are on loopback. */
async function cluster(t: TestContext, size = 1) {
  const dir = mkdtempSync(join(tmpdir(), 'root-password-'));
  const cleanUp = new AsyncDisposableStack();
  cleanUp.defer(() => rmSync(dir, { recursive: true }));
  t.after(() => cleanUp.disposeAsync());
  const places: { name: string; port: number; peer: string }[] = [];
  for (let i = 0; i < size; i += 1) {
    const peer = `http://127.0.0.1:${await freePort()}`;
    places.push({ name: `m${i}`, port: await freePort(), peer });
  }
  return async (host: string, password?: string | RootPassword, index = 0) => {
    const { name, port, peer } = places[index] ?? assert.fail();
    const configAt = (address: string) =>
      configOf([
        `--name=${name}`,
        `--data-dir=${dir}/${name}`,
        '--bcrypt-cost=4',
        `--listen-client-urls=http://${address}:${port}`,
        `--advertise-client-urls=http://127.0.0.1:${port}`,
        `--listen-peer-urls=${peer}`,
        `--initial-advertise-peer-urls=${peer}`,
        `--initial-cluster=${places.map((one) => `${one.name}=${one.peer}`).join()}`,
      ]);
    const config = configAt('127.0.0.1');
    const warnings: string[] = [];
    const log: Log = { ...silentLog, warn: (text) => void warnings.push(text) };
    let opened: 'never' | 'secured' | 'unprotected' = 'never';
    const environment: Environment = {
      ...systemEnvironment,
      claim: () => systemEnvironment.claim(config, log),
      clientPorts: async (parts) => {
        const ports = await systemEnvironment.clientPorts({ ...parts, config });
        const listen = ports.listenForClients.bind(ports);
        ports.listenForClients = () => {
          opened = parts.state.current.auth.isEnabled ? 'secured' : 'unprotected';
          return listen();
        };
        return ports;
      },
    };
    const given = typeof password === 'string' ? () => password : password;
    const member = await RunningMember.start(configAt(host), log, environment, given);
    const client = new EtcdClient(`127.0.0.1:${port}`);
    const stop = (): Promise<void> => {
      client.close();
      return member.stop('at-once');
    };
    cleanUp.defer(stop);
    const ended = await Promise.race([member.serving, member.stopped]);
    const said = warnings.filter((text) => text.includes('ETCD_ROOT_PASSWORD')).join();
    return { member, client, stop, ended, opened, said };
  };
}

test('three new members enable authentication before any of them opens its port', async (t) => {
  const start = await cluster(t, 3);
  const members = await Promise.all([0, 1, 2].map((index) => start('0.0.0.0', 'secret', index)));
  for (const { opened, said, client } of members) {
    assert.deepEqual([opened, said], ['secured', '']);
    await assert.rejects(client.get('a', true), /user name is empty/);
  }
});

test('root has the password of the first start', async (t) => {
  const start = await cluster(t);
  await (await start('0.0.0.0', 'secret')).stop();
  const { client, opened, said } = await start('0.0.0.0', 'another');
  assert.deepEqual([opened, said], ['secured', '']);
  await assert.rejects(client.login('root', 'another'), /authentication failed/);
  await client.login('root', 'secret');
  await client.put('a', 'b');
});

test('a start that ended after it had added root is completed by the next', async (t) => {
  const start = await cluster(t);
  const first = await start('127.0.0.1');
  await first.member.replicatedLog.loop.propose({ authUserAdd: { name: 'root' } });
  await first.stop();
  assert.equal((await start('0.0.0.0', 'secret')).opened, 'secured');
});

test('a password that cannot be used ends the member with its port closed', async (t) => {
  const { ended, opened } = await (await cluster(t))('0.0.0.0', 'x'.repeat(73));
  assert.equal(opened, 'never');
  assert.ok(ended?.kind === 'failed');
  assert.match(messageWithCauses(ended.error), /cannot use ETCD_ROOT_PASSWORD.*72 bytes/);
});

test('on loopback and on a store with data, clients need no password, as in 0.3.0', async (t) => {
  const start = await cluster(t);
  const local = await start('127.0.0.1', 'secret');
  assert.match(local.said, /creates no user, because the member listens only on this machine/);
  await local.client.put('a', 'b');
  await local.stop();
  const exposed = await start('0.0.0.0', 'x'.repeat(73));
  assert.match(exposed.said, /creates no user, because the store already has data: any client/);
  assert.equal(await exposed.client.get('a'), 'b');
});

test('a founder closes restored data before it opens its port, until its cluster has formed', async (t) => {
  const start = await cluster(t);
  const startIn = (state: string, password: string) => {
    const env = { ETCDTS_FOUNDER_ROOT_PASSWORD_FILE: 'file', ETCDTS_FOUNDER_STATE: state };
    return start(
      '127.0.0.1',
      initialRootPassword(env, () => password),
    );
  };
  const settled = await startIn('existing', 'secret');
  await settled.client.put('a', 'b');
  await settled.stop();
  const failed = await startIn('new', '');
  assert.deepEqual([failed.opened, failed.ended?.kind], ['never', 'failed']);
  await failed.stop();
  const { opened, client } = await startIn('new', 'secret');
  assert.equal(opened, 'secured');
  await client.login('root', 'secret');
  assert.equal(await client.get('a'), 'b');
});
