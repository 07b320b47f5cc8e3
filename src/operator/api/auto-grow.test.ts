import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseAutoGrow } from './auto-grow.ts';

test('autoGrow requires a maximum and defaults the other fields', () => {
  const problems: string[] = [];
  assert.deepEqual(parseAutoGrow({ max: '100Gi' }, problems), {
    enabled: true,
    whenUsedAbove: 80,
    step: 25,
    max: '100Gi',
  });
  assert.equal(parseAutoGrow(undefined, problems), undefined);
  assert.deepEqual(problems, []);
});

test('an invalid percentage or size is refused with its field name', () => {
  const rows: readonly (readonly [object, RegExp])[] = [
    [{}, /autoGrow\.max must say/],
    [{ max: '100GB' }, /autoGrow\.max is not a Kubernetes quantity: write 100G/],
    [{ max: '1Gi', step: '0%' }, /autoGrow\.step must be a percentage from 1% to 100%/],
    [{ max: '1Gi', step: 25 }, /autoGrow\.step/],
    [{ max: '1Gi', whenUsedAbove: '100%' }, /autoGrow\.whenUsedAbove .* to 99%/],
    [{ max: '1Gi', enabled: 'maybe' }, /autoGrow\.enabled must be true or false/],
  ];
  for (const [value, words] of rows) {
    const problems: string[] = [];
    parseAutoGrow(value, problems);
    assert.match(problems.join('\n'), words);
    assert.equal(problems.length, 1);
  }
});
