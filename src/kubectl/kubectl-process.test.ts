import assert from 'node:assert/strict';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { findKubectl } from './kubectl-process.ts';

test('a multi-call binary is run by its link, and no other kubectl takes its place', () => {
  using folder = fs.mkdtempDisposableSync(join(fs.realpathSync(tmpdir()), 'find-kubectl-'));
  const at = (path: string): string => join(folder.path, path);
  for (const name of ['other', 'bin']) fs.mkdirSync(at(name));
  for (const name of ['multi', 'other/kubectl']) fs.writeFileSync(at(name), '');
  const environment = { KUBECTL_PATH: at('multi'), PATH: `${at('other')}:${at('bin')}` };
  assert.equal(findKubectl(environment), at('multi'));

  fs.symlinkSync('../multi', at('bin/kubectl'));
  assert.equal(findKubectl(environment), at('bin/kubectl'));
  fs.symlinkSync('multi', at('kubectl'));
  assert.equal(findKubectl({ KUBECTL_PATH: at('multi') }), at('kubectl'));

  assert.equal(findKubectl({ ...environment, KUBECTL_PATH: at('none') }), at('none'));
  assert.equal(findKubectl({ ...environment, KUBECTL_PATH: '' }), 'kubectl');
});
