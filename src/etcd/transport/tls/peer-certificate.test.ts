import assert from 'node:assert/strict';
import { test } from 'node:test';
import { configOf } from '../../../../test/support/member/parsed-command.ts';
import {
  type RawAltName,
  rawCertificate,
} from '../../../../test/support/network/raw-certificate.ts';
import { derTag } from '../../../base/x509/der.ts';
import { serverProblem } from './peer-certificate.ts';

function certificate(commonName: string, ...altNames: readonly RawAltName[]): Buffer {
  const value = Buffer.from(commonName);
  return rawCertificate([[{ type: '2.5.4.3', tag: derTag.utf8String, value }]], altNames);
}

const forHost: RawAltName = { choice: 2, value: Buffer.from('a.example') };
const open = configOf([]).security.peers;
const closed = configOf(['--peer-cert-allowed-cn=member']).security.peers;

test('the certificate of a dialed member must match its host', () => {
  const reasonOf = (host: string, shown: Buffer, settings = open) =>
    serverProblem(host, shown, settings)?.message;
  assert.equal(reasonOf('a.example', certificate('x', forHost)), undefined);
  assert.match(
    reasonOf('b.example', certificate('b.example', forHost)) ?? '',
    /certificate is valid for a.example, not b.example$/,
  );
  assert.match(reasonOf('10.0.0.1', certificate('10.0.0.1')) ?? '', /doesn't contain any IP SANs$/);
  assert.match(reasonOf('a.example', Buffer.of(1)) ?? '', /malformed/);
});

test('a dialed member must have an allowed name', () => {
  assert.equal(serverProblem('a.example', certificate('member', forHost), closed), undefined);
  assert.equal(
    serverProblem('a.example', certificate('other', forHost), closed)?.message,
    'client certificate authentication failed',
  );
});

test('a certificate from before alternative names still names a host by its subject', () => {
  assert.equal(serverProblem('a.example', certificate('a.example'), open), undefined);
  assert.ok(serverProblem('a.example', certificate('b.example'), open) instanceof Error);
});
