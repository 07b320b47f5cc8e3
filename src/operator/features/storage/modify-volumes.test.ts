import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterOf, hashOf, startMs } from '../../../../test/support/operator/operator-fixtures.ts';
import {
  doing,
  formed,
  Passes,
  run,
  testRows,
} from '../../../../test/support/operator/reconcile-rows.ts';
import { memberVolumeClaim, memberVolumePlan } from '../../resources/claim.ts';

const storageSpec = { volumeAttributesClassName: 'gold' };
const [gold, plain] = [clusterOf({ size: 1, storageSpec }, formed), clusterOf({ size: 1 }, formed)];
const claim = (attributesClassName: string, more = {}) => ({
  'main-0': { volume: { attributesClassName, ...more } },
});
const unprovisioned = (attributesClassName?: string) =>
  ({
    'main-0': {
      workload: false,
      pod: false,
      report: false,
      volume: {
        state: 'pending',
        awaits: { className: undefined, ...(attributesClassName && { attributesClassName }) },
      },
    },
  }) as const;
const what = 'setting volumeAttributesClassName on the volume of main-0';

testRows([
  ['a claim without a class gets it', gold, claim(''), 'modify-volume main-0'],
  ['a claim with another class gets it', gold, claim('silver'), 'modify-volume main-0'],
  ['a claim gets it once', gold, claim('gold'), 'nothing'],
  ['a claim that is not bound is left alone', gold, claim('', { state: 'pending' }), 'nothing'],
  ['without the field a claim keeps its class', plain, claim('silver'), 'nothing'],
  [
    'a refusal is reported, and not repeated at once',
    gold,
    claim(''),
    `fail: ${what} is refused: no`,
    { refusedWrites: [{ what, why: 'no', atMs: startMs }] },
  ],
]);

test('a new claim has the class from the start, and the pods do not change', () => {
  const { spec } = memberVolumeClaim(gold, memberVolumePlan(gold, 'main-0'));
  assert.equal(spec?.volumeAttributesClassName, 'gold');
  assert.equal(hashOf(gold), hashOf(plain));
});

test('a claim that got no volume is replaced only if the manifest has corrected its class', () => {
  const cluster = clusterOf({ size: 1, storageSpec });
  const isDeleted = (className?: string) =>
    doing(run(cluster, unprovisioned(className))).includes('delete-volume');
  assert.deepEqual([isDeleted('glod'), isDeleted('gold'), isDeleted()], [true, false, false]);
});

test('a volume that is left for another storage class is not modified', () => {
  const passes = new Passes(
    { size: 1, storageSpec: { storageClassName: 'old' } },
    claim('', { className: 'old' }),
  );
  passes.after(1);
  passes.spec = { size: 1, storageSpec: { ...storageSpec, storageClassName: 'new' } };
  for (const _ of [1, 2]) assert.equal(doing(passes.after(1)), 'add-learner main-1');
});

test('the status warns until the driver has applied the class', () => {
  assert.deepEqual(run(gold, claim('gold', { modification: 'Infeasible' })).status.warnings, [
    'data-main-0-0 does not have VolumeAttributesClass gold yet (Infeasible)',
  ]);
});
