import assert from 'node:assert/strict';
import { test } from 'node:test';
import { turns } from '../../../../test/support/manual-clock.ts';
import { RpcMember } from '../../../../test/support/member/rpc-member.ts';
import { methods } from '../../../proto/generated/descriptors.ts';
import * as failoverpb from '../../../proto/generated/etcdtspb.ts';

test('observing reports at once and on a change, until it is over', async () => {
  const member = new RpcMember();
  const stream = member.open('/etcdts.v1.Failover/Observe');
  stream.onMessage(new Uint8Array(0));
  assert.equal(stream.written.length, 1);
  member.consensus.become({ leader: 0n, role: 'pre-candidate', millisSinceLeaderHeard: 1_234.5 });
  member.clock.advance(100);
  const reports = stream.written.map(failoverpb.decodeObserveResponse);
  assert.deepEqual(
    reports.map(({ leaderId, role, millisSinceLeader }) => [leaderId, role, millisSinceLeader]),
    [
      [11n, 'leader', 0],
      [0n, 'pre-candidate', 1_234],
    ],
  );
  stream.controller.abort(new Error('gone'));
  assert.equal(member.consensus.listeners.size, 0);
  assert.equal(member.clock.timerCount, 0);
});

test('an observer hears of changes, and of nothing else', () => {
  const member = new RpcMember();
  const stream = member.open('/etcdts.v1.Failover/Observe');
  stream.onMessage(failoverpb.encodeObserveRequest({}));
  const after = (ms: number) => {
    member.clock.advance(ms);
    return stream.written.splice(0).map(failoverpb.decodeObserveResponse);
  };
  const [first] = after(0);
  assert.equal(first?.heartbeatMillis, 100);
  member.consensus.current = { ...member.consensus.current, lastIndex: 99 };
  member.sizeBytes = 49_999;
  assert.deepEqual(after(60_000), []);
  for (const missed of [[12n], [13n], []]) {
    member.consensus.missed = missed;
    const counts = after(100).map(({ missedPeers }) => missedPeers);
    assert.deepEqual([counts, after(60_000)], [[missed.length], []]);
  }
  member.sizeBytes = 50_000;
  const hashes = after(60_000).map(({ stateHash }) => stateHash);
  assert.equal(hashes.length, 1);
  assert.notEqual(hashes[0], first.stateHash);
  member.consensus.become({ term: 8 });
  assert.equal(after(0)[0]?.term, 8);
  stream.controller.abort(new Error('gone'));
  assert.equal(member.clock.timerCount, 0);
});

test('an observer that reads slowly gets the newest state, not the missed ones', async () => {
  const member = new RpcMember();
  const stream = member.open('/etcdts.v1.Failover/Observe');
  stream.hasRoom = false;
  stream.onMessage(new Uint8Array(0));
  for (const term of [8, 9, 10]) member.consensus.become({ term });
  stream.makeRoom();
  await turns();
  const terms = stream.written.map((bytes) => failoverpb.decodeObserveResponse(bytes).term);
  assert.deepEqual(terms, [7, 10]);
});

test('ForgetLeader returns its outcome and the current leader', async () => {
  const member = new RpcMember();
  member.consensus.forgotten = { did: 'no-longer-so', campaigning: false };
  member.consensus.become({ leader: 12n, role: 'follower', term: 9 });
  const request = failoverpb.encodeForgetLeaderRequest({ leaderId: 11n, term: 8 });
  const path = '/etcdts.v1.Failover/ForgetLeader';
  const answer = await member.call(path, request, failoverpb.decodeForgetLeaderResponse);
  assert.ok(typeof answer !== 'string');
  const { header: _header, ...rest } = answer;
  const outcome = failoverpb.ForgetLeaderResponse_Outcome.NO_LONGER_SO;
  assert.deepEqual(rest, { outcome, campaigning: false, leaderId: 12n, term: 9 });
});

test('an outage is reported when it begins, changes its cause and ends, also in Status', async () => {
  const member = new RpcMember();
  const stream = member.open('/etcdts.v1.Failover/Observe');
  stream.onMessage(failoverpb.encodeObserveRequest({}));
  stream.written.length = 0;
  const cannotServe = 'etcdserver: this member cannot serve, because';
  for (const [cause, errors] of [
    ['LogStalled', [`${cannotServe} its log does not sync`]],
    ['Unheard', [`${cannotServe} its leader does not hear it`]],
    [undefined, []],
  ] as const) {
    const outage = cause && { cause, forMs: 2_900, blocksReads: true };
    member.consensus.health = { ...member.consensus.health, outage };
    member.clock.advance(4_000);
    const reports = stream.written.splice(0).map(failoverpb.decodeObserveResponse);
    const expected = cause && { cause, seconds: 2, token: '' };
    assert.deepEqual(
      reports.map((report) => report.outage),
      [expected],
    );
    assert.deepEqual((await member.ask(methods.Maintenance.Status, {})).errors, errors);
  }
});

test("a member without a leader has only etcd's error in its Status", async () => {
  const member = new RpcMember();
  const outage = { cause: 'NoLeader', forMs: 9_000, blocksReads: true } as const;
  member.consensus.health = { ...member.consensus.health, outage };
  member.consensus.become({ leader: 0n });
  const { errors } = await member.ask(methods.Maintenance.Status, {});
  assert.deepEqual(errors, ['etcdserver: no leader']);
});
