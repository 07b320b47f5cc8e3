import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  inputOf,
  observedOf,
  streamOf,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { formed } from '../../../../test/support/operator/reconcile-rows.ts';
import { planUnready } from './unready.ts';

const cluster = clusterOf({}, formed);

for (const [claim, ages, isReady, expected] of [
  ['a silent member leaves the Service', [0, 1_600, 0], true, ['main-1']],
  ['a short pause is no silence', [0, 1_400, 0], true, []],
  ['a pod that is not ready needs no mark', [0, 1_600, 0], false, []],
  ['an operator that hears only a minority marks none', [0, 1_600, 1_600], true, []],
] as const) {
  test(claim, () => {
    const streams = ages.map((ageMs, at) => streamOf(`main-${at}`, BigInt(at + 1), 1n, { ageMs }));
    const members = { 'main-0': {}, 'main-1': { pod: { isReady } }, 'main-2': {} };
    const marks = planUnready(inputOf(cluster, observedOf(cluster, members, { streams })));
    assert.deepEqual(
      marks.map(({ memberName }) => memberName),
      expected,
    );
  });
}
