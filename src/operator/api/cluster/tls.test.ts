import assert from 'node:assert/strict';
import { test } from 'node:test';
import { durationMs } from '../../../base/text/duration.ts';
import { clusterSpec } from '../etcd-cluster.ts';
import { textsOf, validate } from '../validate.ts';

function read(value: unknown) {
  const { value: spec, findings } = validate(clusterSpec, { tls: value }, 'spec');
  return {
    tls: spec?.tls,
    problems: textsOf(findings, 'problem'),
    doubts: textsOf(findings, 'doubt'),
  };
}

const day = 86_400_000;

test('durations are read as people write them', () => {
  const rows: [string, number | undefined][] = [
    ['365d', 365 * day],
    ['8760h', 365 * day],
    ['1h30m', 5_400_000],
    ['1.5h', 5_400_000],
    ['2w', 14 * day],
    ['1y', 365 * day],
    ['90', undefined],
    ['', undefined],
    ['-1h', undefined],
    ['1 d', undefined],
  ];
  for (const [text, ms] of rows) assert.equal(durationMs(text), ms, text);
});

test('absent tls asks for nothing, and empty tls secures both ports', () => {
  for (const none of [undefined, null]) assert.equal(read(none).tls, undefined);
  const { tls, problems, doubts } = read({});
  assert.deepEqual([...problems, ...doubts], []);
  for (const port of [tls?.peer, tls?.client]) assert.equal(port?.source.kind, 'auto');
  assert.deepEqual([tls?.peer?.clientCertAuth, tls?.client?.clientCertAuth], [true, false]);
  assert.equal(tls?.client?.durationMs, 90 * day);
  assert.equal(tls.client.renewBeforeMs, 30 * day);
});

test('an empty provider is the default one', () => {
  assert.deepEqual(read({ provider: '' }), read({}));
  assert.deepEqual(read({ peer: { provider: '' } }), read({ peer: {} }));
});

test('the opt-out of peer TLS asks for no client TLS', () => {
  const { tls } = read({ peer: { enabled: false } });
  assert.deepEqual([tls?.peer, tls?.client, tls?.isPeerDisabled], [undefined, undefined, true]);
  assert.deepEqual(read({ peer: { enabled: true } }), read({ peer: {} }));
});

test('one port alone says nothing of the other', () => {
  const { tls } = read({ client: { clientCertAuth: true } });
  assert.equal(tls?.peer, undefined);
  assert.equal(tls?.client?.clientCertAuth, true);
});

test('the community’s short form means both ports', () => {
  const autoCfg = { commonName: 'etcd-operator-system', validityDuration: '365d' };
  const automatic = read({ provider: 'auto', providerCfg: { autoCfg } });
  const certManagerCfg = { ...autoCfg, issuerKind: 'ClusterIssuer', issuerName: 'selfsigned' };
  const managed = read({ provider: 'cert-manager', providerCfg: { certManagerCfg } });
  for (const { tls, problems, doubts } of [automatic, managed]) {
    assert.deepEqual([...problems, ...doubts], []);
    for (const port of [tls?.peer, tls?.client]) {
      assert.equal(port?.commonName, 'etcd-operator-system');
      assert.equal(port.durationMs, 365 * day);
    }
  }
  const issuer = { name: 'selfsigned', kind: 'ClusterIssuer', group: 'cert-manager.io' };
  assert.deepEqual(managed.tls?.client?.source, { kind: 'cert-manager', issuer });
});

test('an unusable value is a problem, and a typo is a doubt', () => {
  const problems: [unknown, RegExp][] = [
    ['yes', /spec\.tls must be a map/],
    [{ peer: { provider: 'secret' } }, /needs secret\.name/],
    [{ peer: { provider: 'cert-manager.io' } }, /needs certManager\.issuerRef\.name/],
    [{ peer: { provider: 'magic' } }, /provider must be/],
    [{ peer: {}, provider: 'auto' }, /exclude provider/],
    [{ client: { auto: { duration: '90 days' } } }, /must be a duration such as/],
    [{ peer: { clientCertAuth: false } }, /always ask/],
  ];
  for (const [value, words] of problems) assert.match(read(value).problems.join(), words);
  const doubts: [object, RegExp][] = [
    [{ pier: {} }, /spec\.tls\.pier is not a field/],
    [{ client: { auto: { duration: '1m' } } }, /10m or more/],
    [{ client: { auto: { duration: '1h', renewBefore: '2h' } } }, /less than duration/],
    [{ client: { extraNames: ['a b'] } }, /neither a name nor an address/],
  ];
  for (const [value, words] of doubts) {
    const found = read(value);
    assert.match(found.doubts.join(), words);
    assert.deepEqual(found.problems, []);
    assert.notEqual(found.tls, undefined);
  }
});
