import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { accepted, refusal } from '../../../../test/support/operator/spec-fields.ts';
import { activeRestore, initialClusterToken } from '../../core/active-restore.ts';
import { restoreFields } from './restore.ts';

const destination = { s3: { bucket: 'backups' } };

const { bootstrap, restore } = restoreFields.spec;
const problemsOf = (value: unknown) => refusal(restore, value, 'spec.restore');

test('an in-place restore names the cluster to replace and a backup', () => {
  const whole = { destination, name: 'b-rev-1', replaces: 'c1' };
  assert.equal(problemsOf(whole), '');
  assert.match(problemsOf({ ...whole, replaces: undefined }), /replaces must be the id/);
  // Without quotes YAML reads such an id as a number.
  assert.match(problemsOf({ ...whole, replaces: 1234 }), /in quotes/);
  assert.match(problemsOf({ ...whole, name: undefined }), /name must name one backup/);
  assert.match(problemsOf({ ...whole, name: '../other' }), /name must be the name of a backup/);
  assert.match(problemsOf({ ...whole, path: '/backups' }), /either destination or/);
  const named = { backupRef: { name: 'nightly-1' }, replaces: 'c1' };
  assert.equal(problemsOf(named), '');
  assert.match(problemsOf({ ...named, destination }), /either destination or backupRef/);
  assert.match(problemsOf({ ...named, name: 'b' }), /name goes with destination/);
  assert.match(problemsOf({ ...named, backupRef: {} }), /backupRef\.name is required/);
  assert.match(problemsOf({ ...whole, nme: 'x' }), /spec\.restore\.nme is not a field/);
});

test('only a new cluster takes a key prefix, and never an empty one', () => {
  const source = { destination, latest: true, keys: { prefix: '/a b/$(X)/ü' } };
  assert.equal(accepted(bootstrap, { restore: source })?.restore?.keyPrefix, source.keys.prefix);
  assert.match(problemsOf({ ...source, replaces: 'c1' }), /keys is only for a new cluster/);
  for (const prefix of ['', '/a/\n', '/\0', 7, null, undefined]) {
    const restore = { ...source, keys: { prefix } };
    const problems = refusal(bootstrap, { restore }, 'spec.bootstrap');
    assert.match(problems, /keys\.prefix must be the start of some keys/);
  }
});

test('a backup may be named by either of its files', () => {
  for (const name of ['b', 'b.snapshot', 'b.snapshot.zst.age', 'b.json']) {
    assert.equal(accepted(bootstrap, { restore: { destination, name } })?.restore?.name, 'b');
  }
});

test('a restore is open while it names the recorded cluster and its trial has passed', () => {
  const spec = { restore: { destination, name: 'b', replaces: 'c1' } };
  const source = clusterOf(spec).spec.restore ?? assert.fail('it was not read');
  const restoring = { replaces: 'c1', source };
  const given = (clusterID: string) => clusterOf(spec, { status: { clusterID, restoring } });
  const isOpen = (clusterID: string): boolean => activeRestore(given(clusterID)) !== undefined;
  assert.deepEqual(['c1', 'c2', ''].map(isOpen), [true, false, false]);
  assert.equal(activeRestore(clusterOf(spec, { status: { clusterID: 'c1' } })), undefined);
  const tokenOf = (clusterID: string) => initialClusterToken(given(clusterID));
  assert.notEqual(tokenOf('c1'), tokenOf('c2'), 'the ids that come of it are other ones');
});

test('a restore point is one revision, one time or the end', () => {
  const rows = [
    [{ toRevision: 7 }, /^$/],
    [{ toTime: '2026-12-23T13:00:00.5+01:00', latest: false }, /^$/],
    [{ latest: true, clusterID: 'ab' }, /^$/],
    [{ latest: false }, /name must name one backup/],
    [{ toRevision: 0 }, /toRevision must be a whole number/],
    [{ toTime: '2026-12-23T13:00:00' }, /toTime must be a time with a zone/],
    [{ toRevision: 7, latest: true }, /only one of/],
    [{ name: 'b', clusterID: 'ab', history: '0a1b2c3d' }, /^$/],
    [{ history: '0a1b2c3d' }, /name must name one backup/],
    [{ latest: true, history: 12_345_678 }, /history must be eight hexadecimal digits, in quotes/],
    [{ latest: true, timeout: 60 }, /timeout must be a duration/],
    [{ latest: true, identitySecretRef: 'key' }, /identitySecretRef must be a map/],
  ] as const;
  for (const [fields, words] of rows) {
    assert.match(problemsOf({ destination, replaces: 'c1', ...fields }), words);
  }
});

test('a restore point refers to the replaced cluster unless a backup or an id is named', () => {
  const idOf = (fields: object) =>
    accepted(restore, { destination, replaces: 'c1', latest: true, ...fields }).point?.clusterID;
  assert.deepEqual([{}, { clusterID: 'ab' }, { name: 'b' }].map(idOf), ['c1', 'ab', undefined]);
  assert.equal(idOf({ history: '0a1b2c3d' }), undefined);
});
