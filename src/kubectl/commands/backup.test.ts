import assert from 'node:assert/strict';
import { test } from 'node:test';
import { main, world } from '../../../test/support/operator/plugin-world.ts';
import { resources } from '../../operator/kubernetes-client/resources.ts';
import type { StoredObject } from '../cluster.ts';

const destination = { pvc: { claimName: 'backups' } };
const [one, two] = [{ recipients: ['age1one'] }, { recipientsSecretRef: { name: 'two' } }];

async function backupWith(flags: string, ...keys: readonly (object | undefined)[]) {
  const { api, put, plugin } = world();
  for (const [at, encryption] of keys.entries()) {
    const template = { destination, encryption };
    put('etcdBackupSchedule', `s${at}`, {
      spec: { clusterRef: 'main', schedule: '@daily', template },
    });
  }
  const said = await plugin(`backup --name=new --wait=false ${flags}`);
  const made = await api.get<StoredObject>(resources.etcdBackup, { ...main, name: 'new' });
  return { said, encryption: made?.spec?.['encryption'], annotations: made?.metadata?.annotations };
}

test("a backup to another place has the public keys of the cluster's schedules", async () => {
  for (const [flags, keys, expected] of [
    ['--to=pvc://other', [], undefined],
    ['--to=pvc://other', [undefined], undefined],
    ['--to=pvc://other', [one], one],
    ['--to=pvc://other', [undefined, two, two], two],
    ['--to=pvc://other --schedule=s1', [one, two], two],
  ] as const) {
    const { said, encryption } = await backupWith(flags, ...keys);
    assert.match(said, /^0 /);
    assert.deepEqual(encryption, expected);
  }
  assert.match((await backupWith('--to=pvc://other', one, two)).said, /^1 .*give --schedule/);
});

test('--unencrypted takes no key, and tells the operator that this is meant', async () => {
  for (const flags of ['--unencrypted --schedule=s0', '--unencrypted --to=pvc://other']) {
    const { encryption, annotations } = await backupWith(flags, one);
    assert.deepEqual([encryption, annotations], [undefined, { 'etcd-ts.dev/unencrypted': 'true' }]);
  }
});
