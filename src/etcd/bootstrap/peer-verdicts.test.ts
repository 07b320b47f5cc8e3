import assert from 'node:assert/strict';
import { test } from 'node:test';
import { message } from '../../../test/support/network/peer-member.ts';
import { MessageType } from '../../proto/generated/raftpb.ts';
import type { Member } from '../state/membership/member.ts';
import { PeerVerdicts } from './peer-verdicts.ts';

const members = [1n, 2n, 3n].map(
  (id): Member => ({
    id,
    name: `m${id}`,
    peerUrls: [`http://m${id}.test:2380`],
    clientUrls: [],
    isLearner: false,
  }),
);

/** Member 1, whose log has seen no leader, after the Go etcd founders 2 and 3 have answered. */
function besideGoEtcd(): PeerVerdicts {
  const claimed = { memberId: 1n, clusterId: 7n, members, dataDir: '/data' };
  const verdicts = new PeerVerdicts(claimed, true);
  // After a restart Go etcd answers the same until it has applied its log.
  for (const peer of [2n, 3n]) verdicts.heard(peer, { clusterId: 7n, members });
  return verdicts;
}

test('Go etcd is taken for a founder when it stands for election with a founding log', () => {
  const verdicts = besideGoEtcd();
  assert.equal(verdicts.isEnough, false);
  const { MsgPreVote: type } = MessageType;
  verdicts.overheard(message({ type, from: 2n, term: 2, logTerm: 1, index: 3 }));
  assert.equal(verdicts.isEnough, true);
});

for (const told of [
  { type: MessageType.MsgPreVote, term: 3, logTerm: 2, index: 9 },
  { type: MessageType.MsgHeartbeat, term: 2 },
]) {
  test(`after a leader only a member that follows one is believed (message ${told.type})`, () => {
    const verdicts = besideGoEtcd();
    verdicts.overheard(message({ ...told, from: 2n }));
    verdicts.overheard(message({ type: MessageType.MsgVote, from: 3n, term: 3, logTerm: 1 }));
    verdicts.heard(3n, { clusterId: 7n, members });
    assert.deepEqual([verdicts.needsCurrent, verdicts.isEnough], [true, false]);
    verdicts.heard(3n, { clusterId: 7n, members, isCurrent: true });
    assert.equal(verdicts.isEnough, true);
  });
}

test('a different first revision is fatal once it leaves the member no quorum', () => {
  const claimed = { memberId: 1n, clusterId: 7n, members, dataDir: '/data', firstRevision: 1 };
  const hear = (revisions: readonly (number | undefined)[]): readonly (string | undefined)[] => {
    const verdicts = new PeerVerdicts(claimed, false);
    return revisions.map(
      (firstRevision, at) =>
        verdicts.heard(BigInt(at + 2), { clusterId: 7n, members, firstRevision })?.message,
    );
  };
  const [first, second] = hear([57, 57]);
  assert.equal(first, undefined);
  assert.match(
    second ?? '',
    /^the data directory \/data does not belong .* began at revision 1, theirs at 57 /,
  );
  for (const revisions of [
    [57, 1],
    [1, 1],
    [undefined, 57],
    [undefined, undefined],
  ]) {
    assert.deepEqual(hear(revisions), [undefined, undefined], String(revisions));
  }
});
