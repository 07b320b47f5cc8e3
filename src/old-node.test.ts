import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';

test('a Node.js without node:sqlite, such as 23.3, gets one line instead of a stack trace', () => {
  const command = ['--no-experimental-sqlite', join(import.meta.dirname, 'start.ts'), 'server'];
  const { status, stderr } = spawnSync(process.execPath, [...command, '--help']);
  assert.match(stderr.toString(), /^etcd-ts: needs node:sqlite, which this Node.js \S+ lacks.*\n$/);
  assert.equal(status, 1);
});
