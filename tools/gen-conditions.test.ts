import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { storageWarningNames } from '../src/etcd/storage/volume/storage-warnings.ts';
import { reasonTables } from '../src/operator/api/reasons.ts';
import { warningReason } from '../src/operator/features/storage/feature.ts';
import { conditionReasons, operatorCode } from '../test/support/text/public-names.ts';
import { conditionsPagePath, withReasonTables } from './gen-conditions.ts';

const page = readFileSync(conditionsPagePath, 'utf8');

test('the manual has the current tables of reasons, each once (npm run gen)', () => {
  assert.equal(page, withReasonTables(page));
  const marked = page.match(/(?<=gen-conditions\.ts: )\w+/g) ?? [];
  assert.deepEqual(marked.toSorted(), Object.keys(reasonTables).toSorted());
});

/** The quoted words of the code, except where it only compares, lists or declares them. */
function givenWords(code: string): readonly string[] {
  const notGiven = [
    /(?:[!=]==|\bcase) '\w+'/g,
    /'\w+'(?:\s+\| '\w+')+/g,
    /\[\s*(?:'\w+',?\s*)+\]/g,
    /^ *'\w+',\n(?: *'\w+',\n)+/gm,
    /\b(?:phase|state|type|kind|cause): '\w+'/g,
    /'(?:Normal|Warning)',\s*(?:reason: )?'\w+'/g,
  ];
  const rest = notGiven.reduce((text, pattern) => text.replace(pattern, ''), code);
  return rest.match(/(?<=')[A-Z]\w+(?=')/g) ?? [];
}

test('a word that is only compared, listed or used for an event does not count as given', () => {
  const code = `if (reason === 'A1' || ['A2', 'A3'].includes(reason)) event('Normal', 'A4', text);
    type Own = 'A5' | 'A6';
    return { phase: 'A7', outcome: fail(isLate ? 'B1' : 'B2', text), reason: 'B3' };`;
  assert.deepEqual(givenWords(code), ['B1', 'B2', 'B3']);
});

test('the operator gives every reason of the table', () => {
  const given = new Set([
    ...givenWords(operatorCode),
    ...storageWarningNames.map(warningReason),
    // kubelet gives this one, and a backup's condition repeats it.
    'CreateContainerConfigError',
  ]);
  assert.deepEqual(
    conditionReasons.filter((reason) => !given.has(reason)),
    [],
  );
});

test("the table has every storage warning of this release's server", () => {
  const listed = Object.keys(reasonTables.storageHealthy.False);
  assert.deepEqual(
    storageWarningNames.map(warningReason).filter((reason) => !listed.includes(reason)),
    [],
  );
});
