import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  hashOf,
  inputOf,
  type MemberOptions,
  observedOf,
  podSettings,
  streamOf,
} from '../../../test/support/operator/operator-fixtures.ts';
import { doing, formed, Passes } from '../../../test/support/operator/reconcile-rows.ts';
import { operatorFeatures, reconcile } from '../reconcile.ts';
import { planInputOf, type ReconcileResult } from './pass.ts';
import type { MemberState } from './state.ts';
import { withheldRemoval } from './unsupported-members.ts';

const names = ['main-0', 'main-1', 'main-2'];

function on(image: string): MemberOptions {
  const templateHash = hashOf(clusterOf({ image }));
  return { workload: { image, templateHash }, pod: { templateHash } };
}

const allOn = (image: string) => Object.fromEntries(names.map((name) => [name, on(image)]));
const reporting = (...releases: readonly string[]) => ({
  streams: releases.map((release, at) => streamOf(`main-${at}`, BigInt(at + 1), 1n, { release })),
});
const isWarned = ({ status }: ReconcileResult): boolean =>
  status.warningDetails?.some(({ reason }) => reason === 'UnsupportedMembers') === true;

for (const [tag, releases, isTooOld] of [
  ['v0.8.0', [], true],
  ['0.1.0@sha256:00', [], true],
  ['dev', ['earlier', 'earlier', 'earlier'], true],
  ['dev', ['0.10.0', '0.9', 'earlier'], true],
  ['dev', [], false],
  ['dev', ['0.9', '0.9', '0.10.0'], false],
  ['v0.9.1', [], false],
  ['v0.10.0', [], false],
  ['v1.0.7', ['1.0.7'], false],
  ['20.7.1', [], false],
] as const) {
  test(`members of ${tag} that report [${releases.join()}] are ${isTooOld ? 'not ' : ''}removed`, () => {
    const image = `x:${tag}`;
    const passes = new Passes({ image, size: 2 }, allOn(image));
    passes.more = reporting(...releases);
    const result = passes.after(0);
    assert.equal(isWarned(result), isTooOld);
    assert.match(
      doing(result),
      isTooOld ? /^fail: main-2 is not removed/ : /^remove-member main-2/,
    );
  });
}

test('a reported release holds while no stream is open, and until the members report another', () => {
  const passes = new Passes({ image: 'x:dev' }, allOn('x:dev'));
  const warned = [reporting('earlier'), {}, reporting('0.9'), {}].map((more) => {
    passes.more = more;
    return isWarned(passes.after(1));
  });
  assert.deepEqual(warned, [true, true, false, false]);
});

for (const [image, release, isOwn] of [
  ['x:v0.8.0', '0.10.0', false],
  ['x@sha256:00', 'earlier', false],
  ['x@sha256:00', '0.9', true],
] as const) {
  test(`${image} of ${release} is ${isOwn ? '' : 'not '}restored by its own image`, () => {
    const passes = new Passes({ image }, allOn(image));
    passes.more = reporting(release);
    passes.after(1);
    const restore = { destination: { pvc: { claimName: 'backups' } }, name: 'b', replaces: 'c1' };
    passes.spec = { image, restore };
    const trial = passes.after(1).actions.find((action) => action.kind === 'try-restore');
    const expected = isOwn ? image : podSettings.defaultImage;
    assert.equal(trial?.image, expected);
  });
}

test('the workload of a member that has left does not count', () => {
  const left = { ...on('x:v0.7.0'), listed: false, report: false } as const;
  const passes = new Passes({ image: 'x:v0.9.0' }, { ...allOn('x:v0.9.0'), 'main-3': left });
  const result = passes.after(0);
  assert.deepEqual([isWarned(result), doing(result)], [false, 'delete-member main-3']);
});

test('`up` runs this program whatever the tag is, so no member of it is too old', () => {
  const cluster = clusterOf({ image: 'x:v0.7.0' }, formed);
  const input = inputOf(cluster, observedOf(cluster, allOn('x:v0.7.0')));
  const ofUp = { ...input, settings: { ...input.settings, ignoresImages: true } } as const;
  assert.deepEqual(
    [input, ofUp].map((one) => isWarned(reconcile(one))),
    [true, false],
  );
});

test('a Go member of a takeover is rebuilt beside members of 0.7', () => {
  const cluster = clusterOf({ image: 'x:v0.7.0' }, formed);
  const input = planInputOf(
    inputOf(cluster, observedOf(cluster, allOn('x:v0.7.0'))),
    operatorFeatures,
  );
  const [own = assert.fail()] = input.state.members;
  const ofGo = { ...own, old: {} } as MemberState;
  assert.deepEqual(
    [own, ofGo].map((member) => withheldRemoval(input, member)?.outcome.then),
    ['fail', undefined],
  );
});
