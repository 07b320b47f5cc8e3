import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type BackupMetadata, backupName, maybeParseMetadata } from './metadata.ts';
import { formatJson } from './record.ts';

const metadata: BackupMetadata = {
  format: 1,
  savedAt: '2026-12-21T08:12:00Z',
  clusterId: 'cdf818194e3a8c32',
  member: 'm2',
  version: '3.7.0',
  revision: 88_121,
  hash: 4_000_000_000,
  compactRevision: -1,
  keys: 12,
  bytes: 24_608,
  sha256: 'ab',
};

test('names sort by time and name the revision', () => {
  const at = Date.parse(metadata.savedAt);
  assert.equal(backupName(at, 88_121), '2026-12-21T081200Z-rev-88121');
  assert.ok(backupName(at, 99_999) < backupName(at + 1_000, 5));
});

test('metadata round-trips, and other text is rejected', () => {
  assert.deepEqual(maybeParseMetadata(formatJson(metadata)), metadata);
  const others = [
    '',
    'null',
    '{',
    '[]',
    JSON.stringify({ ...metadata, format: 3 }),
    JSON.stringify({ ...metadata, history: 'main' }),
    JSON.stringify({ ...metadata, keys: '12' }),
    JSON.stringify({ ...metadata, savedAt: 'yesterday' }),
    JSON.stringify({ ...metadata, clusterId: undefined }),
  ];
  for (const text of others) assert.equal(maybeParseMetadata(text), undefined, text);
});
