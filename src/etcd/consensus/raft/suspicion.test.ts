import assert from 'node:assert/strict';
import { test } from 'node:test';
import { networkOf, type RaftNetwork } from '../../../../test/support/raft/raft-network.ts';

function ledByOne(size: number, preVote = true): RaftNetwork {
  const network = networkOf(size, { preVote });
  network.elect(1n);
  return network;
}

function suspect(network: RaftNetwork, ...ids: readonly bigint[]): void {
  for (const id of ids) network.of(id).raft.suspectLeader();
  network.settle();
}

const views = ({ members }: RaftNetwork): string[] =>
  members.map(({ raft }) => `${raft.role} of ${raft.lead} in ${raft.term}`);

for (const preVote of [true, false]) {
  test(`a suspicion without a quorum changes nothing, with --pre-vote=${preVote}`, () => {
    const network = ledByOne(5, preVote);
    const before = views(network);
    suspect(network, 2n, 3n);
    assert.deepEqual(views(network), before);
  });
}

test('a message of the leader ends a suspicion', () => {
  const network = ledByOne(3);
  const before = views(network);
  suspect(network, 2n);
  network.tick(1);
  suspect(network, 3n);
  assert.deepEqual(views(network), before);
});

for (const order of [[[2n, 3n]], [[2n], [3n]], [[3n], [2n]]]) {
  const when = order.map((ids) => ids.join(' with ')).join(' before ');
  for (const [longer, winner] of [[false, 2n] as const, [true, 3n] as const]) {
    test(`the ${longer ? 'longer log' : 'lower id'} wins without a tick: ${when}`, () => {
      const network = ledByOne(3);
      const { term } = network.of(1n).raft;
      if (longer) network.isolate(2n);
      network.propose(1n, 'a');
      network.reconnect();
      network.isolate(1n);
      for (const ids of order) suspect(network, ...ids);
      assert.equal(network.of(winner).raft.role, 'leader');
      assert.equal(network.of(winner).raft.term, term + 1);
    });
  }
}

test('four survivors that suspect at once elect one leader in one term', () => {
  const network = ledByOne(5);
  const { term } = network.of(1n).raft;
  network.isolate(1n);
  suspect(network, 5n, 4n, 3n, 2n);
  const leads = network.members.slice(1).map(({ raft }) => [raft.lead, raft.term]);
  assert.deepEqual(leads, Array(4).fill([leads[0]?.[0], term + 1]));
  assert.ok(![0n, 1n].includes(network.of(2n).raft.lead));
});

test('a member that is loading a snapshot lets another one lead', () => {
  const network = ledByOne(3);
  network.isolate(1n);
  network.of(2n).raft.setLoading(true);
  suspect(network, 2n, 3n);
  assert.equal(network.of(3n).raft.role, 'leader');
});

test('lost pre-votes are asked for again at the next tick', () => {
  const network = ledByOne(3);
  network.isolate(1n, 2n);
  suspect(network, 2n, 3n);
  network.reconnect();
  network.isolate(1n);
  network.tick(1);
  assert.equal(network.of(2n).raft.role, 'leader');
});
