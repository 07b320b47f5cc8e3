import assert from 'node:assert/strict';
import { test } from 'node:test';
import { configOf, refusalOf, warningsOf } from '../../../test/support/member/parsed-command.ts';

const chosen = (names: string): readonly string[] =>
  configOf([`--cipher-suites=${names}`]).security.clients.cipherSuites;

test('all default suites have forward secrecy, for clients and peers', () => {
  const { clients, peers } = configOf([]).security;
  assert.ok(clients.cipherSuites.length > 0);
  for (const suite of clients.cipherSuites) assert.match(suite, /^(ECDHE-|TLS_)/);
  assert.ok(!clients.cipherSuites.some((suite) => /CBC|[^M]-SHA256$/.test(suite)));
  assert.deepEqual(peers.cipherSuites, clients.cipherSuites);
});

test('Go-only suites are accepted with a warning and not offered', () => {
  const names = 'TLS_RSA_WITH_3DES_EDE_CBC_SHA,TLS_RSA_WITH_AES_128_CBC_SHA';
  assert.deepEqual(chosen(names).slice(0, 2), ['AES128-SHA', 'TLS_AES_128_GCM_SHA256']);
  const warnings = warningsOf([`--cipher-suites=${names}`]).join();
  assert.match(warnings, /TLS_RSA_WITH_3DES_EDE_CBC_SHA can be broken and will not be offered/);
});

test('an unknown suite, version or level is refused, even an Object.prototype name', () => {
  const refused = [1, 'unexpected TLS cipher suite "constructor"'];
  assert.deepEqual(refusalOf(['--cipher-suites=constructor']), refused);
  assert.equal(refusalOf(['--tls-min-version=constructor'])[0], 1);
  assert.equal(refusalOf(['--log-level=constructor'])[0], 2);
});
