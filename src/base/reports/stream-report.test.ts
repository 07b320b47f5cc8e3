import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseStreamReport, reportedRangesMax } from './stream-report.ts';

const range = { clusterID: 'a', fromRevision: 1, fromTime: 'x', toRevision: 2, toTime: 'y' };
const reportOf = (restorable: readonly object[]): string =>
  JSON.stringify({ problem: '', coverage: { restorable, gaps: [] } });

test('a report keeps only known fields and the newest ranges', () => {
  const ranges = Array.from({ length: 40 }, (_, toRevision) => ({ ...range, toRevision, more: 1 }));
  const { restorable = [] } = parseStreamReport(reportOf(ranges)).coverage ?? {};
  assert.equal(restorable.length, reportedRangesMax);
  assert.deepEqual(restorable.at(-1), { ...range, toRevision: 39 });
});

test('text that is not a report is rejected', () => {
  for (const text of ['', 'null', '{}', reportOf([{ ...range, toRevision: '2' }])]) {
    assert.throws(() => parseStreamReport(text));
  }
});
