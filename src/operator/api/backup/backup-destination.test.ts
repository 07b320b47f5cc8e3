import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accepted, refusal } from '../../../../test/support/operator/spec-fields.ts';
import { backupDestination } from './backup-destination.ts';

const parse = (value: unknown) => accepted(backupDestination(''), value);
const problemsOf = (value: unknown) => refusal(backupDestination(''), value, 'd').split('\n');

test('a bucket needs no more than its name', () => {
  assert.deepEqual(parse({ s3: { bucket: 'backups' } }), {
    place: {
      kind: 's3',
      bucket: 'backups',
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
  assert.deepEqual(problemsOf({ provider: 'oss', s3: { bucket: 'abc' } }), [
    'd.provider must be s3 or azure or gcs or pvc',
  ]);
  assert.deepEqual(problemsOf({}), ['d: give one of s3, azure, gcs or pvc']);
  assert.deepEqual(problemsOf({ pvc: {} }), ['d.pvc.claimName is required']);
  assert.deepEqual(problemsOf({ prefix: 'a/../..', pvc: { claimName: 'c' } }), [
    'd.prefix must not have . or .. as a part',
  ]);
  assert.deepEqual(problemsOf({ s3: { bucket: 'abc', endpoint: 'minio:9000', size: 1 } }), [
    'd.s3.size is not a field: the fields here are bucket, region, endpoint, forcePathStyle, ' +
      'serverSideEncryption, proxy',
    'd.s3.endpoint must be a URL that begins with https:// or http://',
  ]);
});

test('a destination has one place, and its names cannot become part of an address', () => {
  const azure = { account: 'etcd', container: 'backups' };
  assert.deepEqual(parse({ provider: 'azure', azure }).place, { kind: 'azure', ...azure });
  assert.match(problemsOf({ azure, gcs: { bucket: 'abc' } }).join(), /give one of/);
  assert.match(problemsOf({ provider: 'gcs', azure }).join(), /provider must match/);
  for (const text of ['other.example/', '../other', 'abc?x', '$(KEY)']) {
    assert.match(problemsOf({ azure: { ...azure, account: text } }).join(), /account must be/);
    assert.match(problemsOf({ azure: { ...azure, container: text } }).join(), /container must be/);
    assert.match(problemsOf({ gcs: { bucket: text } }).join(), /bucket must be/);
  }
});
