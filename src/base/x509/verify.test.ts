import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  type Made,
  make,
  extensions as x,
} from '../../../test/support/network/certificate-maker.ts';
import { certificateShapes } from '../../../test/support/network/certificate-shapes.ts';
import { messageOf } from '../text/error-text.ts';
import { parseCertificate } from './certificate.ts';
import { anchorsOf, type Demands, trustProblem } from './verify.ts';

type Raw = Pick<Made, 'raw'>;

function verdict(shown: readonly Raw[], trusted: readonly Raw[], demands: Partial<Demands> = {}) {
  try {
    const [own, ...others] = shown.map(({ raw }) => parseCertificate(raw));
    assert.ok(own);
    const anchors = anchorsOf(trusted.map(({ raw }) => parseCertificate(raw)));
    return trustProblem(own, others, { anchors, nowMs: Date.now(), ...demands }) ?? 'accepted';
  } catch (error) {
    return messageOf(error);
  }
}

test('no bit of an accepted certificate can be changed', () => {
  const accepted = certificateShapes().filter(({ name }) =>
    /^(a leaf of a root|Ed25519|RSA)$/.test(name),
  );
  assert.equal(accepted.length, 3);
  for (const { name, shown, trusted } of accepted) {
    assert.equal(verdict(shown, trusted), 'accepted');
    for (const at of shown[0].raw.keys()) {
      const raw = Buffer.from(shown[0].raw);
      raw.writeUInt8(raw.readUInt8(at) ^ (1 << (at % 8)), at);
      assert.notEqual(verdict([{ raw }], trusted), 'accepted', `${name}, byte ${at}`);
    }
  }
});

test('a certificate is valid from its first second to its last', () => {
  const own = make({ subject: 'own', extensions: [] });
  const { notBeforeMs, notAfterMs } = parseCertificate(own.raw);
  const at = (nowMs: number): string => verdict([own], [own], { nowMs });
  assert.match(at(notBeforeMs - 1), /current time is before/);
  assert.deepEqual([at(notBeforeMs), at(notAfterMs)], ['accepted', 'accepted']);
  assert.match(at(notAfterMs + 1), /current time is after/);
});

test('authorities that sign each other cannot keep the search going', () => {
  const ring = Array.from({ length: 6 }, () =>
    make({ subject: 'ring', extensions: [x.authority()] }),
  );
  const crossed = ring.flatMap((one) =>
    ring.map((issuer) => make({ ...one, issuer, extensions: [x.authority()] })),
  );
  const own = make({ subject: 'own', issuer: ring[0] as Made, extensions: [] });
  assert.match(verdict([own, ...crossed], []), /signature check attempts limit reached/);
});

test('name constraints cover domains, networks, mailboxes and the hosts of URIs', () => {
  const rows: readonly (readonly [constraint: string, inside: string[], outside: string[]])[] = [
    ['DNS:a.b', ['DNS:a.b', 'DNS:X.A.b', 'DNS:*.a.b'], ['DNS:xa.b', 'DNS:b']],
    ['DNS:.a.b', ['DNS:x.a.b'], ['DNS:a.b']],
    ['IP:10.0.0.0/255.254.0.0', ['IP:10.1.2.3'], ['IP:10.2.0.0', 'IP:a00::']],
    ['email:a.b', ['email:x@a.b', 'email:"x y"@c.a.b'], ['email:a.b@c']],
    ['email:x@a.b', ['email:x@A.b'], ['email:X@a.b']],
    ['URI:a.b', ['URI:https://x@c.a.b:1/d'], ['URI:https://a.b@c/a.b']],
  ];
  for (const [constraint, inside, outside] of rows) {
    for (const name of [...inside, ...outside]) {
      const verdicts = [x.constraints([constraint], []), x.constraints([], [constraint])].map(
        (one) => {
          const root = make({ subject: 'root', extensions: [x.authority(), one] });
          const own = make({ subject: 'own', issuer: root, extensions: [x.names(name)] });
          return verdict([own], [root]) === 'accepted';
        },
      );
      assert.deepEqual(verdicts, [inside.includes(name), outside.includes(name)], name);
    }
  }
});

test('a wildcard cannot stand for an excluded name', () => {
  const root = make({
    subject: 'root',
    extensions: [x.authority(), x.constraints([], ['DNS:x.a.b'])],
  });
  const own = make({ subject: 'own', issuer: root, extensions: [x.names('DNS:*.a.b')] });
  assert.match(verdict([own], [root]), /"\*\.a\.b" is excluded by constraint "x\.a\.b"/);
});

test('the work on name constraints is bounded', () => {
  const many = Array.from({ length: 501 }, (_, at) => `DNS:n${at}`);
  const root = make({ subject: 'root', extensions: [x.authority(), x.constraints(many, [])] });
  const own = make({ subject: 'own', issuer: root, extensions: [x.names(...many)] });
  assert.match(verdict([own], [root]), /too many names and constraints/);
});
