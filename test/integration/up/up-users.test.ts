/** EtcdUsers and EtcdRoles in a manifest of `etcd-ts up`. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import { freePorts } from '../../support/network/ports.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import { patienceMs, until } from '../../support/until.ts';

const skip = process.env['SERVER'] === 'etcd' ? 'a program of etcd-ts only' : false;
const run = promisify(execFile);

const head = 'apiVersion: etcd-ts.dev/v1alpha1';
const cluster = `${head}
kind: EtcdCluster
metadata: {name: main}
spec: {size: 1, auth: {enabled: true}}
`;
const role = (access: string): string => `---
${head}
kind: EtcdRole
metadata: {name: app}
spec: {clusterRef: main, permissions: [{prefix: /app/, access: ${access}}]}
`;
const user = `---
${head}
kind: EtcdUser
metadata: {name: ann}
spec: {clusterRef: main, roles: [app], passwordSecretRef: {name: ann-login}}
`;

/** A folder for `up`, whose cluster ends with the test. */
async function shellIn(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), 'up-users-'));
  const type = async (line: string): Promise<string> => {
    const { stdout } = await run('sh', ['-c', line], { cwd: folder, timeout: patienceMs });
    return stdout;
  };
  t.after(async () => {
    await type(`'${etcdTs}' down`);
    rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
  });
  const write = (...parts: readonly string[]): void =>
    writeFileSync(join(folder, 'main.yaml'), cluster + parts.join(''));
  const as = async (login: string, command: string): Promise<string> =>
    await type(`'${etcdTs}' ctl --user '${login}' ${command}`).catch(
      (error: Error) => error.message,
    );
  const up = `'${etcdTs}' up -d -f main.yaml --port ${await freePorts(30)}`;
  return { folder, type, write, as, up };
}

test("the manifest's users and roles stay as declared, across a restart too", {
  skip,
}, async (t) => {
  const { type, write, as, up } = await shellIn(t);
  write(role('ReadWrite'), user);
  const said = await type(up);
  const [, secret = ''] = /^EtcdUser ann: Secret ann-login does not exist: (.*)$/m.exec(said) ?? [];
  const status = await type(`'${etcdTs}' status`);
  assert.match(status, /^The manifest is NOT fully applied/);
  assert.ok(
    status.includes(`! EtcdUser ann: Secret ann-login does not exist: ${secret}\n`),
    status,
  );
  await type(secret.replace('PASSWORD', "'a b'"));
  await until('ann writes', async () => (await as('ann:a b', 'put /app/x 1')) === 'OK\n');
  await until('the status is clean', async () =>
    (await type(`'${etcdTs}' status`)).startsWith('The cluster is healthy'),
  );
  assert.match(await as('ann:a b', 'put /other 1'), /permission denied/);

  write(role('Read'), user);
  await until('ann only reads', async () => /denied/.test(await as('ann:a b', 'put /app/y 2')));
  assert.match(await as('ann:a b', 'put /app/x 2'), /permission denied/);
  assert.equal(await as('ann:a b', 'get /app/x'), '/app/x\n1\n');

  await type(`'${etcdTs}' down`);
  write(role('Read'));
  await type(up);
  await until('ann is gone', async () => /failed/.test(await as('ann:a b', 'get /app/x')));
  write();
  await until(
    'the role and the list of managed users are gone too',
    async () => (await type(`'${etcdTs}' ctl role list`)) === '',
  );
  const users = await type(`'${etcdTs}' ctl user list`);
  assert.deepEqual(users, 'etcd-ts-operator\nroot\n');
});

test('a restore in place brings back no deleted EtcdUser or EtcdRole', { skip }, async (t) => {
  const { folder, type, write, as, up } = await shellIn(t);
  const ctl = (command: string) => type(`'${etcdTs}' ctl ${command}`).catch(() => '');
  const kept = role('Read').replace('name: app', 'name: kept');
  write(role('ReadWrite'), kept, user);
  const [, secret = ''] = /ann-login does not exist: (.*)$/m.exec(await type(up)) ?? [];
  await type(secret.replace('PASSWORD', 'a'));
  await until('ann writes', async () => (await as('ann:a', 'put /app/x saved')) === 'OK\n');
  await type(`e='${etcdTs}'; "$e" ctl user add bob:b && "$e" ctl user grant-role bob app`);
  await ctl('role add by-hand');
  await type(`'${etcdTs}' backup save backups/`);
  write(kept);
  await until('the role is gone', async () => /denied/.test(await as('bob:b', 'get /app/x')));
  await ctl('del /app/x');

  const id = /Cluster ?ID\W+(\d+)/i.exec(await ctl('endpoint status -w fields'))?.[1] ?? '';
  const replaces = BigInt(id).toString(16);
  const restore = `restore: {replaces: "${replaces}", path: ${folder}/backups, latest: true}`;
  writeFileSync(
    join(folder, 'main.yaml'),
    cluster.replace('size: 1', `size: 1, ${restore}`) + kept,
  );
  await until('it is restored', async () => (await ctl('get /app/x')).includes('saved'));
  const log = readFileSync(join(folder, '.etcd-ts', 'main-0.log'), 'utf8');
  assert.match(log, /user "ann" is left out/);
  assert.equal(await ctl('user list'), 'bob\netcd-ts-operator\nroot\n');
  assert.equal(await ctl('role list'), 'by-hand\netcd-ts-managed-users\nkept\n');
  assert.match(await as('bob:b', 'get /app/x'), /permission denied/);
});

test('a misspelt user is refused by name before anything starts', { skip }, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'up-users-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const wrong = user.replace('roles:', 'role:');
  writeFileSync(join(folder, 'main.yaml'), cluster + wrong);
  const started = run(etcdTs, ['up', '-f', 'main.yaml'], { cwd: folder, timeout: patienceMs });
  await assert.rejects(started, /EtcdUser ann: spec\.role is not a field: write roles/);
});
