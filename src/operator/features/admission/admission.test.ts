import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterOf, startMs } from '../../../../test/support/operator/operator-fixtures.ts';
import {
  doing,
  formed,
  run,
  settled,
  testRows,
} from '../../../../test/support/operator/reconcile-rows.ts';

const one = clusterOf({ size: 1 }, formed);
const three = clusterOf({ size: 3 }, formed);
const refusal = 'exceeded quota: team';
const refused = { workload: { refusal }, pod: false } as const;
const outdated = { workload: { refusal, templateHash: 'old' }, pod: false } as const;
const unready = { pod: { isReady: false } };

const fast = clusterOf({ size: 1, storageSpec: { storageClassName: 'fast' } });
const waiting = { container: { state: 'waiting', reason: 'Unschedulable' } } as const;
const claim = (className: string) =>
  ({ state: 'pending', awaits: { className }, refusal: `${className} not found` }) as const;
const unprovisioned = { pod: waiting, report: false, volume: claim('fats') } as const;
const stopped = { ...unprovisioned, workload: false, pod: false } as const;

const service = { what: 'applying Service main', why: refusal, atMs: startMs };
const withoutService = settled(three, 3).filter(
  ({ kind, name }) => kind !== 'Service' || name !== 'main',
);

testRows([
  [
    'a refused pod of a new cluster is reported',
    clusterOf({ size: 1 }),
    { 'main-0': refused },
    `fail: main-0: ${refusal}`,
  ],
  [
    'a refused pod of a serving cluster is reported',
    three,
    { 'main-0': {}, 'main-1': {}, 'main-2': refused },
    `fail: main-2: ${refusal}`,
  ],
  [
    'a corrected manifest reaches the only member, whose pod was refused',
    one,
    { 'main-0': outdated },
    'ensure-member main-0',
  ],
  [
    'a corrected manifest reaches a refused member while another is unready',
    three,
    { 'main-0': {}, 'main-1': unready, 'main-2': outdated },
    'ensure-member main-2',
  ],
  [
    'a claim that gets no volume is reported',
    fast,
    { 'main-0': { ...unprovisioned, volume: claim('fast') } },
    'fail: data-main-0-0: fast not found',
  ],
  [
    'a corrected storage class first stops the member that waits',
    fast,
    { 'main-0': unprovisioned },
    'delete-member main-0',
  ],
  [
    'a corrected storage class then deletes the claim that got no volume',
    fast,
    { 'main-0': stopped },
    'delete-volume main-0',
  ],
  [
    'no member starts on a claim that is being replaced',
    fast,
    {
      'main-0': { ...stopped, volume: { ...claim('fats'), state: 'deleting', refusal: undefined } },
    },
    'wait: the unused claim of main-0 is being deleted',
  ],
  [
    'another storage class leaves a bound claim alone',
    { ...fast, status: one.status },
    { 'main-0': {} },
    'nothing',
  ],
  [
    'a refused Service is reported',
    three,
    { 'main-0': {}, 'main-1': {}, 'main-2': {} },
    `fail: applying Service main is refused: ${refusal}`,
    { objects: withoutService, refusedWrites: [service] },
  ],
  [
    'a refused Service does not hold up a member',
    three,
    { 'main-0': {}, 'main-1': {}, 'main-2': { workload: false, pod: false } },
    'ensure-member main-2',
    { objects: withoutService, refusedWrites: [service] },
  ],
]);

test('a refused write is tried again later, and stays reported meanwhile', () => {
  const refusedWrites = [{ ...service, atMs: startMs - 60_000 }];
  const members = { 'main-0': {}, 'main-1': {}, 'main-2': {} };
  const result = run(three, members, { objects: withoutService, refusedWrites });
  assert.equal(doing(result), `fail: applying Service main is refused: ${refusal}`);
  assert.equal(result.actions[0]?.kind, 'apply-object');
});

test("a refused pod is its member's reason", () => {
  assert.equal(run(one, { 'main-0': refused }).status.members[0]?.reason, refusal);
});
