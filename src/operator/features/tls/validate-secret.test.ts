import assert from 'node:assert/strict';
import { test } from 'node:test';
import { rootCertificates } from 'node:tls';
import { CertificateWorld } from '../../../../test/support/operator/certificate-model.ts';
import { clusterOf, startMs } from '../../../../test/support/operator/operator-fixtures.ts';
import { type CertificateOptions, issueCertificate } from '../../../base/x509/issue-certificate.ts';
import { readCertificates } from '../../resources/certificate-text.ts';

const hour = 3_600_000;
const times = {
  notBefore: new Date(startMs - hour),
  notAfter: new Date(startMs + 1_000 * hour),
};
const ca = issueCertificate({
  ...times,
  subject: { commonName: 'users' },
  hosts: [],
  serial: Buffer.of(1),
  forClients: false,
  isAuthority: true,
});
const hosts = ['*.main-peer.db.svc', 'main.db.svc'];

type Files = Record<string, string>;

function made(change: Partial<CertificateOptions> = {}): Files {
  const { certPem, keyPem } = issueCertificate({
    ...times,
    subject: {},
    hosts,
    serial: Buffer.of(2),
    forClients: true,
    issuer: ca,
    ...change,
  });
  return { 'tls.crt': certPem, 'tls.key': keyPem, 'ca.crt': ca.certPem };
}

const good = made();
const rows: readonly (readonly [what: string, reason: string, files: Files | undefined])[] = [
  ['no Secret', 'SecretMissing', undefined],
  ['a Secret without a key', 'SecretIncomplete', { ...good, 'tls.key': '' }],
  ['a Secret without authorities', 'SecretIncomplete', { ...good, 'ca.crt': '' }],
  [
    'half a certificate',
    'SecretIncomplete',
    { ...good, 'tls.crt': good['tls.crt']?.slice(0, 200) ?? '' },
  ],
  ['the key of another', 'KeyMismatch', { ...good, 'tls.key': made()['tls.key'] ?? '' }],
  ['an expired certificate', 'Expired', made({ notAfter: new Date(startMs - 1) })],
  ['one that is not valid yet', 'NotYetValid', made({ notBefore: new Date(startMs + hour) })],
  ['one that is for servers only', 'WrongUsage', made({ forClients: false })],
  ['one without the members’ names', 'NamesMissing', made({ hosts: ['main.db.svc'] })],
  ['one without the service’s name', 'NamesMissing', made({ hosts: ['*.main-peer.db.svc'] })],
  ['the authority of another', 'UnknownAuthority', { ...good, 'ca.crt': made()['tls.crt'] ?? '' }],
];

for (const [what, reason, files] of rows) {
  test(`${what}: ${reason}, with the name of the Secret, and members keep what they have`, () => {
    const tls = { client: { provider: 'secret', clientCertAuth: true, secret: { name: 'mine' } } };
    const world = new CertificateWorld(clusterOf({ tls }));
    world.put('mine', good);
    assert.equal(world.pass(), 'main-server-tls, main-client-tls');
    const before = world.text('main-server-tls');
    if (files === undefined) world.secrets.delete('mine');
    else world.put('mine', files);
    const { problem, writes } = world.plan();
    assert.equal(problem?.reason, reason);
    assert.match(problem.message, /^Secret mine: /);
    assert.deepEqual(writes, []);
    assert.equal(world.text('main-server-tls'), before);
  });
}

test('a user’s renewed certificate applies immediately, a new authority in steps', () => {
  const tls = { peer: { provider: 'secret', secret: { name: 'mine' } } };
  const world = new CertificateWorld(clusterOf({ tls }));
  world.put('mine', good);
  assert.equal(world.pass(), 'main-peer-tls');
  const renewed = made();
  world.put('mine', renewed);
  world.pass();
  assert.equal(world.text('main-peer-tls'), renewed['tls.crt']);
  const other = issueCertificate({
    ...times,
    subject: { commonName: 'others' },
    hosts: [],
    serial: Buffer.of(1),
    forClients: false,
    isAuthority: true,
  });
  const next: Files = { ...made({ issuer: other }), 'ca.crt': other.certPem };
  world.put('mine', next);
  world.pass();
  assert.equal(world.text('main-peer-tls'), renewed['tls.crt']);
  assert.deepEqual(world.refusals('main-peer-tls', 'main-peer-tls'), []);
  for (let step = 0; step < 2; step += 1) {
    world.nowMs += hour;
    world.pass();
    assert.deepEqual(world.refusals('main-peer-tls', 'main-peer-tls'), []);
  }
  assert.equal(world.text('main-peer-tls'), next['tls.crt']);
  assert.equal(world.text('main-peer-tls', 'caBundle'), other.certPem);
});

test('a user’s authority signs, and one without a key is reported', () => {
  const tls = { peer: { auto: { authoritySecret: 'root' } } };
  const world = new CertificateWorld(clusterOf({ tls }));
  world.put('root', { 'tls.crt': ca.certPem });
  assert.equal(world.plan().problem?.reason, 'NoAuthority');
  world.put('root', good);
  assert.equal(world.plan().problem?.reason, 'NoAuthority');
  world.put('root', { 'tls.crt': ca.certPem, 'tls.key': ca.keyPem });
  assert.equal(world.pass(), 'main-peer-tls');
  assert.equal(world.certificate('main-peer-tls').issuer, 'CN=users');
});

test('a foreign Secret with a conflicting name is left alone', () => {
  const world = new CertificateWorld(clusterOf({ tls: { peer: {} } }));
  world.put('main-peer-tls', good);
  assert.equal(world.plan().problem?.reason, 'NameTaken');
  assert.equal(world.pass(), '');
});

test('an unreadable Secret is neither treated as foreign nor overwritten', () => {
  for (const reason of ['NotPermitted', 'SecretUnreadable'] as const) {
    const world = new CertificateWorld(clusterOf({ tls: { peer: {}, client: {} } }));
    while (world.pass() !== '');
    world.put('main-server-tls', {}, { refusal: { reason, message: 'no' } });
    const { problem, writes } = world.plan();
    assert.deepEqual(problem, { reason, message: 'Secret main-server-tls: no' });
    assert.deepEqual(writes, []);
  }
});

test('a PEM file with more than 512 certificates is not parsed', () => {
  const counts = [512, 513].map(
    (count) => readCertificates(`${rootCertificates[0]}\n`.repeat(count)).length,
  );
  assert.deepEqual(counts, [512, 0]);
});

test('a user’s intermediate authority signs only if its issuer is in the Secret', () => {
  const tls = { peer: { auto: { authoritySecret: 'middle' } } };
  const world = new CertificateWorld(clusterOf({ tls }));
  const files = made({ subject: { commonName: 'middle' }, hosts: [], isAuthority: true });
  world.put('middle', { ...files, 'ca.crt': '' });
  const { problem, writes } = world.plan();
  const message = 'Secret middle: ca.crt lacks the issuer of this CA';
  assert.deepEqual([problem, writes], [{ reason: 'NoAuthority', message }, []]);
  world.put('middle', files);
  assert.equal(world.pass(), 'main-peer-tls');
  assert.equal(world.certificate('main-peer-tls').issuer, 'CN=middle');
});
