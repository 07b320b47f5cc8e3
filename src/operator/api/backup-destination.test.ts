import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type BackupDestination, parseBackupDestination } from './backup-destination.ts';

function parse(value: unknown): BackupDestination {
  const problems: string[] = [];
  const destination = parseBackupDestination(value, 'spec.destination', problems);
  assert.deepEqual(problems, []);
  return destination;
}

function problemsOf(value: unknown): string[] {
  const problems: string[] = [];
  parseBackupDestination(value, 'd', problems);
  return problems;
}

test('a bucket needs no more than its name', () => {
  assert.deepEqual(parse({ s3: { bucket: 'backups' } }), {
    place: {
      kind: 's3',
      bucket: 'backups',
      region: undefined,
      endpoint: undefined,
      forcePathStyle: undefined,
      secretName: undefined,
    },
    prefix: '',
  });
});

test('slashes around a prefix do not matter', () => {
  const pvc = { claimName: 'backups' };
  for (const prefix of ['a/b', '/a/b', 'a/b/', '//a/b//']) {
    assert.equal(parse({ provider: 'pvc', prefix, pvc }).prefix, 'a/b/');
  }
});

test('an invalid destination is refused with its field name', () => {
  assert.deepEqual(problemsOf({ provider: 'gcs', s3: { bucket: 'abc' } }), [
    'd.provider must be s3 or pvc',
  ]);
  assert.deepEqual(problemsOf({}), ['d.s3.bucket must name a bucket']);
  assert.deepEqual(problemsOf({ pvc: {} }), ['d.pvc.claimName must name a claim']);
  assert.deepEqual(problemsOf({ prefix: 'a/../..', pvc: { claimName: 'c' } }), [
    'd.prefix must not have . or .. as a part',
  ]);
  assert.deepEqual(problemsOf({ s3: { bucket: 'abc', endpoint: 'minio:9000', size: 1 } }), [
    'd.s3.size is not known',
    'd.s3.endpoint must be a URL that begins with https:// or http://',
  ]);
});
