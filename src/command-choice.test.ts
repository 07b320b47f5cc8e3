import assert from 'node:assert/strict';
import { test } from 'node:test';
import { chooseCommand } from './command-choice.ts';

type Row = readonly [
  calledAs: string | undefined,
  argv: readonly string[],
  command: string | undefined,
  args: readonly string[],
];

const rows: readonly Row[] = [
  ['etcdctl', ['get', 'a'], 'ctl', ['get', 'a']],
  ['etcdctl', [], 'ctl', []],
  ['etcdctl', ['--help'], 'ctl', ['--help']],
  ['etcdctl', ['version'], 'ctl', ['version']],
  ['/usr/local/bin/etcdctl', ['get', 'a'], 'ctl', ['get', 'a']],
  ['etcdutl', ['version'], 'etcdutl', ['version']],
  [undefined, ['/usr/local/bin/etcdutl', 'version'], 'etcdutl', ['version']],
  ['etcd', [], 'server', []],
  ['etcd', ['--version'], 'server', ['--version']],
  ['etcd', ['--name', 'm1'], 'server', ['--name', 'm1']],
  ['etcd-ts', [], undefined, []],
  [undefined, [], undefined, []],
  [undefined, ['server', '--name', 'm1'], 'server', ['--name', 'm1']],
  [undefined, ['etcd', '--name', 'm1'], 'server', ['--name', 'm1']],
  [undefined, ['/usr/local/bin/etcd', '--name=m1'], 'server', ['--name=m1']],
  [undefined, ['/usr/local/bin/etcdctl', 'get', 'a'], 'ctl', ['get', 'a']],
  [undefined, ['etcdctl', 'get', 'a'], 'ctl', ['get', 'a']],
  [undefined, ['etcd-ts', 'up', '-f', 'x'], 'up', ['-f', 'x']],
  [undefined, ['--name', 'm1'], 'server', ['--name', 'm1']],
  [undefined, ['-name', 'm1'], 'server', ['-name', 'm1']],
  [undefined, ['--version'], '--version', []],
  [undefined, ['--help'], '--help', []],
  [undefined, ['-h'], '-h', []],
  [undefined, ['help'], 'help', []],
  [undefined, ['nonsense'], 'nonsense', []],
  ['etcd-ts', ['operator'], 'operator', []],
];

for (const [calledAs, argv, command, args] of rows) {
  test(`${calledAs ?? 'etcd-ts'} ${argv.join(' ')} is ${command ?? 'the usage'}`, () => {
    assert.deepEqual(chooseCommand(calledAs, argv), { command, args });
  });
}
