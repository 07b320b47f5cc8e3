import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { contentHash } from '../../resources/content-hash.ts';
import { fetchOf, restoreHash } from '../../resources/founder-restore.ts';

const destination = { pvc: { claimName: 'backups' } };
const sourceOf = (fields: object) =>
  clusterOf({ bootstrap: { restore: { destination, ...fields } } }).spec.bootstrap?.restore ??
  assert.fail();

for (const [fields, expected] of [
  [{}, '/backups/ --latest'],
  [{ clusterID: 'c1' }, '/backups/ --latest --cluster-id=c1'],
  [{ toRevision: 7 }, '/backups/ --to-revision=7'],
  [{ name: 'b' }, '/backups/b.snapshot'],
  [{ name: 'b', latest: true }, '/backups/b.snapshot --latest'],
] as const) {
  test(`a destination with ${JSON.stringify(fields)} is restored as ${expected}`, () => {
    assert.equal(fetchOf(sourceOf(fields))?.args.join(' '), expected);
  });
}

test('the default is not in the hash, which founders of 0.8.0 have stored without it', () => {
  const source = sourceOf({});
  assert.equal(restoreHash(source), contentHash({ place: source.place }));
});

test('a restore in place has no default', () => {
  assert.throws(() => clusterOf({ restore: { destination, replaces: 'c1' } }), /name one backup/);
});
