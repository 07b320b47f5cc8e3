import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  configOf,
  parse,
  refusalOf,
  warningsOf,
} from '../../../test/support/member/parsed-command.ts';

test('a configuration file overrides all flags and variables', () => {
  const file =
    'name: n1\nlisten-client-urls: http://0.0.0.0:2379\nwatch-progress-notify-interval: 5000000000\n' +
    'log-outputs: [stdout, /tmp/x.log]\nunknown-key: 3\n';
  const argv = ['--config-file=f.yaml', '--name=other', '--election-timeout=1'];
  const config = configOf(argv, { ETCD_DATA_DIR: 'x', ETCD_NAME: 'y' }, file);
  assert.equal(config.name, 'n1');
  assert.equal(config.dataDir, 'n1.etcd');
  assert.equal(config.watchProgressNotifyIntervalMs, 5_000);
  assert.deepEqual(config.log.outputs, ['stdout', '/tmp/x.log']);
  assert.deepEqual(config.advertiseClientUrls, ['http://localhost:2379']);
});

test('the configuration file may be named by a variable and may be JSON', () => {
  assert.equal(configOf([], { ETCD_CONFIG_FILE: 'f' }, '{"name": "n2"}').name, 'n2');
});

test('a comment ends at every line break that Go’s parser knows', () => {
  for (const end of ['\r', '\r\n', '\n\r', '\r\r\n', '\u0085', '\u2028', '\u2029']) {
    const file = ['# One member', 'name: n1', 'data-dir: d1', ''].join(end);
    const { name, dataDir } = configOf(['--config-file=f'], {}, file);
    assert.deepEqual([name, dataDir], ['n1', 'd1'], JSON.stringify(end));
  }
});

const noSettings = 'f has no settings, so every setting has its default';
const onlyFirst = 'only the first YAML document of f is used';

for (const [file, dataDir, warnings] of [
  ['---\ndata-dir: d1\n---\n# The end\n', 'd1', []],
  ['%YAML 1.1\n---\ndata-dir: 2026-01-01\n', '2026-01-01', []],
  ['data-dir: d1\n---\ndata-dir: d2\n', 'd1', [onlyFirst]],
  ['---\n---\ndata-dir: d2\n', 'default.etcd', [onlyFirst, noSettings]],
  ['# One member\\ndata-dir: d1', 'default.etcd', [noSettings]],
  ['', 'default.etcd', [noSettings]],
] as const) {
  test(`${JSON.stringify(file)} is read as by etcd, and what is left out is named`, () => {
    assert.equal(configOf(['--config-file=f'], {}, file).dataDir, dataDir);
    const aboutFile = warningsOf(['--config-file=f'], {}, file).filter((one) => /\bf\b/.test(one));
    assert.deepEqual(aboutFile, warnings);
  });
}

test('settings that the file has in sections reach the member', () => {
  const file = `
socket-options: {reuse-port: yes}
client-transport-security: {allowed-cn: [a]}
discovery-config:
  token: t
  client: {endpoints: [b], dial-timeout: 3000000000, auth: {username: u}}`;
  const config = configOf(['--config-file=f'], {}, file);
  assert.equal(config.sharesPorts, true);
  assert.deepEqual(config.security.clients.allowedCommonNames, ['a']);
  assert.ok(config.discovery.kind === 'service');
  const { token, endpoints, dialTimeoutMs, user, isInsecure } = config.discovery;
  assert.deepEqual([token, endpoints, dialTimeoutMs, user], ['t', ['b'], 3_000, 'u']);
  assert.equal(isInsecure, true);
  assert.deepEqual(config.initialCluster, [
    { name: 'default', peerUrls: ['http://localhost:2380'] },
  ]);
});

test('unknown keys in a file are ignored with a warning', () => {
  const file =
    'name: a\ndata-dir: b\ncert-file: c\nunknown: 1\nsocket-options: {x: 1}\n' +
    'peer-transport-security: {peer-client-cert-auth: true}\n';
  assert.deepEqual(warningsOf(['--config-file=f'], {}, file), [
    'cert-file in f is not a setting and is ignored; the setting is client-transport-security.cert-file',
    'peer-transport-security.peer-client-cert-auth in f is not a setting and is ignored; ' +
      'the setting is peer-transport-security.client-cert-auth',
    'socket-options.x in f is not a setting and is ignored',
    'unknown in f is not a setting and is ignored',
  ]);
});

test('a file has sections for the security of clients and of peers', () => {
  const file = `
client-transport-security: {cert-file: c.pem, key-file: k.pem, client-cert-auth: true}
peer-transport-security: {trusted-ca-file: ca.pem, allowed-cn: [b, a], auto-tls: true}
cipher-suites: [TLS_RSA_WITH_AES_128_GCM_SHA256]`;
  const command = parse(['--config-file=f'], {}, file);
  assert.equal(command.kind, 'config');
  const { clients, peers, peerAutoTls } = command.config.security;
  assert.deepEqual(
    [clients.certFile, clients.keyFile, clients.clientCertAuth],
    ['c.pem', 'k.pem', true],
  );
  assert.deepEqual([peers.trustedCaFile, peers.allowedCommonNames], ['ca.pem', ['b', 'a']]);
  assert.equal(peerAutoTls, true);
  assert.equal(clients.cipherSuites[0], 'AES128-GCM-SHA256');
});

test('a file that spells out etcd defaults is accepted', () => {
  const file =
    'enable-grpc-gateway: true\ncorrupt-check-time: 0\ngrpc-keepalive-interval: 7200000000000\n' +
    'client-transport-security: {cert-file: "", client-cert-auth: false}\nbcrypt-cost: 10\n';
  assert.equal(parse(['--config-file=f'], {}, file).kind, 'config');
});

test('a file that was not saved as UTF-8 is refused: its paths would name other files', () => {
  const file = Buffer.from('name: a\ndata-dir: /donn\u00e9es\n', 'latin1');
  const [exitCode, message] = refusalOf(['--config-file=f'], {}, file);
  assert.equal(exitCode, 1);
  assert.equal(message, 'f: it is not UTF-8 text: save the file as UTF-8');
});

test('settings overridden by a configuration file are listed in a warning', () => {
  const env = {
    ETCD_CONFIG_FILE: 'f',
    ETCD_SNAPSHOT_COUNT: '7',
    ETCD_IMAGE_TAG: 'v3',
    ETCD_NAME: '',
  };
  const argv = ['--name=b', '--experimental-max-learners=2'];
  const hidden =
    'only the configuration file f is used: --name, --experimental-max-learners, ETCD_SNAPSHOT_COUNT ignored';
  assert.deepEqual(warningsOf(argv, env, 'name: a\ndata-dir: b\n'), [hidden]);
});

test('the experimental- keys of 3.6 still work', () => {
  const file = `
name: a
data-dir: b
watch-progress-notify-interval: 3000000000
experimental-watch-progress-notify-interval: 5000000000
experimental-max-learners: 2
experimental-initial-corrupt-check: true
feature-gates: CompactHashCheck=true`;
  const config = configOf(['--config-file=f'], {}, file);
  assert.equal(config.watchProgressNotifyIntervalMs, 3_000);
  assert.equal(config.learnersMax, 2);
  assert.deepEqual([config.gates.InitialCorruptCheck, config.gates.CompactHashCheck], [true, true]);
  assert.deepEqual(warningsOf(['--config-file=f'], {}, file).slice(0, 2), [
    'experimental-initial-corrupt-check in f is the old name of feature-gates: InitialCorruptCheck',
    'experimental-max-learners in f is the old name of max-learners',
  ]);
  assert.equal(refusalOf(['--config-file=f'], {}, 'experimental-initial-corrupt-check: 3')[0], 1);
});

/** The values that etcd 3.7 reads for these spellings. */
const numbers: readonly (readonly [written: string, read: number])[] = [
  ['1_000_000_000', 1e9],
  ['1__0_', 10],
  ['+5', 5],
  ['1e3', 1_000],
  ['1_0.0e+1', 100],
  ['0x1F', 31],
  ['0X_1f', 31],
  ['+0x10', 16],
  ['0b1_01', 5],
  ['0B11', 3],
  ['0o17', 15],
  ['0O17', 15],
  ['017', 15],
  ['0_17', 15],
  ['08', 8],
  ['089', 89],
  ['!!float 5', 5],
  ['!!float "5"', 5],
  ['!!float 0x10', 16],
  ['!!int "1_0"', 10],
  ['+_1', 1],
  ['0_x10', 16],
  ['1e_3', 1_000],
  ['.5_0e1', 5],
  ['9223372036854775807', Number.MAX_SAFE_INTEGER],
];
for (const [written, read] of numbers) {
  test(`a number in a file has the same value as in etcd: ${written}`, () => {
    const file = `quota-backend-bytes: ${written}\nsnapshot-count: ${written}\n`;
    const config = configOf(['--config-file=f'], {}, file);
    assert.deepEqual([config.quotaSetting, config.snapshotCount], [read, read]);
  });
}

test('numbers that etcd rejects are rejected, and a number-like name stays text', () => {
  for (const written of [
    '_1',
    '0x',
    '0b2',
    '0b_',
    '0o8',
    '1:30',
    '1 000',
    '"5"',
    '"1_000"',
    "'0b11'",
    '!!str 1_0',
    '._5e1',
    '"0x5"',
    '0x1p4',
  ]) {
    const file = `quota-backend-bytes: ${written}`;
    const [exitCode, message] = refusalOf(['--config-file=f'], {}, file);
    assert.equal(exitCode, 1);
    assert.match(message, /cannot unmarshal string into .*quota-backend-bytes of type int64$/);
  }
  const fraction = refusalOf(['--config-file=f'], {}, 'quota-backend-bytes: 1_0.5');
  assert.match(fraction[1], /cannot unmarshal number 10.5 into/);
  assert.equal(configOf(['--config-file=f'], {}, 'name: 2026_12').name, '2026_12');
});

test('a scalar such as 1_0 is a number or text depending on the setting that uses it', () => {
  const file = 'name: &n 1_0\nsnapshot-count: *n\nlog-outputs: [*n, 2_0]\ndata-dir: !!float 5';
  const { name, snapshotCount, log, dataDir } = configOf(['--config-file=f'], {}, file);
  assert.deepEqual([name, snapshotCount, log.outputs, dataDir], ['1_0', 10, ['1_0', '2_0'], '5']);
  for (const wrong of ['1_0', 'socket-options: 1_0', 'snapshot-count: !!int 1e3']) {
    assert.match(refusalOf(['--config-file=f'], {}, wrong)[1], /cannot unmarshal/);
  }
});
