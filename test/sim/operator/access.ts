/** What people do to a cluster's users, and what must hold once they stop. */

import assert from 'node:assert/strict';
import { utf8Bytes } from '../../../src/base/bytes.ts';
import { userRecordRole } from '../../../src/base/reports/reserved-users.ts';
import { readEtcdBackup } from '../../../src/operator/api/backup/etcd-backup.ts';
import { rootSecret } from '../../../src/operator/api/cluster/users.ts';
import { conditionIn } from '../../../src/operator/api/conditions.ts';
import { backupJob } from '../../../src/operator/features/backup/backup-job.ts';
import { sourceOf } from '../../../src/operator/features/backup/io/backup-reconciler.ts';
import { operatorSecret } from '../../../src/operator/features/users/desired-access.ts';
import type { Declared } from '../../../src/operator/features/users/parse-declared.ts';
import { OwnUsers } from '../../../src/replica/users/plan.ts';
import type { World } from './cluster-model.ts';

const clusterRef = 'main';

/** Changes to EtcdUsers, EtcdRoles and Secrets, and by hand to etcd. `at` is 0 or 1. */
export const accessChanges: Readonly<Record<string, (world: World, at: number) => void>> = {
  'declare a user': (world, at) => {
    const { api, random } = world;
    const [name, role] = [`user-${at}`, `role-${at}`];
    if (api.get('EtcdUser', name)?.metadata?.deletionTimestamp !== undefined) return;
    if (api.get('EtcdRole', role)?.metadata?.deletionTimestamp !== undefined) return;
    const permissions = [{ prefix: `/${random.below(3)}/`, access: 'Read' }];
    api.apply({ kind: 'EtcdRole', metadata: { name: role }, spec: { clusterRef, permissions } });
    // The Secret may not exist yet: the user's status then says how to create it.
    const login = random.below(4) > 0 && { passwordSecretRef: { name } };
    api.apply({
      kind: 'EtcdUser',
      metadata: { name },
      spec: { clusterRef, roles: [role], ...login },
    });
  },
  'delete a user': ({ api }, at) => {
    api.delete('EtcdUser', `user-${at}`);
    api.delete('EtcdRole', `role-${at}`);
  },
  'change a password': (world, at) => world.api.putPassword(`user-${at}`, `new-${world.nextId()}`),
  'change the password of root': (world) => {
    if (world.api.get('Secret', 'main-root'))
      world.api.putPassword('main-root', `new-${world.nextId()}`);
  },
  'delete the Secret of the operator': ({ api, cluster }) =>
    api.delete('Secret', operatorSecret(cluster).name),
  'delete both password Secrets': ({ api, cluster }) => {
    for (const { name } of [operatorSecret(cluster), rootSecret(cluster)])
      api.delete('Secret', name);
  },
  'etcdctl user delete': ({ auth, hasQuorum }, at) => {
    if (hasQuorum) auth.setUser(`user-${at}`, undefined);
  },
  'etcdctl role delete': ({ auth, hasQuorum }, at) => {
    if (hasQuorum) auth.setRole(`role-${at}`, undefined);
  },
};

/** `kubectl etcd reset-root`. Returns false if it changes nothing in etcd. */
export function resetRoot(world: World): boolean {
  const { api, auth, cluster } = world;
  const { name } = rootSecret(cluster);
  if (api.get('Secret', name) === undefined) api.putPassword(name, `reset-${world.nextId()}`);
  const [root, password] = [auth.users.get('root'), api.passwordIn(name)];
  if (!world.hasQuorum || root === undefined || root.password === password) return false;
  auth.setUser('root', { ...root, password });
  return true;
}

/** A Job that the operator would create now must be able to log in, if etcd asks for that. */
export function checkBackupLogin({ api, auth, cluster }: World): void {
  const spec = { clusterRef, destination: { pvc: { claimName: 'backups' } } };
  const stored = { metadata: { namespace: 'db', name: 'now' }, spec };
  const backup = readEtcdBackup(stored);
  const deps = { clusterOf: () => cluster, imageOf: () => 'etcd-ts' };
  const source = sourceOf(deps, backup);
  assert.ok(!('reason' in source), `no backup can start: ${JSON.stringify(source)}`);
  const { containers = [], volumes = [] } = backupJob(backup, source).spec?.template.spec ?? {};
  const variable = (name: string) => containers[0]?.env?.find((one) => one.name === name);
  const secret = variable('ETCDCTL_PASSWORD')?.valueFrom?.secretKeyRef?.name;
  for (const name of [secret, ...volumes.map((one) => one.secret?.secretName)])
    assert.ok(!name || api.get('Secret', name), `a backup's pod lacks Secret ${name}`);
  const [name, password] = [variable('ETCDCTL_USER')?.value, api.passwordIn(secret ?? '')];
  const isLetIn = !auth.isEnabled || (name && password && auth.isRoot({ name, password }));
  assert.ok(isLetIn, 'a backup cannot log in');
}

export function checkAccess(world: World): void {
  const { api, auth, cluster } = world;
  const { users, roles } = api.declared();
  checkStandbyNames(world);
  assert.equal(auth.isEnabled, cluster.spec.auth?.enabled ?? auth.isEnabled, 'authentication');
  const told = conditionIn(cluster.status, 'AuthReady');
  if (cluster.spec.auth) assert.equal(told?.status, 'True', 'AuthReady');
  assert.equal(told?.reason === 'Enabled', auth.isEnabled, 'what AuthReady says of authentication');
  const isCalledOpen = cluster.status?.warnings.some((text) => text.includes('may read and write'));
  assert.ok(!(auth.isEnabled && isCalledOpen), 'a warning says that every client may write');
  const canLogIn = (one: Declared) =>
    one.kind === 'EtcdRole' ||
    one.passwordSecretRef !== undefined ||
    !auth.isEnabled ||
    cluster.spec.tls?.client?.clientCertAuth === true;
  for (const one of [...users, ...roles]) {
    const { metadata, status } = one;
    assert.equal(metadata.isBeingDeleted, false, `${metadata.name} keeps its finalizer`);
    const reason = canLogIn(one) ? 'AsDeclared' : 'NoCredentials';
    assert.equal(status?.conditions[0]?.reason, reason, JSON.stringify(status));
  }
  for (const { userName, roles: wanted, passwordSecretRef } of users) {
    const user = auth.users.get(userName);
    assert.deepEqual(user?.roles, wanted, `the roles of ${userName}`);
    // No password can be checked while authentication is off.
    const password = passwordSecretRef && api.passwordIn(passwordSecretRef.name);
    if (auth.isEnabled) assert.equal(user?.password, password, `the password of ${userName}`);
  }
  // A cluster that declares nothing is not asked for its users.
  for (const name of cluster.spec.auth ? auth.users.keys() : []) {
    const isDeclared = users.some(({ userName }) => userName === name);
    assert.ok(isDeclared || !name.startsWith('user-'), `${name} was deleted, and is back`);
  }
  for (const { roleName, permissions } of roles) {
    const keys = auth.roles.get(roleName)?.map(({ key }) => Buffer.from(key).toString());
    assert.deepEqual(
      keys,
      permissions.map(({ prefix }) => prefix),
      `the keys of ${roleName}`,
    );
  }
}

/** The follower's own code must find a standby's names declared, and no role after a promotion. */
function checkStandbyNames({ api, auth, replica }: World): void {
  if (replica.stored === undefined) return;
  const { users, roles } = api.declared();
  const list = {
    name: utf8Bytes(userRecordRole),
    keyPermission: auth.roles.get(userRecordRole) ?? [],
  };
  const own = new OwnUsers({ authRevision: 1, isEnabled: false, users: [], roles: [list] });
  for (const { userName } of replica.isActive ? users : [])
    assert.equal(own.ownerOf(['user', userName]), 'declared', `the follower copies ${userName}`);
  for (const { roleName } of roles) {
    const isListed = own.ownerOf(['role', roleName]) === 'declared';
    assert.equal(isListed, replica.isActive, `whether ${roleName} is listed`);
  }
}
