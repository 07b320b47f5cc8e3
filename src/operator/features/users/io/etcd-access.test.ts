import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterOf } from '../../../../../test/support/operator/operator-fixtures.ts';
import { readEtcdUser } from '../../../api/users/etcd-user.ts';
import type { MemberClient } from '../../../member-client/member-client.ts';
import { desiredAccess } from '../desired-access.ts';
import { EtcdAccess } from './etcd-access.ts';

/** A fake etcd that counts its calls. */
class Etcd {
  revision = 5;
  isEnabled = true;
  password = 'right';
  asked: string[] = [];
  readonly client = {
    read: async ({ path }: { path: string }) => {
      this.asked.push(path.slice(path.lastIndexOf('/') + 1));
      return { enabled: this.isEnabled, authRevision: this.revision, roles: ['app'], perm: [] };
    },
    tryLogin: async ({ password }: { password: string }) => {
      this.asked.push('Authenticate');
      return password === this.password ? 'let in' : 'wrong password';
    },
  } as unknown as MemberClient;
}

const spec = { clusterRef: 'main', passwordSecretRef: { name: 'login' } };
const user = readEtcdUser({ metadata: { name: 'app', uid: 'u' }, spec });
const wanted = desiredAccess(clusterOf({}), [], [user]);

async function ask(access: EtcdAccess, etcd: Etcd): Promise<string> {
  etcd.asked = [];
  await access.ask(wanted, etcd.client, () => 'right');
  return etcd.asked.join(' ');
}

test('one query is enough while there are no outside changes', async () => {
  const [access, etcd] = [new EtcdAccess(), new Etcd()];
  assert.equal(await ask(access, etcd), 'AuthStatus RoleGet UserGet Authenticate');
  assert.equal(await ask(access, etcd), 'AuthStatus');
  access.changed({ do: 'grant-role', user: 'app', role: 'more' }, undefined);
  etcd.revision += 1;
  assert.equal(await ask(access, etcd), 'AuthStatus UserGet', 'only who was changed');
  etcd.revision += 1;
  assert.equal(
    await ask(access, etcd),
    'AuthStatus RoleGet UserGet Authenticate',
    'changed by hand',
  );
});

test('all is read again after an outage, which may have been a restore', async () => {
  const [access, etcd] = [new EtcdAccess(), new Etcd()];
  await ask(access, etcd);
  access.lose();
  assert.equal(await ask(access, etcd), 'AuthStatus RoleGet UserGet Authenticate');
});

test('a rejected password counts as different until it is set', async () => {
  const [access, etcd] = [new EtcdAccess(), new Etcd()];
  etcd.password = 'stolen';
  await ask(access, etcd);
  assert.equal(access.stateOf('app', 'right').kind, 'other');
  const secret = { name: 'login', key: 'password', isOurs: false };
  access.changed({ do: 'set-password', user: 'app', secret }, 'right');
  assert.equal(access.stateOf('app', 'right').kind, 'current');
});

test('no password is checked or proven while authentication is off', async () => {
  const [access, etcd] = [new EtcdAccess(), new Etcd()];
  etcd.isEnabled = false;
  assert.equal(await ask(access, etcd), 'AuthStatus RoleGet UserGet');
  assert.equal(access.stateOf('app', 'right').kind, 'current');
  assert.ok(!access.isProven('app', 'right'));
});
