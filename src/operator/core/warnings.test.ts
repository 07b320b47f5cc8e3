import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterOf } from '../../../test/support/operator/operator-fixtures.ts';
import { formed, run } from '../../../test/support/operator/reconcile-rows.ts';
import { warningStatus } from './warnings.ts';

const members = { 'main-0': {}, 'main-1': {}, 'main-2': {} };

test("the details follow all features' warnings in order, and are absent without any", () => {
  assert.equal('warningDetails' in run(clusterOf({}, formed), members).status, false);
  const cluster = clusterOf({ size: 4, service: { type: 'NodePort' } }, formed);
  const { warnings, warningDetails = [] } = run(cluster, members).status;
  assert.deepEqual(
    warningDetails.map(({ reason, message }) => [reason, message]),
    [
      ['EvenSize', warnings[0]],
      ['UnprotectedService', warnings[1]],
    ],
  );
});

test('the sentence ends with the remedies, which the details have as data', () => {
  const remedies = [{ action: 'To go back', command: 'restore' }];
  const warning = { reason: 'LaterHistory', message: 'it is old', remedies } as const;
  assert.deepEqual(warningStatus([warning]), {
    warnings: ['it is old. To go back: restore'],
    warningDetails: [warning],
  });
});
