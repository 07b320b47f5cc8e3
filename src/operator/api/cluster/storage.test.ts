import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accepted, refusal } from '../../../../test/support/operator/spec-fields.ts';
import { storageFields } from './storage.ts';

const { storageSpec } = storageFields.spec;

test('autoGrow requires a maximum and defaults the other fields', () => {
  assert.deepEqual(accepted(storageSpec, { autoGrow: { max: '100Gi' } }).autoGrow, {
    enabled: true,
    whenUsedAbove: 80,
    step: 25,
    max: '100Gi',
  });
  assert.equal(accepted(storageSpec, {}).autoGrow, undefined);
});

test('an invalid percentage or size is refused with its field name', () => {
  const rows: readonly (readonly [object, RegExp])[] = [
    [{}, /autoGrow\.max is required/],
    [{ max: '100GB' }, /autoGrow\.max is not a Kubernetes quantity: write a number/],
    [{ max: '1Gi', step: '0%' }, /autoGrow\.step must be a percentage from 1% to 100%/],
    [{ max: '1Gi', step: 25 }, /autoGrow\.step/],
    [{ max: '1Gi', whenUsedAbove: '100%' }, /autoGrow\.whenUsedAbove .* to 99%/],
    [{ max: '1Gi', enabled: 'maybe' }, /autoGrow\.enabled must be true or false/],
  ];
  for (const [value, words] of rows) {
    const problems = refusal(storageSpec, { autoGrow: value }, 'spec.storageSpec');
    assert.match(problems, words);
    assert.equal(problems.split('\n').length, 1);
  }
});
