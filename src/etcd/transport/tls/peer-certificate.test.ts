import assert from 'node:assert/strict';
import { test } from 'node:test';
import { configOf } from '../../../../test/support/member/parsed-command.ts';
import { make, extensions as x } from '../../../../test/support/network/certificate-maker.ts';
import { LookupError } from '../../../base/net/name-lookup.ts';
import { parseCertificate } from '../../../base/x509/certificate.ts';
import { callerProblem, type Names } from './peer-certificate.ts';

const never = new Promise<never>(() => {});
const names: Names = {
  addresses: async (name) => {
    if (name === 'silent') return await never;
    if (name === 'gone') throw new LookupError(name, 'ENOTFOUND');
    return [name === 'here' ? '10.0.0.1' : '10.0.0.9'];
  },
  names: async (address) => (address === '10.0.0.2' ? ['a.pods'] : []),
};

function problem(address: string, altNames: readonly string[], ...flags: string[]) {
  const extensions = altNames.length === 0 ? [] : [x.names(...altNames)];
  const own = parseCertificate(make({ subject: 'member', extensions }).raw);
  return callerProblem([own], address, configOf(flags).security.peers, names);
}

test('a member must call from an address of its certificate', async () => {
  assert.equal(await problem('10.0.0.1', []), undefined);
  assert.equal(await problem('10.0.0.1', ['IP:10.0.0.1', 'DNS:silent']), undefined);
  assert.equal(await problem('10.0.0.2', ['DNS:*.pods']), undefined);
  assert.equal(
    await problem('10.0.0.1', ['IP:10.0.0.2']),
    'x509: certificate is valid for 10.0.0.2, not 10.0.0.1',
  );
  assert.equal(
    await problem('10.0.0.1', ['DNS:gone', 'DNS:there', 'DNS:*.pods']),
    'tls: "10.0.0.1" does not match any of DNSNames ["gone" "there" "*.pods"] ' +
      '(lookup gone: no such host)',
  );
});

test('a dead member’s name in a shared certificate does not hold up the living', async () => {
  assert.equal(await problem('10.0.0.1', ['DNS:silent', 'DNS:gone', 'DNS:here']), undefined);
});

test('with an allow list only its names pass', async () => {
  const refusal = 'client certificate authentication failed';
  const own = ['IP:10.0.0.1', 'DNS:here'];
  assert.equal(await problem('10.0.0.1', own, '--peer-cert-allowed-cn=member'), undefined);
  assert.equal(await problem('10.0.0.1', own, '--peer-cert-allowed-cn=here'), refusal);
  assert.equal(await problem('10.0.0.1', own, '--peer-cert-allowed-hostname=here'), undefined);
  assert.equal(await problem('10.0.0.1', own, '--peer-cert-allowed-hostname=member'), refusal);
});
