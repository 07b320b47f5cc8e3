import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  inputOf,
  observedOf,
} from '../../../test/support/operator/operator-fixtures.ts';
import { volumePlan } from './member-plans.ts';

test('a volume for a restore is as large as the one it replaces and has another name', () => {
  const restore = { destination: { s3: { bucket: 'backups' } }, name: 'b', replaces: 'c1' };
  const storageSpec = { volumeSizeRequest: '8Gi' };
  const { spec } = clusterOf({ restore });
  const source = spec.restore ?? assert.fail('it was not read');
  const status = { clusterID: 'c1', restoring: { replaces: 'c1', source } };
  const cluster = clusterOf({ restore, storageSpec }, { status });
  const replaced = (clusterId: string, name: string, sizeRequest: string) => {
    return { memberName: 'main-0', name, id: name, clusterId, sizeRequest, removal: '' };
  };
  const replacedVolumes = [
    replaced('c0', 'data-main-0-0', '90Gi'),
    replaced('c1', 'data-main-0-0-2', '9Gi'),
  ];
  const plan = volumePlan(inputOf(cluster, observedOf(cluster, {}, { replacedVolumes })), 'main-0');
  assert.deepEqual([plan.name, plan.sizeRequest], ['data-main-0-0-3', '9Gi']);
});
