import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  inputOf,
  type MemberOptions,
  observedOf,
  podSettings,
  startMs,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { formed, settled } from '../../../../test/support/operator/reconcile-rows.ts';
import { conditionIn } from '../../api/conditions.ts';
import { reconcile } from '../../reconcile.ts';

const settings = { ...podSettings, operatorNamespace: 'system' };
const pod = { isReady: false };
const silent: MemberOptions = { pod, report: false };
/** Only its peer port answers. */
const unjoined: MemberOptions = { ...silent };
const leaderless: MemberOptions = { pod, report: { leader: 0n } };
const loading: MemberOptions = { pod, report: { leader: 0n, isLoading: true } };
const pending: MemberOptions = {
  report: false,
  pod: { ...pod, container: { state: 'waiting', reason: 'ContainerCreating' } },
};
const healthy: MemberOptions = {};

/** The status after the members have been like this for that long. */
function after(seconds: number, all: readonly MemberOptions[], first: object = formed.status) {
  const members = Object.fromEntries(all.map((member, at) => [`main-${at}`, member]));
  const pass = (status: object, nowMs: number) => {
    const cluster = clusterOf({ size: all.length }, { status });
    const more = { objects: settled(cluster, all.length), isConfirmed: all.includes(healthy) };
    const observed = observedOf(cluster, members, more);
    const views = observed.views.map((view) =>
      members[view.memberName] === unjoined ? { ...view, peerUrls: [] } : view,
    );
    return reconcile({ ...inputOf(cluster, { ...observed, views }, nowMs), settings }).status;
  };
  return pass(pass(first, startMs), startMs + seconds * 1_000);
}

const problemAfter = (...args: Parameters<typeof after>): string =>
  after(...args).remedies?.find(({ cause }) => cause === 'PeersUnreachable')?.problem ?? '';

test('founders that elect no leader are reported within a minute, with what to do', () => {
  const founders = [silent, silent, silent];
  assert.equal(problemAfter(30, founders, {}), '');
  const status = after(45, founders, {});
  assert.match(
    conditionIn(status, 'Ready')?.message ?? '',
    /main-0, main-1, main-2 cannot reach each other.*2380.*DNS.*networkPolicy\.egress/,
  );
  assert.doesNotMatch(JSON.stringify(status), /are starting/);
  assert.notEqual(conditionIn(status, 'Stalled')?.status, 'True');
});

test('so are the members of a formed cluster, also after a restart', () => {
  assert.match(problemAfter(45, [leaderless, unjoined, pending]), /^main-0, main-1 cannot reach/);
  for (const member of [leaderless, unjoined]) {
    const degraded = conditionIn(after(45, [healthy, healthy, member]), 'Degraded');
    assert.match(degraded?.message ?? '', /main-2 cannot reach the other members/);
  }
});

test('so is a new member that has found no peer', () => {
  const lastOutput = '{"exit-reason":"NoPeer"}';
  const learner = { ...silent, listed: { isLearner: true }, pod: { ...pod, lastOutput } };
  assert.match(problemAfter(0, [healthy, healthy, learner]), /^main-2 cannot reach/);
});

test('the network between members is not blamed for anything else', () => {
  const unseen: MemberOptions = { report: false };
  for (const members of [
    [healthy, healthy, healthy],
    [healthy, healthy, loading],
    [healthy, healthy, silent],
    [leaderless, pending, pending],
    [leaderless, silent, silent],
    [unseen, unseen, unseen],
  ])
    assert.equal(problemAfter(120, members), '');
  for (const founders of [[silent], [silent, pending, pending], [unseen, unseen, unseen]])
    assert.equal(problemAfter(120, founders, {}), '');
});
