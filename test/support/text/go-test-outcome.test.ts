import assert from 'node:assert/strict';
import { test } from 'node:test';
import { outcomeOf } from './go-test-outcome.ts';

for (const [what, results, expected] of [
  ['passes', ['PASS: TestA'], 'passed'],
  ['skips', ['SKIP: TestA'], 'skipped'],
  ['has a failing subtest', ['FAIL: TestA', 'PASS: TestA/a', 'FAIL: TestA/b'], 'failed'],
  ['never ends', [], 'failed'],
  ['skips some subtests', ['PASS: TestA', 'SKIP: TestA/ab', 'PASS: TestA/a'], 'passed'],
  ['skips all subtests', ['PASS: TestA', 'SKIP: TestA/a', 'SKIP: TestA/b'], 'skipped'],
  ['skips all nested subtests', ['PASS: TestA', 'PASS: TestA/a', 'SKIP: TestA/a/b'], 'skipped'],
] as const) {
  test(`a Go test that ${what} counts as ${expected}`, () => {
    const lines = results.map((result) => `    --- ${result} (0.01s)\n`);
    assert.equal(outcomeOf('TestA', `=== RUN   TestA\n${lines.join('')}`), expected);
  });
}
