import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { makeScratchFolder, removeAbandonedScratch } from './scratch-folder.ts';

const holder = `
  const { makeScratchFolder } = await import(process.argv[1]);
  const { path } = await makeScratchFolder(process.argv[2]);
  process.getBuiltinModule('fs').writeFileSync(path + '/plain', '');
  gc();
  process.stdout.write(path + '/plain');
  process.stdin.resume();`;

for (const end of ['is killed', 'exits']) {
  test(`files stay while their process lives, and go after it ${end}`, async () => {
    using parent = fs.mkdtempDisposableSync(join(tmpdir(), 'scratch-'));
    const args = ['--expose-gc', '-e', holder, import.meta.resolve('./scratch-folder.ts')];
    using child = spawn(process.execPath, [...args, parent.path]);
    const file = String(await once(child.stdout, 'data'));
    const own = await makeScratchFolder(parent.path);
    assert.ok(fs.existsSync(file));
    assert.equal(fs.statSync(join(own.path, '..')).mode & 0o777, 0o700);
    if (end === 'exits') child.stdin.end();
    else child.kill('SIGKILL');
    await once(child, 'exit');
    assert.equal(fs.existsSync(file), end === 'is killed');
    await (await makeScratchFolder(parent.path)).remove();
    assert.ok(fs.existsSync(own.path));
    await own.remove();
    assert.deepEqual(fs.readdirSync(parent.path), []);
  });
}

test('a link, another name and a folder that is being set up are left alone', async () => {
  using parent = fs.mkdtempDisposableSync(join(tmpdir(), 'scratch-'));
  const at = (name: string) => join(parent.path, name);
  fs.mkdirSync(at('other/files'), { recursive: true });
  fs.mkdirSync(at('etcd-ts-scratch-new'));
  for (const name of ['other', 'etcd-ts-scratch-new']) fs.writeFileSync(at(`${name}/lock`), '');
  fs.symlinkSync(at('other'), at('etcd-ts-scratch-link'));
  const before = fs.readdirSync(parent.path, { recursive: true });
  await removeAbandonedScratch(parent.path);
  assert.deepEqual(fs.readdirSync(parent.path, { recursive: true }), before);
});
