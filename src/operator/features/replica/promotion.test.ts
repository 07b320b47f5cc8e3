import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  kindsOf,
  ReplicaPasses,
  verdictOf,
} from '../../../../test/support/operator/replica-passes.ts';
import type { ReconcileResult } from '../../core/pass.ts';
import { contentHash } from '../../resources/content-hash.ts';

const planned = { promote: { clusterID: 'c1' } };
const forced = { promote: { clusterID: 'c1', force: true } };
const accepted = { promote: { ...forced.promote, acceptLoss: true } };
const ahead = { reason: 'SourceAhead', message: 'the source has later changes' };
const done = { promotion: { revision: 9, atMs: 0, isForced: false } };
const restore = { replaces: 'c1', name: 'good', destination: { pvc: { claimName: 'backups' } } };

function requestOf({ actions }: ReconcileResult) {
  const found = actions.find((action) => 'request' in action);
  return found?.request ?? assert.fail('no request is written');
}

/** A replica whose record has an open request. */
function withOpenRequest(spec: object = planned) {
  const replica = new ReplicaPasses().settled().ask(spec);
  const request = requestOf(replica.pass());
  replica.record = { request };
  return { replica, request };
}

test('a planned promotion is asked for once, and ends when the record says so', () => {
  const { replica } = withOpenRequest();
  const waiting = replica.pass();
  assert.deepEqual([kindsOf(waiting), waiting.status.replica?.role], [[], 'Promoting']);
  assert.equal(waiting.status.operation?.kind, 'Promote');
  replica.record = done;
  const result = replica.pass();
  assert.deepEqual(
    [result.status.replica?.role, verdictOf(result, 'Ready'), verdictOf(result, 'Following')],
    ['Promoted', 'True ClusterReady', ''],
  );
  assert.deepEqual([kindsOf(result), result.status.warnings], [[], []]);
});

test('a refused promotion is not tried again, also without a status, until attempt changes', () => {
  const { replica, request } = withOpenRequest();
  replica.record = { request: { ...request, reason: 'SourceWrites', message: 'a client writes' } };
  for (const status of [replica.status, { clusterID: 'c1' }]) {
    replica.status = status;
    const result = replica.settled().pass(3_600);
    assert.deepEqual(
      [kindsOf(result), verdictOf(result, 'Stalled')],
      [[], 'True PromotionRefused'],
    );
    assert.equal(result.status.replica?.role, 'Replica');
  }
  const again = requestOf(replica.ask({ promote: { clusterID: 'c1', attempt: 1 } }).pass());
  assert.deepEqual([again.id === request.id, again.reason], [false, '']);
});

test('a refused value that comes back after another one gets no second attempt', () => {
  const { replica, request } = withOpenRequest();
  replica.record = { request: { ...request, reason: 'SourceWrites', message: 'a client writes' } };
  replica.ask({ promote: { clusterID: 'c1', attempt: 1 } });
  replica.record = { request: requestOf(replica.pass()) };
  replica.status = { clusterID: 'c1' };
  const repeated = requestOf(replica.ask(planned).pass());
  assert.equal(repeated.reason, 'Repeated');
  replica.record = { request: repeated };
  const result = replica.pass();
  assert.deepEqual([kindsOf(result), verdictOf(result, 'Stalled')], [[], 'True PromotionRefused']);
});

for (const [reason, spec, changedUsers, patch] of [
  ['UsersChanged', {}, '0000abcd', '"acknowledgeUsers":"0000abcd"'],
  ['RestorePending', { restore }, '', '"restore":null'],
] as const) {
  test(`the command to try again removes the cause of ${reason}`, () => {
    const { replica, request } = withOpenRequest();
    replica.spec = { ...replica.spec, ...spec };
    replica.record = { changedUsers, request: { ...request, reason, message: 'why' } };
    const command = replica.pass().status.remedies?.[0]?.command ?? '';
    assert.ok(command.includes(patch) && command.includes('"attempt"'), command);
  });
}

test('a request is closed when its field is removed, or after two minutes', () => {
  assert.equal(requestOf(withOpenRequest().replica.ask({}).pass()).reason, 'Withdrawn');
  const { replica } = withOpenRequest();
  assert.deepEqual(kindsOf(replica.pass(118)), []);
  assert.equal(requestOf(replica.pass(3)).reason, 'Expired');
});

test('a request that has waited two minutes for a quorum is recorded as refused', () => {
  const replica = new ReplicaPasses().settled().ask(planned);
  replica.members = { report: false };
  assert.deepEqual(kindsOf(replica.pass()), []);
  replica.members = {};
  assert.equal(requestOf(replica.pass(121)).reason, 'Expired');
});

test('a promotion does not hide why there is no quorum', () => {
  const replica = new ReplicaPasses().settled().ask(forced);
  replica.members = { report: false };
  const { kind, cause } = replica.pass().status.operation ?? {};
  assert.deepEqual([kind, cause], ['Repair', 'Quorum']);
});

test('a stopped replica refuses a planned promotion, and takes a forced one', () => {
  const replica = new ReplicaPasses().settled().ask(planned);
  replica.record = { stop: { reason: 'Gap', message: 'the source compacted' } };
  assert.equal(requestOf(replica.pass()).reason, 'Stopped');
  assert.deepEqual(kindsOf(replica.ask(accepted).pass()), ['force-promotion']);
});

test('a forced promotion needs no follower', () => {
  const replica = new ReplicaPasses().settled().ask(forced);
  replica.follower = replica.follower && {
    ...replica.follower,
    blocker: 'no node',
    report: undefined,
  };
  assert.deepEqual(kindsOf(replica.pass()), ['request-promotion'], 'it still reports');
  replica.record = { reportMs: replica.nowMs - 10_000 };
  assert.deepEqual(kindsOf(replica.pass()), ['force-promotion']);
});

for (const reason of ['NoObjection', 'SourceWrites', 'Failed']) {
  test(`a forced promotion goes on after the answer ${reason}`, () => {
    const { replica, request } = withOpenRequest(forced);
    assert.deepEqual([request.isForced, request.untilMs], [true, 0]);
    replica.record = { request: { ...request, isForced: false, reason, message: 'why' } };
    const result = replica.pass();
    assert.deepEqual(
      [kindsOf(result), result.status.replica?.role, result.status.replica?.promotion?.reason],
      [['force-promotion'], 'Promoting', undefined],
    );
  });
}

test('a forced promotion waits three seconds for an answer, also if the status is lost', () => {
  const { replica, request } = withOpenRequest(forced);
  replica.status = { clusterID: 'c1' };
  assert.deepEqual(kindsOf(replica.pass(2.9)), []);
  const closed = requestOf(replica.pass(0.1));
  assert.deepEqual([closed.id, closed.reason], [request.id, 'Unanswered']);
  replica.record = { request: closed };
  assert.deepEqual(kindsOf(replica.pass()), ['force-promotion']);
});

test('an operator that was away asks again, because the source may be back', () => {
  for (const reason of ['', 'NoObjection']) {
    const { replica, request } = withOpenRequest(forced);
    replica.record = { request: { ...request, reason } };
    const again = requestOf(replica.pass(600));
    assert.deepEqual([again.id === request.id, again.isForced, again.reason], [false, true, '']);
  }
});

test('an objection holds while its value stays, without follower, status or record', () => {
  for (const loses of ['status', 'record']) {
    const { replica, request } = withOpenRequest(forced);
    replica.record = { request: { ...request, ...ahead } };
    const commands = replica.pass().status.remedies?.map(({ command }) => command);
    assert.match(String(commands), /"force":false.*"acceptLoss":true.*"promote":null/);
    if (loses === 'status') replica.status = { clusterID: 'c1' };
    else replica.record = {};
    replica.follower = undefined;
    const result = replica.pass(86_400);
    assert.ok(!kindsOf(result).some((kind) => kind.endsWith('promotion')));
    assert.equal(verdictOf(result, 'Stalled'), 'True PromotionRefused');
    assert.ok(kindsOf(replica.ask(accepted).pass()).includes('force-promotion'));
  }
});

test('a forced value that is removed and comes back is asked anew, and a planned one is not', () => {
  const { replica, request: first } = withOpenRequest();
  replica.record = { request: { ...first, reason: 'SourceWrites' } };
  replica.record = { request: { ...requestOf(replica.ask(forced).pass()), ...ahead } };
  replica.pass();
  replica.record = { request: requestOf(replica.ask({}).pass()) };
  assert.deepEqual(kindsOf(replica.pass()), []);
  assert.equal(replica.ask(planned).pass().status.replica?.promotion?.reason, 'Repeated');
  const again = requestOf(replica.ask(forced).pass());
  assert.deepEqual([again.isForced, again.reason], [true, '']);
});

test('a value without acceptLoss has the ID that 0.8.0 gave it, so its refusal holds', () => {
  assert.equal(withOpenRequest().request.id, contentHash({ clusterID: 'c1', force: false }));
});

for (const [what, spec] of Object.entries({ planned, forced })) {
  test(`a ${what} promotion of another cluster's ID does nothing`, () => {
    const result = new ReplicaPasses()
      .settled()
      .ask({ promote: { ...spec.promote, clusterID: 'c0' } })
      .pass();
    assert.deepEqual([kindsOf(result), result.status.replica?.role], [[], 'Replica']);
    assert.equal(result.status.warningDetails?.[0]?.reason, 'PromotionForOtherCluster');
  });

  test(`a ${what} promotion is refused while spec.restore would follow it`, () => {
    const replica = new ReplicaPasses().settled().ask(spec);
    replica.spec = { ...replica.spec, restore };
    const result = replica.pass();
    assert.ok(
      !result.actions.some(
        (one) => one.kind === 'force-promotion' || ('request' in one && !one.request.reason),
      ),
    );
    assert.ok(!kindsOf(result).includes('try-restore'));
  });
}

test('a promoted cluster whose data goes back to before the promotion is promoted again', () => {
  const replica = new ReplicaPasses().ask(planned);
  replica.record = done;
  replica.members = { report: { revision: 700 } };
  replica.settled().spec = {};
  [replica.record, replica.members] = [{}, { report: { revision: 9 } }];
  const result = replica.pass();
  const action = result.actions.find((one) => one.kind === 'force-promotion');
  assert.deepEqual([action?.seenRevision, result.status.replica?.role], [700, 'Promoted']);
});

test('a member without a quorum that has missed the promotion changes nothing', () => {
  const replica = new ReplicaPasses().ask(planned);
  replica.record = done;
  const role = replica.settled().pass().status.replica?.role;
  const record = { sourceId: '5', sourceRevision: 9, completeMs: 0, reportMs: 0 };
  const stale = { ...record, problem: '', changedUsers: '', unverified: '' };
  replica.more = { role: { clusterId: 'c1', isConfirmed: false, revision: 9, record: stale } };
  const result = replica.pass();
  assert.deepEqual(
    [role, result.status.replica?.role, kindsOf(result)],
    ['Promoted', 'Promoted', []],
  );
});
