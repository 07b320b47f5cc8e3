import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterOf, hashOf, planOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { readEtcdBackup } from '../../api/backup/etcd-backup.ts';
import { memberPodTemplate } from '../../resources/member-pod.ts';
import { backupJob } from './backup-job.ts';

const withPods = (spec: object) => clusterOf({ podTemplate: { spec } });

function podsOf(spec: object): readonly object[] {
  const cluster = withPods(spec);
  const backup = readEtcdBackup({
    metadata: { name: 'nightly', namespace: 'db', uid: 'u' },
    spec: { clusterRef: 'main', destination: { pvc: { claimName: 'backups' } } },
  });
  const job = backupJob(backup, { cluster, image: 'etcd-ts:1', password: undefined });
  const member = memberPodTemplate(cluster, planOf(cluster, 'main-0', ['main-0']));
  return [member.spec ?? {}, job.spec?.template.spec ?? {}];
}

for (const setting of [
  { runtimeClassName: 'kata' },
  { hostUsers: false },
  { dnsPolicy: 'None', dnsConfig: { nameservers: ['192.0.2.53'] } },
  { dnsConfig: { options: [{ name: 'ndots', value: '2' }] } },
]) {
  test(`members and backups get ${Object.keys(setting).join(' and ')}`, () => {
    assert.deepEqual(
      podsOf(setting),
      podsOf({}).map((pod) => ({ ...pod, ...setting })),
    );
    assert.notEqual(hashOf(withPods(setting)), hashOf(withPods({})), 'the members restart');
  });
}

test('dnsPolicy None is refused without a name server', () => {
  assert.throws(() => withPods({ dnsPolicy: 'None' }), /None needs dnsConfig.nameservers/);
});
