import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { test } from 'node:test';
import { identityOf, isRunning, parsePsLine } from './process-identity.ts';

test('the start time is read from a line of ps, and never guessed', () => {
  assert.equal(parsePsLine('Ss+  Fri Jan  2 00:01:05 1970    \n'), '86465');
  assert.equal(parsePsLine('Z    Fri Jan  2 00:01:05 1970\n'), 'ended');
  for (const line of ['', 'S -', 'S 12', 'S a b c d e']) assert.equal(parsePsLine(line), undefined);
});

test('a process is recognized until it exits, and a reused pid is not mistaken for it', async () => {
  const child = spawn(process.execPath, ['-e', 'setInterval(() => {}, 1000)']);
  const identity = identityOf(child.pid ?? 0);
  assert.equal(isRunning(identity), true);
  assert.equal(isRunning({ ...identity, startTime: `${Number(identity.startTime) - 1}` }), false);
  assert.equal(isRunning({ ...identity, startTime: '' }), undefined, 'an id alone proves nothing');
  child.kill('SIGKILL');
  await once(child, 'exit');
  assert.equal(isRunning(identity), false);
});

test('an invalid pid is not running', () => {
  for (const pid of [0, -1, 1.5, Number.NaN, 2 ** 30]) {
    assert.equal(isRunning({ pid, startTime: '' }), false);
  }
});
