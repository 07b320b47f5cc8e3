import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { CertificateWorld } from '../../../../test/support/operator/certificate-model.ts';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { rounds } from '../../../../test/support/rounds.ts';
import { seededRandom } from '../../../base/random.ts';

const day = 86_400_000;
const both = { peer: { provider: 'auto' }, client: { provider: 'auto', clientCertAuth: true } };

function settledWorld(tls: object = both): CertificateWorld {
  const world = new CertificateWorld(clusterOf({ tls }));
  for (let pass = 0; pass < 3; pass += 1) world.pass();
  assert.equal(world.pass(), '');
  return world;
}

test('the authorities come first, then what they sign, and then nothing is left to do', () => {
  const world = new CertificateWorld(clusterOf({ tls: both }));
  assert.equal(world.pass(), 'main-peer-ca, main-client-ca');
  assert.equal(world.pass(), 'main-peer-tls, main-server-tls, main-client-tls');
  assert.equal(world.pass(), '');
  assert.equal(world.plan().problem, undefined);
});

test('openssl strictly verifies the certificates for every name that clients dial', (t) => {
  const world = settledWorld({
    peer: {},
    client: { commonName: 'app', extraNames: ['etcd.example.com', '10.9.8.7'] },
    clusterDomain: 'k8s.example',
  });
  const folder = mkdtempSync(join(tmpdir(), 'plan-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const verify = (name: string, ...words: readonly string[]): string => {
    writeFileSync(join(folder, 'leaf'), world.text(name));
    writeFileSync(join(folder, 'ca'), world.text(name, 'caBundle'));
    const time = ['-attime', String(Math.floor(world.nowMs / 1_000))];
    const files = ['-CAfile', join(folder, 'ca'), join(folder, 'leaf')];
    const options = ['verify', '-x509_strict', ...time, ...words, ...files];
    return execFileSync('openssl', options, { encoding: 'utf8', stdio: 'pipe' });
  };
  const hosts = [
    'main',
    'main.db',
    'main.db.svc',
    'main.db.svc.k8s.example',
    'main-0-0.main-peer.db.svc',
    'main-12-0.main-peer.db.svc.k8s.example',
    'localhost',
    'etcd.example.com',
  ];
  for (const host of hosts) {
    const name = ['-verify_hostname', host];
    assert.match(verify('main-server-tls', '-purpose', 'sslserver', ...name), /OK/, host);
  }
  for (const address of ['127.0.0.1', '::1', '10.9.8.7']) {
    assert.match(verify('main-server-tls', '-verify_ip', address), /OK/);
  }
  assert.match(verify('main-client-tls', '-purpose', 'sslclient'), /OK/);
  assert.match(verify('main-peer-tls', '-purpose', 'sslclient'), /OK/);
  assert.match(world.certificate('main-client-tls').subject, /CN=app/);
  assert.throws(() => verify('main-server-tls', '-verify_hostname', 'other.db.svc'));
});

test('a certificate is renewed when a third of its time is left, by the same authority', () => {
  const world = settledWorld();
  const before = world.certificate('main-peer-tls');
  world.nowMs += 59 * day;
  assert.equal(world.pass(), '');
  world.nowMs += 2 * day;
  assert.equal(world.pass(), 'main-peer-tls, main-server-tls, main-client-tls');
  assert.equal(world.certificate('main-peer-tls').issuer, before.issuer);
  assert.ok(world.certificate('main-peer-tls').validToDate > before.validToDate);
  assert.equal(world.pass(), '');
});

test('new names are added to the certificate immediately', () => {
  const world = settledWorld();
  world.cluster = clusterOf({ tls: { ...both, peer: { extraNames: ['more.example.com'] } } });
  assert.equal(world.pass(), 'main-peer-tls');
  assert.match(world.certificate('main-peer-tls').subjectAltName ?? '', /more\.example\.com/);
});

test('a new authority is first trusted, then signs, and then the old one is removed', () => {
  const world = settledWorld();
  const before = world.certificate('main-peer-tls').issuer;
  const caBundle = (): number => world.text('main-peer-tls', 'caBundle').split('BEGIN').length - 1;
  world.nowMs += day;
  world.secrets.delete('main-peer-ca');
  assert.equal(world.pass(), 'main-peer-ca');
  assert.equal(world.pass(), 'main-peer-tls');
  assert.deepEqual([world.certificate('main-peer-tls').issuer, caBundle()], [before, 2]);
  assert.equal(world.pass(), '');
  assert.equal(world.plan().changes.length, 1);
  world.nowMs += 3_600_000;
  assert.equal(world.pass(), 'main-peer-tls');
  assert.notEqual(world.certificate('main-peer-tls').issuer, before);
  assert.equal(caBundle(), 2);
  assert.equal(world.pass(), '');
  world.nowMs += 3_600_000;
  assert.equal(world.pass(), 'main-peer-tls, main-peer-ca');
  assert.equal(caBundle(), 1);
  assert.equal(world.pass(), '');
  assert.deepEqual(world.plan().changes, []);
});

test('all parties trust each other at all times, however Secrets and authorities change', () => {
  for (let seed = 1; seed <= rounds(6); seed += 1) {
    const random = seededRandom(seed);
    const tls = {
      peer: { auto: { duration: '40m' } },
      client: { clientCertAuth: true, auto: { duration: '1h' } },
    };
    const world = settledWorld(tls);
    for (let step = 0; step < 120; step += 1) {
      world.nowMs += random.below(240_000);
      const kind = random.below(40);
      if (kind === 0) world.secrets.delete('main-peer-ca');
      if (kind === 1) world.secrets.delete('main-client-ca');
      if (random.below(4) > 0) world.pass();
      const refusals = [
        ...world.refusals('main-peer-tls', 'main-peer-tls'),
        ...world.refusals('main-server-tls', 'main-client-tls'),
        ...world.refusals('main-client-tls', 'main-server-tls'),
      ];
      assert.deepEqual(refusals, [], `seed ${seed}, step ${step}`);
    }
  }
});
