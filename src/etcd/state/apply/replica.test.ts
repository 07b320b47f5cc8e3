import assert from 'node:assert/strict';
import { test } from 'node:test';
import { requestEntry, StateMachine } from '../../../../test/support/member/state-machine.ts';
import { MemoryBackend } from '../../../../test/support/storage/memory-backend.ts';
import { utf8Bytes as b, utf8Text } from '../../../base/bytes.ts';
import { revisionBump } from '../../../base/revision-bump.ts';
import { replicaMessage } from '../../../proto/errors.ts';
import {
  AlarmRequest_AlarmAction as Action,
  AlarmType,
  type InternalRaftRequestInit,
} from '../../../proto/generated/etcdserverpb.ts';
import { type ChangeInit, encodeReplicaRecord } from '../../../proto/generated/replicapb.ts';
import { replicaKey } from '../replica/replica-role.ts';
import { exportBuckets } from './state-transfer.ts';

function newReplica(options: ConstructorParameters<typeof StateMachine>[1] = {}): StateMachine {
  const backend = new MemoryBackend();
  backend.write((txn) => txn.put('meta', replicaKey, encodeReplicaRecord({ sourceId: 7n })));
  return new StateMachine(backend, options);
}

const put = (key: string, createRevision: number, version = 1, lease = 0n): ChangeInit => ({
  key: b(key),
  value: b(`${key}${version}`),
  createRevision,
  version,
  lease,
});
const deletion = (key: string): ChangeInit => ({ key: b(key), isDeleted: true });
const replay = (revision: number, ...changes: ChangeInit[]): InternalRaftRequestInit => ({
  replay: { revision: { revision, changes, atMs: 1_000 * revision } },
});

/** Returns the error's message, or 'ok'. */
function outcomeOf(machine: StateMachine, request: InternalRaftRequestInit): string {
  const { outcome } = machine.apply(request);
  return outcome.kind === 'error' ? outcome.error.message : 'ok';
}

test('replayed revisions give the hash of the same writes, also with one key twice', async () => {
  const [source, replica] = [new StateMachine(new MemoryBackend()), newReplica()];
  const requestPut = (key: string, version: number) => ({ key: b(key), value: b(key + version) });
  source.apply({ put: requestPut('a', 1) });
  const requestDeleteRange = { key: b('a'), rangeEnd: Uint8Array.of(0) };
  source.apply({
    txn: {
      success: [
        { requestPut: requestPut('a', 2) },
        { requestDeleteRange },
        { requestPut: requestPut('a', 1) },
      ],
    },
  });
  replica.apply(replay(2, put('a', 2)));
  replica.apply(replay(3, put('a', 2, 2), deletion('a'), put('a', 3)));
  assert.deepEqual(await replica.state.store.hashKv(0), await source.state.store.hashKv(0));
  assert.equal(replica.state.replica.record?.receivedMs, 3_000);
});

test('a revision applies only as the next: a repeat does nothing, and a gap is refused', () => {
  const replica = newReplica();
  for (const _ of [1, 2]) assert.equal(outcomeOf(replica, replay(2, put('a', 2))), 'ok');
  assert.match(outcomeOf(replica, replay(4, put('b', 4))), /revision 4 cannot follow/);
  assert.equal(replica.state.store.currentRevision, 2);
  assert.equal(replica.state.replica.record?.stop, undefined);
});

for (const [name, change] of [
  ['another version', put('a', 2, 3)],
  ['another create revision', put('a', 3, 2)],
  ['the deletion of a missing key', deletion('c')],
] as const) {
  test(`${name} stops the replica for good, and none of that revision is applied`, async () => {
    const replica = newReplica();
    replica.apply(replay(2, put('a', 2)));
    replica.apply(replay(3, put('b', 3), change));
    await replica.restart();
    replica.apply(replay(3, put('b', 3)));
    assert.equal(replica.state.replica.record?.stop?.reason, 'OtherHistory');
    assert.deepEqual([replica.state.store.currentRevision, replica.state.store.keyCount], [2, 1]);
    assert.match(outcomeOf(replica, { promotion: { revision: 2 } }), /the replica has stopped/);
  });
}

test('a stop for a gap is void once another follower has closed that gap', () => {
  const replica = newReplica();
  replica.apply(replay(2, put('a', 2)));
  const reasonAfter = (revision: number) => {
    replica.apply({ replay: { stop: { reason: 'Gap', revision } } });
    return replica.state.replica.record?.stop?.reason;
  };
  assert.deepEqual([reasonAfter(2), reasonAfter(3)], [undefined, 'Gap']);
});

test('a replica refuses every change of keys and leases by clients, until it is promoted', () => {
  const replica = newReplica();
  replica.apply(replay(2, put('a', 2, 1, 5n)));
  const requests: InternalRaftRequestInit[] = [
    { put: { key: b('b') } },
    { txn: { success: [{ requestPut: { key: b('c') } }] } },
    { deleteRange: { key: b('b') } },
    { compaction: { revision: 2 } },
    { leaseGrant: { ID: 6n, TTL: 10 } },
    { leaseRevoke: { ID: 5n } },
  ];
  for (const request of requests) assert.equal(outcomeOf(replica, request), replicaMessage);
  assert.equal(outcomeOf(replica, { authRoleAdd: { name: 'local' } }), 'ok');
  assert.equal(outcomeOf(replica, { promotion: { revision: 2, leaseSum: 5n } }), 'ok');
  for (const request of requests) assert.equal(outcomeOf(replica, request), 'ok');
});

test('neither an ordinary cluster nor a promoted one applies a replay or a second promotion', () => {
  const promoted = newReplica();
  promoted.apply({ promotion: { revision: 1 } });
  for (const machine of [promoted, new StateMachine(new MemoryBackend())]) {
    machine.apply(replay(2, put('a', 2)));
    machine.apply({ replay: { leases: { granted: [{ ID: 1n, TTL: 9 }] } } });
    machine.apply({ promotion: { isForced: true } });
    assert.deepEqual([machine.state.store.currentRevision, machine.state.lessor.size], [1, 0]);
  }
});

test('a planned promotion is refused if a revision or a lease came after the comparison', () => {
  const replica = newReplica();
  replica.apply(replay(2, put('a', 2, 1, 5n)));
  for (const promotion of [
    { revision: 1, leaseSum: 5n },
    { revision: 2, leaseSum: 6n },
  ])
    assert.match(outcomeOf(replica, { promotion }), /has changed since it was compared/);
  assert.ok(replica.state.replica.isActive);
});

test('a requested promotion applies only while that request is open and in time', () => {
  const replica = newReplica();
  const [first, second] = [
    { id: 'a', untilMs: 9 },
    { id: 'b', untilMs: 9 },
  ];
  const promote = (requestId: string, atMs = 9) =>
    outcomeOf(replica, { promotion: { revision: 1, requestId, atMs } });
  assert.match(promote('a'), /expired or was withdrawn/);
  replica.apply({ replay: { request: first } });
  replica.apply({ replay: { refusal: { ...first, reason: 'SourceWrites' } } });
  // Neither a repeated request nor a second refusal changes the first.
  replica.apply({ replay: { request: first } });
  replica.apply({ replay: { refusal: { ...first, reason: 'Failed' } } });
  assert.equal(replica.state.replica.record?.request?.reason, 'SourceWrites');
  assert.match(promote('a'), /expired or was withdrawn/);
  replica.apply({ replay: { request: second } });
  replica.apply({ replay: { refusal: { ...first, reason: 'Failed' } } });
  assert.match(promote('a'), /expired or was withdrawn/);
  assert.match(promote('b', 10), /expired or was withdrawn/);
  assert.equal(promote('b'), 'ok');
  assert.equal(replica.state.replica.isActive, false);
});

test('a stopped replica still records the refusal of a request', () => {
  const replica = newReplica();
  replica.apply({ replay: { request: { id: 'a' } } });
  replica.apply({ replay: { stop: { reason: 'WrongHash' } } });
  replica.apply({ replay: { refusal: { id: 'a', reason: 'Stopped' } } });
  assert.equal(replica.state.replica.record?.request?.reason, 'Stopped');
});

test('a forced promotion also passes a revision that its caller has seen', () => {
  const replica = newReplica();
  replica.apply({ promotion: { isForced: true, revision: revisionBump + 5 } });
  assert.equal(replica.state.store.currentRevision, 2 * revisionBump + 5);
  assert.equal(replica.state.replica.record?.promotion?.revision, 1);
});

test("a lease comes with its first key, gets the source's TTL, and ends only without keys", () => {
  const replica = newReplica();
  const { lessor } = replica.state;
  replica.apply(replay(2, put('a', 2, 1, 5n)));
  assert.equal(lessor.status(5n, 0)?.ttlSeconds, 60);
  const granted = [5n, 6n].map((ID) => ({ ID, TTL: 9 }));
  replica.apply({ replay: { leases: { granted } } });
  replica.apply({ replay: { leases: { endedLeases: [5n, 6n, 7n] } } });
  assert.deepEqual([lessor.status(5n, 0)?.ttlSeconds, lessor.has(6n)], [9, false]);
});

test("no lease expires on a replica's leader, and each has its full TTL from the promotion", () => {
  const replica = newReplica();
  const { lessor } = replica.state;
  replica.apply({ replay: { leases: { granted: [{ ID: 5n, TTL: 10 }] } } });
  replica.apply({ leaseCheckpoint: { checkpoints: [{ ID: 5n, remainingTTL: 2 }] } });
  lessor.promote(0, 0);
  assert.deepEqual(lessor.expired(100_000, 9, 1), []);
  replica.nowMs = 100_000;
  replica.apply({ promotion: { revision: 1, leaseSum: 5n } });
  assert.deepEqual(lessor.expired(109_999, 9, 1), []);
  assert.deepEqual(lessor.expired(110_000, 9, 1), [5n]);
});

test('a member that has stopped leading counts no lease after the promotion', () => {
  const replica = newReplica();
  replica.state.lessor.promote(0, 0);
  replica.state.lessor.demote();
  replica.apply(replay(2, put('a', 2, 1, 5n)));
  replica.apply({ promotion: { revision: 2, leaseSum: 5n } });
  assert.deepEqual(replica.state.lessor.expired(1e9, 9, 1), []);
});

test('a large revision counts as a long entry, whole or in a short form', () => {
  const replica = newReplica();
  const keys = Array.from({ length: 30 }, (_, i) => `k${10 + i}`);
  const deletedRange = { key: b('k10'), rangeEnd: b('k20') };
  for (const [request, keysLeft] of [
    [replay(2, ...keys.map((key, i) => put(key, 2, 1, i >= 20 ? 5n : 0n))), 30],
    [{ replay: { revision: { revision: 3, deletedRange } } }, 20],
    [{ replay: { revision: { revision: 4, revokedLease: 5n } } }, 10],
  ] as const) {
    const entry = requestEntry(replica.applier.appliedIndex + 1, 1n, request);
    const batch = replica.applier.applyBatch([entry], () => true, 0, undefined, undefined, 5);
    assert.deepEqual(batch, [], 'it is left to the slices');
    replica.applyEntry(entry);
    assert.equal(replica.state.store.keyCount, keysLeft);
  }
  assert.equal(replica.state.lessor.size, 0);
});

test("a forced promotion passes the source's last known revision, for good", async () => {
  const replica = newReplica();
  replica.apply(replay(2, put('a', 2)));
  replica.apply({ replay: { report: { sourceRevision: 50 } } });
  replica.apply({ replay: { stop: { reason: 'Gap' } } });
  const { bump, compaction } = replica.apply({ promotion: { isForced: true } });
  replica.apply({ put: { key: b('b') } });
  await compaction?.done;
  const hash = await replica.state.store.hashKv(0);
  const bumped = 50 + revisionBump;
  assert.deepEqual(
    [bump?.bumpedRevision, hash.compactRevision, hash.revision],
    [bumped, bumped, bumped + 1],
  );
  assert.throws(() => replica.state.store.changes(3, 9), { name: 'Compacted' });
  assert.equal(replica.state.replica.record?.promotion?.revision, 2);
  await replica.restart();
  assert.deepEqual(await replica.state.store.hashKv(0), hash);
});

test('NOSPACE holds back puts, but neither deletions nor compactions nor reports', () => {
  const replica = newReplica();
  replica.apply(replay(2, put('a', 2)));
  replica.apply({ alarm: { action: Action.ACTIVATE, alarm: AlarmType.NOSPACE, memberID: 1n } });
  assert.match(outcomeOf(replica, replay(3, put('b', 3))), /database space exceeded/);
  assert.equal(outcomeOf(replica, replay(3, deletion('a'))), 'ok');
  assert.equal(outcomeOf(replica, { replay: { compaction: { revision: 3 } } }), 'ok');
  assert.equal(outcomeOf(replica, { replay: { report: { problem: 'full' } } }), 'ok');
  assert.equal(replica.state.store.compactRevision, 3);
});

test('only a snapshot for a member has the role', () => {
  const { backend } = newReplica().state;
  const metaKeys = (isForMember: boolean): string[] =>
    backend.read((txn) => {
      const meta = exportBuckets(txn, isForMember).buckets.find(({ name }) => name === 'meta');
      return [...(meta?.entries() ?? [])].map(([key]) => utf8Text(key));
    });
  assert.deepEqual([metaKeys(true), metaKeys(false)], [[utf8Text(replicaKey)], []]);
});

test("a lease's TTL is unsure from its first key until it was asked for after that", async () => {
  const replica = newReplica();
  const unsure = () => replica.state.lessor.unsure();
  const tell = (revision: number) =>
    replica.apply({ replay: { leases: { granted: [{ ID: 5n, TTL: 9 }], revision } } });
  replica.apply(replay(2, put('a', 2, 1, 5n)));
  assert.deepEqual(unsure(), [5n]);
  tell(2);
  replica.apply(replay(3, put('b', 3, 1, 5n)));
  assert.deepEqual(unsure(), []);

  // The source may have revoked it here, and granted it again.
  replica.apply(replay(4, deletion('a'), deletion('b')));
  replica.apply(replay(5, put('a', 5, 1, 5n)));
  tell(4);
  assert.deepEqual(unsure(), [5n]);
  tell(5);
  assert.deepEqual(unsure(), []);
  tell(4); // A slow follower.
  assert.deepEqual(unsure(), [5n]);

  await replica.restart();
  tell(4);
  assert.deepEqual(unsure(), [5n]);
});
