import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { resolve } from 'node:path';
import { test } from 'node:test';
import { parseEtcdCluster } from '../api/parse.ts';
import { clusterManifest } from './manifest-file.ts';
import { parseUpArguments, upCommand, upUsage } from './up-arguments.ts';

const standard = {
  file: 'a.yaml',
  name: undefined,
  dir: resolve('.etcd-ts'),
  basePort: 2379,
  failover: true,
  isDetached: false,
};

test('a manifest is all that is needed', () => {
  assert.deepEqual(parseUpArguments(['-f', 'a.yaml']), {
    kind: 'options',
    options: standard,
  });
});

test('every argument is understood, with a space or an equals sign', () => {
  const parsed = parseUpArguments([
    '--file=a.yaml',
    '--dir=d=1',
    '--port',
    '25000',
    '--no-failover',
    '--name=b',
    '-d',
  ]);
  const dir = resolve('d=1');
  const given = { dir, basePort: 25_000, failover: false, name: 'b', isDetached: true };
  assert.deepEqual(parsed, { kind: 'options', options: { ...standard, ...given } });
});

for (const [argv, words] of [
  [[], /a manifest is required/],
  [['-f'], /-f needs a value/],
  [['-f', 'a', '--unknown'], /unknown argument "--unknown"/],
  [['-f', 'a', '-failover'], /unknown argument "-failover"/],
  [['-f', 'a', '--', 'b'], /unknown argument "--"/],
  [['-f', 'a', '--no-failover=please'], /unknown argument "please"/],
  [['a.yaml', '--help'], /unknown argument "a.yaml"/],
  [['-f', 'a', '--port', 'http'], /--port must be a number/],
  [['-f', 'a', '--port', '0'], /--port must be a number/],
  [['-f', 'a', '--port', '65000'], /--port must be a number/],
] as const) {
  test(`it refuses: ${argv.join(' ')}`, () => {
    const parsed = parseUpArguments(argv);
    assert.equal(parsed.kind, 'refused');
    assert.match(parsed.message, words);
  });
}

test('the help flag works in any position', () => {
  assert.equal(parseUpArguments(['-f', 'a', '--help']).kind, 'help');
});

test('the manifest in the help text is valid', () => {
  const [, text = ''] = upUsage.split('A manifest for three members:');
  const parsed = parseEtcdCluster(clusterManifest(text).cluster);
  assert.equal(parsed.kind === 'cluster' && parsed.cluster.spec.size, 3);
});

test('the restart command parses back to the same options', () => {
  for (const argv of [
    ['-f', 'a.yaml'],
    ['-d', '-f', "it's mine.yaml", '--dir', 'other dir', '--port', '25000', '--no-failover'],
    ['-f', '-', '--name', 'b', '--dir', '/somewhere/else'],
  ]) {
    const parsed = parseUpArguments(argv);
    assert.ok(parsed.kind === 'options');
    const command = upCommand(parsed.options, process.cwd());
    const words = execFileSync('sh', ['-c', `printf '%s\\0' ${command}`], { encoding: 'utf8' });
    const [program, name, ...again] = words.split('\0').slice(0, -1);
    assert.deepEqual([program, name], ['etcd-ts', 'up']);
    assert.deepEqual(parseUpArguments(again), parsed);
  }
});
