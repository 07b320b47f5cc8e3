import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FormedCluster } from '../../../test/support/operator/formed-cluster.ts';
import { KubernetesError } from '../kubernetes-client/kubernetes-client.ts';
import { resources } from '../kubernetes-client/resources.ts';

const away = new KubernetesError(500, 'InternalError', 'the key service is away');

for (const what of ['read', 'written'] as const) {
  test(`members are healed while Secrets cannot be ${what}`, async () => {
    await using formed = await FormedCluster.start({ size: 3, fastFailover: { enabled: false } });
    const { server } = formed;
    let isAway = true;
    server.refuseGet = ({ kind }) => {
      if (isAway && what === 'read' && kind === 'Secret') throw away;
    };
    server.refuse = (write) => {
      if (isAway && what === 'written' && / Secret /.test(write)) throw away;
    };
    const reasonOf = (type: string): string | undefined =>
      formed.status?.conditions.find((one) => one.type === type)?.reason;

    formed.change({ tls: {}, auth: { enabled: true } });
    const reason = what === 'read' ? 'SecretUnreadable' : 'SecretUnwritable';
    await formed.passUntil('TLSReady says it', () => reasonOf('TLSReady') === reason, 500);
    server.remove(resources.statefulSet, { namespace: 'db', name: 'main-1' });
    await formed.passUntil('the workload is back', () => formed.workload('main-1'), 500);
    assert.equal(reasonOf('TLSReady'), reason);

    isAway = false;
    const isMade = (name: string) => server.objects.has(`/api/v1/namespaces/db/secrets/${name}`);
    await formed.passUntil(
      'the Secrets are made',
      () => ['main-peer-tls', 'main-server-tls', 'main-operator-user'].every(isMade),
      500,
    );
  });
}
