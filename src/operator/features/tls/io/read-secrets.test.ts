import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CertificateWorld } from '../../../../../test/support/operator/certificate-model.ts';
import { clusterOf } from '../../../../../test/support/operator/operator-fixtures.ts';
import { OperatorCertificate } from './read-secrets.ts';

test('the operator keeps its certificate after the Secret is deleted', () => {
  const cluster = clusterOf({ tls: {} });
  const world = new CertificateWorld(cluster);
  while (world.pass() !== '');
  const seen = (): Parameters<OperatorCertificate['take']>[1] => ({
    secrets: [...world.secrets.values()],
    managed: undefined,
  });
  const certificate = new OperatorCertificate();
  assert.equal(certificate.for(cluster, 'main-0'), undefined);
  certificate.take(cluster, seen());
  const before = certificate.for(cluster, 'main-0');
  assert.equal(before?.certificate, world.text('main-server-tls'));

  world.secrets.delete('main-server-tls');
  certificate.take(cluster, seen());
  assert.deepEqual(certificate.for(cluster, 'main-0'), before);
  world.pass();
  certificate.take(cluster, seen());
  assert.notDeepEqual(certificate.for(cluster, 'main-0'), before);
});
