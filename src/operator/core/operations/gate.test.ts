/** The limits of the gate's exceptions. ../voting-status.test.ts enumerates its quorum counts. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  inputOf,
  type MemberOptions,
  observedOf,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { stateOf } from '../derive-state.ts';
import { gate, pendingRestartPermit } from './gate.ts';

const cluster = clusterOf({ size: 3 }, { status: { clusterID: 'c1' } });

/** Three voters: the healthy leader main-0, `other` as main-1, and `target` as main-2. */
function threeVoters(target: MemberOptions, other: MemberOptions = {}) {
  const input = inputOf(
    cluster,
    observedOf(cluster, { 'main-0': {}, 'main-1': other, 'main-2': target }),
  );
  const state = stateOf(input);
  return { input: { ...input, state }, member: state.members[2] ?? assert.fail('no main-2') };
}

function waitReason(kind: 'restart' | 'remove', target: MemberOptions, other: MemberOptions) {
  const { input, member } = threeVoters(target, other);
  return gate(input, { kind, member });
}

test('while a sidecar keeps a voter unready, only a member in the same state may restart', () => {
  const unready = { pod: { isReady: false, heldBy: 'container agent is not ready' } };
  assert.equal(waitReason('restart', unready, unready), undefined);
  assert.equal(
    waitReason('restart', {}, unready),
    'the next member waits for main-1: container agent is not ready',
  );
});

test('the vote of a corrupt member counts only for removing a member that does not answer', () => {
  const corrupt = { report: { store: 'alone', alarms: ['CORRUPT'] } } as const;
  const lost = { report: false, volume: false, pod: { isReady: false } } as const;
  assert.equal(waitReason('remove', lost, corrupt), undefined);
  assert.equal(
    waitReason('remove', {}, corrupt),
    'main-2 cannot be removed yet: the others would have no quorum',
  );
});

test('a pod that its StatefulSet has not replaced may be deleted only if outdated and unready', () => {
  const mayDelete = (revision: string, isReady: boolean) => {
    const { member } = threeVoters({
      workload: { revision: 'new' },
      pod: { revision, isReady },
    });
    return pendingRestartPermit(member) !== undefined;
  };
  assert.equal(mayDelete('old', false), true);
  assert.equal(mayDelete('old', true), false);
  assert.equal(mayDelete('new', false), false);
});

for (const [sentence, isGuessed, expected] of [
  ['a voter restarts beside a learner that has lost its volume', false, /^undefined$/],
  ['it waits if the list is guessed, because that learner may vote', true, /waits for main-3/],
] as const) {
  test(sentence, () => {
    const learner = { listed: { isLearner: true }, volume: false, report: false } as const;
    const members = { 'main-0': {}, 'main-1': {}, 'main-2': {}, 'main-3': learner };
    const input = inputOf(cluster, observedOf(cluster, members));
    const seen = stateOf(input);
    const state = { ...seen, membership: { ...seen.membership, isGuessed } };
    const member = state.members[2] ?? assert.fail('no main-2');
    assert.match(String(gate({ ...input, state }, { kind: 'restart', member })), expected);
  });
}
