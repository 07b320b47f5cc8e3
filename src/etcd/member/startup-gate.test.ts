import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { startPeerMember } from '../../../test/support/network/peer-member.ts';
import { freePort } from '../../../test/support/network/ports.ts';
import { systemClock } from '../../base/clock.ts';
import { silentLog } from '../../base/log.ts';
import { plaintextDialer } from '../consensus/peer/peer-dialer.ts';
import type { Member } from '../state/membership/member.ts';
import { awaitPeerApproval, StartupGate } from './startup-gate.ts';

const ours = 7n;
const clientUrls = ['http://127.0.0.1:2379'];
const nowhere = `http://127.0.0.1:${await freePort()}`;

function member(id: bigint, changes: Partial<Member> = {}): Member {
  const plain = { id, name: `m${id}`, clientUrls: [], isLearner: false };
  return { ...plain, peerUrls: [`http://m${id}.test:2380`], ...changes };
}

type Peer =
  | {
      readonly lists: readonly Member[];
      readonly clusterId?: bigint;
      /** The term of its last log entry. Above 1, there has been a leader. */
      readonly logTerm?: number;
      readonly hasLeader?: boolean;
    }
  /** The peer is unreachable. */
  | undefined;

/** Starts member 1 among these peers. Resolves to `heard`, `waits`, or its reason to stop. */
async function start(
  t: TestContext,
  peers: readonly Peer[],
  hasSeenNoLeader = true,
): Promise<string> {
  const members = [member(1n)];
  for (const [i, peer] of peers.entries()) {
    const id = BigInt(i + 2);
    if (peer === undefined) {
      members.push(member(id, { peerUrls: [nowhere] }));
      continue;
    }
    const { lists, logTerm = 1, hasLeader = false } = peer;
    const handlers = {
      members: async () => lists,
      logTerm: () => logTerm,
      downgradeEnabled: async () => (hasLeader ? false : Promise.reject(new Error('no leader'))),
    };
    const started = await startPeerMember(id, handlers, 0, peer.clusterId ?? ours);
    t.after(() => started.transport.stop());
    members.push(member(id, { peerUrls: [started.url] }));
  }
  let isOver = false;
  let questions = 0;
  const outcome = awaitPeerApproval({
    claimed: { memberId: 1n, clusterId: ours, members, dataDir: '/data' },
    gate: new StartupGate(hasSeenNoLeader),
    dialer: plaintextDialer,
    // Every peer has been asked a few times by then.
    isOver: () => {
      questions += 1;
      isOver ||= questions > 12 * peers.length;
      return isOver;
    },
    clock: systemClock,
    log: silentLog,
  });
  return await outcome.then(
    () => (isOver ? 'waits' : 'heard'),
    (error: Error) => error.message,
  );
}

const fresh = { lists: [member(1n), member(2n), member(3n)] };
const formed: Peer = {
  lists: [member(1n, { clientUrls }), member(2n, { clientUrls }), member(3n)],
};
/** This peer knows that there was a leader, but not which members have served since. */
const behind: Peer = { lists: [member(1n), member(2n, { clientUrls }), member(3n)] };
/** This peer has that leader's entries but has not applied them. */
const further: Peer = { lists: fresh.lists, logTerm: 2 };
/** This peer has applied everything that is committed. */
const follower: Peer = { ...behind, hasLeader: true };
const removed: Peer = { lists: [member(2n, { clientUrls }), member(3n)] };
const added: Peer = {
  lists: [member(2n), member(3n), member(9n, { peerUrls: member(1n).peerUrls })],
};
const foreign: Peer = { lists: [member(8n)], clusterId: 0xbadn };

const rows: readonly (readonly [what: string, peers: readonly Peer[], RegExp])[] = [
  ['founders beside a quorum of founders take part', [fresh, undefined], /^heard$/],
  ['a lone founder waits', [undefined, undefined], /^waits$/],
  ['a founder of five waits for two others', [fresh, undefined, undefined, undefined], /^waits$/],
  ['two others are enough for a founder of five', [fresh, fresh, undefined, undefined], /^heard$/],
  [
    'one member with old data keeps an emptied one from voting it away',
    [formed, undefined],
    /^member 1 has already been bootstrapped, but the data directory \/data does not have the log/,
  ],
  ['a lagging peer cannot vouch for a member', [behind, undefined], /^waits$/],
  ['a peer with an unapplied log cannot vouch for a member', [further, undefined], /^waits$/],
  ['leaderless peers cannot vouch for a member', [behind, further], /^waits$/],
  [
    'a late founder takes part when a leader knows of no earlier run',
    [follower, behind],
    /^heard$/,
  ],
  [
    'one of two members cannot have elected a leader alone',
    [further],
    /^member 1 has already been bootstrapped/,
  ],
  ['a removed member ends', [removed, undefined], /^member 1 was removed.*MemberAdd/],
  [
    'a member that was added again is told to join',
    [added, undefined],
    /as member 9, not as the founding member 1: start it with --initial-cluster-state=existing/,
  ],
  ['one misconfigured member does not block founding', [foreign, fresh], /^heard$/],
  [
    'a member whose peers are of another cluster ends',
    [foreign, foreign],
    /^the other members belong to cluster bad, this one to 7 \(data directory \/data\)/,
  ],
];

for (const [what, peers, expected] of rows) {
  test(what, async (t) => assert.match(await start(t, peers), expected));
}

test('a member that has its log is asked about its cluster only', async (t) => {
  assert.equal(await start(t, [formed, formed], false), 'heard');
  assert.match(await start(t, [foreign, foreign], false), /belong to cluster bad/);
});
