import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { operationsPagePath, withOperationTables } from './gen-operations.ts';

test('the manual has the current tables of operations and timers (npm run gen)', () => {
  const page = readFileSync(operationsPagePath, 'utf8');
  assert.equal(page, withOperationTables(page));
});
