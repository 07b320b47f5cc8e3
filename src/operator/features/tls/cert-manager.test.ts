import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CertificateWorld } from '../../../../test/support/operator/certificate-model.ts';
import { clusterOf, startMs } from '../../../../test/support/operator/operator-fixtures.ts';
import { issueCertificate } from '../../../base/x509/issue-certificate.ts';

const dayMs = 86_400_000;
const life = (days: number) => ({
  notBefore: new Date(startMs),
  notAfter: new Date(startMs + days * dayMs),
  serial: Uint8Array.of(1),
  forClients: true,
});
const issuer = issueCertificate({
  ...life(999),
  subject: { commonName: 'ca' },
  hosts: [],
  isAuthority: true,
});
const leaf = issueCertificate({
  ...life(90),
  subject: { commonName: 'm' },
  hosts: ['*.main-peer.db.svc'],
  issuer,
});
const managed = { provider: 'cert-manager.io', certManager: { issuerRef: { name: 'ours' } } };
const failed = { type: 'Issuing', status: 'False', message: 'the issuer refuses' };

function planOn(
  day: number,
  peer: object,
  conditions: readonly object[] = [],
  ca = issuer.certPem,
) {
  const world = new CertificateWorld(clusterOf({ tls: { peer } }));
  world.nowMs += day * dayMs;
  const certificate = { metadata: { name: 'main-peer-tls' }, status: { conditions } };
  world.managed = [certificate];
  world.put('main-peer-tls-issued', {
    'tls.crt': leaf.certPem,
    'tls.key': leaf.keyPem,
    'ca.crt': ca,
  });
  return world.plan();
}

test('an issuer that gives no CA is named as the cause', () => {
  assert.match(planOn(1, managed, [], '').problem?.message ?? '', /ca\.crt .*ACME/);
});

test('a failed renewal is reported in the words of cert-manager, and the certificate is used', () => {
  const { problem, writes } = planOn(61, managed, [failed]);
  assert.equal(problem?.reason, 'RenewalFailed');
  assert.match(problem.message, /expires on .*the issuer refuses/);
  assert.equal(writes.length, 1);
  assert.match(
    planOn(91, managed, [failed]).problem?.message ?? '',
    /expired on .*the issuer refuses/,
  );
});

test('a certificate that is not renewed is reported before it expires', () => {
  for (const peer of [managed, { provider: 'secret', secret: { name: 'main-peer-tls-issued' } }]) {
    assert.deepEqual(
      [61, 76].map((day) => planOn(day, peer).problem?.reason),
      [undefined, 'Expiring'],
    );
  }
});
