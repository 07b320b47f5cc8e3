import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { invocationCommand } from './invocation-command.ts';

// A working directory is never behind a link, but the temporary folder of macOS is.
const world = realpathSync(mkdtempSync(join(tmpdir(), 'invocation-command-')));
after(() => rmSync(world, { recursive: true }));

function file(path: string): string {
  const whole = join(world, path);
  mkdirSync(dirname(whole), { recursive: true });
  writeFileSync(whole, '');
  return whole;
}

function link(path: string, target: string): void {
  mkdirSync(dirname(join(world, path)), { recursive: true });
  symlinkSync(target, join(world, path));
}

const started = (script: string, ...path: readonly string[]) => ({
  argv: ['node', script],
  env: { PATH: path.map((one) => join(world, one)).join(':') },
});

test('a checkout is run by path, unless its bare name resolves to it', () => {
  const script = file('checkout/src/cli.ts');
  const program = file('checkout/bin/etcd-ts');
  const typed = (folder: string, ...path: readonly string[]) =>
    invocationCommand(started(script, ...path), join(world, folder));
  assert.deepEqual(typed('checkout'), ['bin/etcd-ts']);
  assert.deepEqual(typed('elsewhere'), [program]);
  link('on-path/etcd-ts', program);
  file('another/etcd-ts');
  assert.deepEqual(typed('checkout', 'nowhere', 'on-path'), ['etcd-ts']);
  assert.deepEqual(typed('checkout', 'another', 'on-path'), ['bin/etcd-ts']);
});

test('an installed package is started by npx where npx finds it', () => {
  const home = 'project/node_modules/etcd-ts';
  const script = file(`${home}/dist/start.js`);
  const program = file(`${home}/bin/etcd-ts`);
  link('project/node_modules/.bin/etcd-ts', '../etcd-ts/bin/etcd-ts');
  const start = started(script, 'project/node_modules/.bin');
  assert.deepEqual(invocationCommand(start, join(world, 'project')), ['npx', 'etcd-ts']);
  assert.deepEqual(invocationCommand(start, join(world, 'project/a/b')), ['npx', 'etcd-ts']);
  assert.deepEqual(invocationCommand(start, world), [relativeToWorld(program)]);
  mkdirSync(join(world, 'other/node_modules/.bin'), { recursive: true });
  assert.deepEqual(invocationCommand(start, join(world, 'other')), [program]);
});

function relativeToWorld(path: string): string {
  return path.slice(world.length + 1);
}
