import assert from 'node:assert/strict';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { ManualClock } from '../../test/support/manual-clock.ts';
import { type ErrorOutput, progressOn } from './progress-output.ts';

/** Returns the progress text that a long task writes to this output. */
function saidOn(out: Omit<ErrorOutput, 'write'>): string {
  let text = '';
  const clock = new ManualClock();
  const progress = progressOn({ ...out, write: (part: string) => (text += part) }, clock);
  progress.begin('reading', 100, 'pages');
  clock.advance(10_000);
  progress.advance(50);
  return text;
}

test('a terminal gets a bar, a file lines, and a pipe nothing', (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'progress-'));
  const [file, nowhere] = [openSync(join(dir, 'log'), 'w'), openSync('/dev/null', 'w')];
  t.after(() => {
    closeSync(file);
    closeSync(nowhere);
    rmSync(dir, { recursive: true });
  });
  assert.match(saidOn({ isTTY: true, columns: 100, fd: nowhere }), /^\rreading {2}\[####.*50%/);
  assert.equal(saidOn({ fd: file }), 'reading: 50%, 50 of 100 pages, 10 s left\n');
  assert.equal(saidOn({ fd: nowhere }), '');
  assert.equal(saidOn({}), '');
  assert.equal(readFileSync(join(dir, 'log'), 'utf8'), '', 'only what is written through it');
});
