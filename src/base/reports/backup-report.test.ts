import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type BackupReport, backupReportText, maybeParseBackupReport } from './backup-report.ts';

const backup = {
  name: '2026-12-21T081200Z-rev-7',
  savedAt: '2026-12-21T08:12:00Z',
  clusterId: 'cdf818194e3a8c32',
  member: 'main-1',
  version: '3.7.0',
  revision: 7,
  keys: 3,
  bytes: 20_512,
  sha256: 'ab'.repeat(32),
};

test('a report fits in a termination message, however long its error is', () => {
  for (const character of ['x', '"', '\u0001', '€', '🚀']) {
    const failure = { at: 'destination', message: character.repeat(20_000) } as const;
    const text = backupReportText({ backup, failure });
    assert.ok(Buffer.byteLength(text) <= 4_096);
    const read = maybeParseBackupReport(text);
    assert.deepEqual(read?.backup, backup);
    assert.equal(read.failure?.at, 'destination');
    assert.ok(read.failure.message.startsWith(character));
  }
});

test('a report round-trips, and other text is rejected', () => {
  const report: BackupReport = { failure: { at: 'cluster', message: 'no member answers' } };
  assert.deepEqual(maybeParseBackupReport(backupReportText(report)), report);
  const wrong = JSON.stringify({ backup: { ...backup, revision: '7' } });
  for (const text of ['', 'Error: unknown command', '{}', '[]', 'null', '7', '{"cut":', wrong]) {
    assert.equal(maybeParseBackupReport(text), undefined);
  }
});
