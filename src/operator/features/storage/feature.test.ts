import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  inputOf,
  type MemberOptions,
  observedOf,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { formed } from '../../../../test/support/operator/reconcile-rows.ts';
import { stateOf } from '../../core/derive-state.ts';
import { growingVolumes, storageHealthy } from './feature.ts';

const gib = 1_024 ** 3;

function verdict(storageSpec: object, member: MemberOptions): string {
  const cluster = clusterOf({ size: 1, storageSpec }, formed);
  const input = inputOf(cluster, observedOf(cluster, { 'main-0': member }));
  const { status, reason, message } = storageHealthy({ ...input, state: stateOf(input) });
  return `${status} ${reason}: ${message}`;
}

test('a size that was refused is a fault as long as it is asked for', () => {
  const refusedSize = { size: '9Gi', why: 'the class cannot expand' };
  const volume = { sizeRequest: '8Gi', refusedSize };
  const expected = 'False VolumeCannotGrow: data-main-0-0: the class cannot expand';
  assert.equal(verdict({ volumeSizeRequest: '9Gi' }, { volume }), expected);
  assert.match(verdict({ volumeSizeRequest: '8Gi' }, { volume }), /^Unknown NotReported/);
});

test('an accepted size that the driver cannot provide is a fault', () => {
  const volume = { sizeRequest: '9Gi', bytes: 8 * gib, resizeProblem: 'no space in the pool' };
  const expected = 'False VolumeCannotGrow: data-main-0-0: no space in the pool';
  assert.equal(verdict({ volumeSizeRequest: '9Gi' }, { volume }), expected);
});

test('a pending expansion is reported even without a reason', () => {
  const cluster = clusterOf({ size: 1 }, formed);
  const told = (bytes: number): readonly string[] => {
    const volume = { sizeRequest: '9Gi', bytes };
    const observed = observedOf(cluster, { 'main-0': { volume } });
    return growingVolumes(stateOf(inputOf(cluster, observed)));
  };
  assert.deepEqual(told(8 * gib), ['data-main-0-0 is being expanded to 9Gi and has 8192Mi so far']);
  assert.deepEqual(told(9 * gib), []);
});

test('data that outgrows the limit is reported with the remedy', () => {
  const volume = { sizeRequest: '8Gi', bytes: 8 * gib };
  const report = { dbSizeInUse: 3.5 * gib };
  const words = verdict({ autoGrow: { max: '8Gi' } }, { volume, report });
  assert.match(words, /^False GrowthLimitReached: .*raise spec\.storageSpec\.autoGrow\.max$/);
});
