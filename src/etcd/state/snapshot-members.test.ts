import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MemoryBackend } from '../../../test/support/storage/memory-backend.ts';
import { emptyBytes, utf8Bytes, utf8Text } from '../../base/bytes.ts';
import { silentLog } from '../../base/log.ts';
import { decodeSnapshot, encodeSnapshot } from '../../proto/generated/raftpb.ts';
import type { WriteTxn } from '../storage/backend/backend.ts';
import { encodeStoreV2 } from '../storage/snap/store-v2.ts';
import { idHex, type Member } from './membership/member.ts';
import { memberJson } from './membership/member-json.ts';
import { confStateKey, Membership } from './membership/membership.ts';
import { repairPromotions } from './membership/roster.ts';
import { applySnapshotMembers } from './snapshot-members.ts';

function member(id: bigint, more: Partial<Member> = {}): Member {
  const urls = { peerUrls: [`http://m${id}:2380`], clientUrls: [`http://m${id}:2379`] };
  return { id, name: `m${id}`, ...urls, isLearner: false, ...more };
}

const asAdded = { name: '', clientUrls: [] };

function put(txn: WriteTxn, one: Member): void {
  txn.put('members', utf8Bytes(idHex(one.id)), utf8Bytes(memberJson(one)));
}

function received(
  stored: readonly Member[],
  data: Uint8Array,
  voters: bigint[],
  learners: bigint[] = [],
) {
  const backend = new MemoryBackend();
  backend.write((txn) => {
    for (const one of stored) put(txn, one);
  });
  const metadata = { index: 9, term: 2, confState: { voters, learners } };
  applySnapshotMembers(backend, decodeSnapshot(encodeSnapshot({ data, metadata })), silentLog);
  const confState = backend.read((txn) => txn.get('meta', confStateKey));
  return { ...backend.read((txn) => Membership.load(txn).roster()), confState };
}

test('a snapshot of etcd 3.5 gives the members of its tree, not those of its database', () => {
  const stored = [
    member(1n, { clientUrls: [], peerUrls: ['http://moved:2380'] }),
    member(2n, { ...asAdded, isLearner: true }),
    member(3n),
    member(4n, { ...asAdded, isLearner: true }),
  ];
  const truth = [member(1n), member(2n), member(4n, { ...asAdded, isLearner: true }), member(5n)];
  const found = received(stored, encodeStoreV2(truth, [3n, 6n], '3.5.0'), [1n, 2n, 5n], [4n]);
  assert.deepEqual([found.members, found.removed], [truth, [3n, 6n]]);
  const confState = '{"voters":[1,2,5],"learners":[4],"auto_leave":false}';
  assert.equal(utf8Text(found.confState ?? emptyBytes), confState);
});

test('roles come from raft, which a MemberUpdate of etcd 3.5 does not change', () => {
  const tree = encodeStoreV2([member(1n), member(2n)], [], '3.5.0');
  const { members } = received([member(1n), member(2n)], tree, [1n], [2n]);
  assert.deepEqual(members, [member(1n), member(2n, { isLearner: true })]);
});

test('a right list is not written to, with or without a tree', () => {
  // The tree has no name for a founder that has not published its client URLs yet.
  const members = [member(1n), member(2n, { clientUrls: [] })];
  for (const data of [encodeStoreV2(members, [], '3.7.0'), emptyBytes]) {
    const expected = { members, removed: [], confState: undefined };
    assert.deepEqual(received(members, data, [1n, 2n]), expected);
  }
});

test('a snapshot file of etcd 3.5 has its promotions in the stored configuration', () => {
  const backend = new MemoryBackend();
  const stored = [member(1n, { isLearner: true }), member(2n, { isLearner: true }), member(3n)];
  const found = backend.write((txn) => {
    for (const one of stored) put(txn, one);
    txn.put('meta', confStateKey, utf8Bytes('{"voters":[1,9],"learners":[2]}'));
    repairPromotions(txn);
    return Membership.load(txn).members();
  });
  assert.deepEqual(found, [member(1n), ...stored.slice(1)]);
});

test('a voter is never left out: a snapshot that does not describe it is refused', () => {
  assert.throws(() => received([member(1n)], emptyBytes, [1n, 42n]), /raft lists member 2a,/);
  assert.throws(() => received([member(1n)], utf8Bytes('{'), [1n]), /cannot be read/);
});
