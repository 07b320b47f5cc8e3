import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { formed, testRows } from '../../../../test/support/operator/reconcile-rows.ts';
import { addedPatch, addedRecord } from '../../resources/added-metadata.ts';

const labelled = (labels: object) => clusterOf({ size: 1, storageSpec: { labels } }, formed);
const cluster = labelled({ team: 'a' });
const record = addedRecord(cluster.spec.storageSpec);
const claim = (added: string) => ({ 'main-0': { volume: { added } } });

testRows([
  ['an existing claim gets new labels', cluster, claim(''), 'label-volume main-0'],
  ['a claim gets them once', cluster, claim(record), 'nothing'],
  ['a claim of an earlier release is left alone', labelled({}), claim(''), 'nothing'],
]);

test('a label that leaves the manifest leaves the claim', () => {
  const { labels } = addedPatch({ labels: { tier: 'b' } }, record);
  assert.deepEqual(labels, { team: null, tier: 'b' });
});
