import assert from 'node:assert/strict';
import { test } from 'node:test';
import { shortened } from './shortened.ts';

test('a long text is cut between words, within its bound', () => {
  const text = 'add it with MemberAdd';
  assert.equal(shortened(text, 21), text);
  assert.equal(shortened(text, 16), 'add it with ...');
  assert.equal(shortened('x'.repeat(20), 8), 'xxxxx...');
  for (let max = 4; max < 21; max += 1) assert.ok(shortened(text, max).length <= max);
});
