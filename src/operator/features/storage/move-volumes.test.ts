import assert from 'node:assert/strict';
import { test } from 'node:test';
import { doing, Passes, settled } from '../../../../test/support/operator/reconcile-rows.ts';

const old = { volume: { className: 'slow', sizeRequest: '8Gi' }, report: { dbSizeInUse: 2 ** 29 } };
const members = { 'main-0': old, 'main-1': old, 'main-2': old };
const fast = { storageSpec: { storageClassName: 'fast' } };

function changed(spec: object): Passes {
  const passes = new Passes({ storageSpec: { storageClassName: 'slow' } }, members);
  passes.after(0);
  passes.spec = spec;
  return passes;
}

for (const [sentence, storageSpec, expected] of [
  ['another class moves the members', fast.storageSpec, /^add-learner main-3/],
  ['a smaller size moves them', { volumeSizeRequest: '2Gi' }, /^add-learner main-3/],
  [
    'a size that cannot hold the data is refused',
    { volumeSizeRequest: '1Gi' },
    /^fail: .*"volumeSizeRequest":"2048Mi"/,
  ],
  ['leaving the class out moves nothing', {}, /^nothing/],
  [
    'volumes that grow by themselves never shrink',
    { volumeSizeRequest: '2Gi', autoGrow: { max: '9Gi' } },
    /^nothing/,
  ],
] as const) {
  test(sentence, () => assert.match(doing(changed({ storageSpec }).after(0)), expected));
}

test('an upgraded operator leaves volumes that differed before', () => {
  const passes = new Passes(
    { storageSpec: { ...fast.storageSpec, volumeSizeRequest: '2Gi' } },
    members,
  );
  assert.deepEqual([passes.after(0), passes.after(1)].map(doing), ['nothing', 'nothing']);
});

test('a move begins in a window, and its member leaves when the new one votes', () => {
  const passes = changed({
    ...fast,
    maintenance: { windows: [{ schedule: '0 1 * * *', duration: '1m' }] },
  });
  assert.equal(doing(passes.after(0)), 'nothing');
  assert.equal(doing(passes.after(3_600)), 'add-learner main-3');
  // A webhook has given the new claim the old class.
  const later = passes.after(600, { 'main-3': old });
  assert.equal(doing(later), 'remove-member main-2');
  assert.ok(!later.status.storage?.otherClass.includes('disk-main-3'));
});

test('no move begins while a member is down', () => {
  assert.match(
    doing(changed(fast).after(0, { 'main-1': { ...old, report: false } })),
    /^wait: main-1/,
  );
});

test('taking the change back removes the learner', () => {
  const passes = changed(fast);
  passes.after(0);
  passes.spec = { storageSpec: { storageClassName: 'slow' } };
  const learner = { listed: { isLearner: true }, volume: { className: 'fast' } };
  passes.more = { objects: settled(passes.cluster, 4) };
  assert.equal(doing(passes.after(1, { 'main-3': learner })), 'remove-member main-3');
});
