/** Every cluster of up to five members in which each is in one of the states below. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  inputOf,
  type MemberOptions,
  observedOf,
  streamOf,
} from '../../../test/support/operator/operator-fixtures.ts';
import type { MemberStatus } from '../api/etcd-cluster.ts';
import { lostQuorumOf, unresponsiveMembers } from '../features/recovery/lost-quorum.ts';
import { stateOf } from './derive-state.ts';
import { gate, nonVotingPermit } from './operations/gate.ts';
import { quorumOf, type Tristate } from './state.ts';

const unready = { isReady: false } as const;
const crashLoop = { state: 'waiting', reason: 'CrashLoopBackOff' } as const;
const silent = { report: false, pod: unready } as const;

/** Each state has what the operator sees of a voter, and its voting status. */
const states = {
  answers: [{}, 'yes', 'yes'],
  differs: [{ report: { store: 'alone', alarms: ['CORRUPT'] } }, 'yes', 'no'],
  suspect: [{ report: { alarms: ['CORRUPT'] }, pod: unready }, 'yes', 'unknown'],
  stopping: [{ pod: { ...unready, isBeingDeleted: true } }, 'unknown', 'yes'],
  silent: [silent, 'unknown', 'unknown'],
  'holds its deleted claim': [{ ...silent, volume: { state: 'deleting' } }, 'unknown', 'unknown'],
  crashes: [{ ...silent, pod: { ...unready, container: crashLoop } }, 'no', 'unknown'],
  lost: [{ ...silent, volume: false }, 'no', 'no'],
} as const satisfies Record<string, readonly [MemberOptions, votes: Tristate, hasData: Tristate]>;
type State = keyof typeof states;
const names = Object.keys(states) as readonly State[];

/** The order of the members decides nothing here, so each multiset comes once. */
function multisets(size: number, from = 0): readonly (readonly State[])[] {
  if (size === 0) return [[]];
  return names.flatMap((name, at) =>
    at < from ? [] : multisets(size - 1, at).map((rest) => [name, ...rest]),
  );
}

type Case = {
  readonly voters: readonly State[];
  readonly learner: State | undefined;
  readonly hasLeader: boolean;
};

const answers = (state: State) => !('report' in states[state][0] && !states[state][0].report);

const cases = [1, 2, 3, 4, 5].flatMap((size) =>
  multisets(size).flatMap((voters) =>
    [undefined, ...(size < 5 ? (['answers', 'silent'] as const) : [])].flatMap((learner) =>
      // The first voter leads.
      [false, ...(voters[0] === 'answers' ? [true] : [])].map(
        (hasLeader): Case => ({ voters, learner, hasLeader }),
      ),
    ),
  ),
);

/** The status is the true one unless `recorded` says otherwise. */
function inputFor({ voters, learner, hasLeader }: Case, recorded?: readonly MemberStatus[]) {
  const options: readonly MemberOptions[] = [
    ...voters.map((state) => states[state][0]),
    ...(learner ? [{ ...states[learner][0], listed: { isLearner: true } }] : []),
  ];
  const members = options.map(
    (_, at) => ({ name: `main-${at}`, id: `${at + 1}`, isLearner: !voters[at] }) as MemberStatus,
  );
  const status = { ...formed.status, members: recorded ?? members };
  const cluster = { ...formed, status } as typeof formed;
  const named = Object.fromEntries(options.map((one, at) => [`main-${at}`, one]));
  const leader = hasLeader ? 1n : 0n;
  const streams = members.map(({ name, id }) => streamOf(name, BigInt(id), leader));
  const seen = observedOf(formed, named, { isConfirmed: hasLeader, leader, streams });
  const input = inputOf(cluster, seen);
  return { ...input, state: stateOf(input) };
}

const formed = clusterOf({ size: 3 }, { status: { clusterID: 'c1' } });
const all = cases.map((one) => ({ ...one, input: inputFor(one), name: JSON.stringify(one) }));

test('the membership is confirmed with a quorum, local with any voter’s answer, or else unknown', () => {
  for (const { voters, hasLeader, input, name } of all) {
    const kind = hasLeader ? 'confirmed' : voters.some(answers) ? 'local' : 'unknown';
    assert.equal(input.state.membership.kind, kind, name);
  }
});

test('a voter has the voting status of its state, and a learner never has a vote', () => {
  for (const { voters, learner, hasLeader, input, name } of all) {
    const expected = voters.map((state) => states[state].slice(1));
    // A local list may lack the learner's promotion.
    if (learner) expected.push([hasLeader ? 'no' : 'unknown', states[learner][2]]);
    const found = input.state.members.map(({ verdict }) => [verdict.votes, verdict.hasData]);
    assert.deepEqual(found, expected, name);
  }
});

test('the gate lets a voter go only if the members that are known to vote are a quorum', () => {
  const passed = new Set<string>();
  for (const { voters, hasLeader, input, name } of all) {
    for (const [at, member] of input.state.members.slice(0, voters.length).entries()) {
      const { length } = voters.filter(
        (state, other) => other !== at && states[state][1] === 'yes',
      );
      const needed = {
        restart: voters.length - 1,
        stop: quorumOf(voters.length),
        retire: quorumOf(voters.length - 1),
        remove: quorumOf(voters.length - 1),
      };
      for (const kind of ['restart', 'stop', 'retire', 'remove'] as const) {
        if (gate(input, { kind, member }) !== undefined) continue;
        passed.add(kind);
        assert.ok(hasLeader && length >= needed[kind], `${kind} ${member.name} in ${name}`);
      }
    }
  }
  assert.equal(passed.size, 4);
});

test('only a voter that is known not to vote restarts without the checks', () => {
  for (const { voters, input, name } of all) {
    const expected = input.state.members.map((_, at) =>
      ['crashes', 'lost'].includes(`${voters[at]}`),
    );
    const found = input.state.members.map((one) => nonVotingPermit(one) !== undefined);
    assert.deepEqual(found, expected, name);
  }
});

test('a quorum is lost only if most voters are known to be gone, and all others have answered', () => {
  let verdicts = 0;
  for (const { voters, learner, hasLeader, input, name } of all) {
    const withData = [...voters, ...(learner ? [learner] : [])].filter(
      (state) => states[state][2] !== 'no',
    );
    const isGone = voters.filter((state) => state !== 'lost').length < quorumOf(voters.length);
    const isKnown = !hasLeader && isGone && voters.some(answers) && withData.some(answers);
    const quiet = withData.filter((state) => !answers(state));
    const verdict = lostQuorumOf(input.state, input.cluster);
    assert.equal(verdict !== undefined, isKnown && quiet.length === 0, name);
    assert.equal(
      unresponsiveMembers(input.state, input.cluster).length,
      isKnown ? quiet.length : 0,
      name,
    );
    if (verdict) verdicts += 1;
  }
  assert.ok(verdicts > 0);
});

test('no status changes who votes, or whether a quorum is lost', () => {
  const others = [7, 8, 9].map(
    (at) => ({ name: `main-${at}`, id: `${at}`, isLearner: false }) as MemberStatus,
  );
  const judged = ({ state, cluster }: ReturnType<typeof inputFor>) => [
    state.membership,
    state.members.map(({ verdict }) => [verdict.votes, verdict.hasData]),
    lostQuorumOf(state, cluster),
  ];
  for (const one of all)
    assert.deepEqual(judged(inputFor(one, others)), judged(one.input), one.name);
});
