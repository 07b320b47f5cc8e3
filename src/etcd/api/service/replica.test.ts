import assert from 'node:assert/strict';
import { test } from 'node:test';
import { QuotaMember, quota } from '../../../../test/support/member/quota-member.ts';
import { RpcMember } from '../../../../test/support/member/rpc-member.ts';
import { utf8Bytes as b, emptyBytes } from '../../../base/bytes.ts';
import { replicaMessage } from '../../../proto/errors.ts';
import { methods } from '../../../proto/generated/descriptors.ts';
import { decodeReplicaRecord, type StepInit } from '../../../proto/generated/replicapb.ts';

const { KV, Lease, Replica, Auth } = methods;
const sourceId = 7n;
const second = {
  revision: 2,
  changes: [{ key: b('b'), version: 1, createRevision: 2, lease: 5n }],
};
const replay = { sourceId, steps: [{ revision: second }] };
const refusal = { message: `9 ${replicaMessage}` };

function becomeReplica(member: RpcMember): RpcMember {
  const record = { ...decodeReplicaRecord(emptyBytes), sourceId };
  member.backend.write((txn) => member.machine.state.replica.store(txn, record));
  return member;
}

test('a replica serves serializable reads, and refuses the others with or without a barrier', async () => {
  const member = becomeReplica(new RpcMember());
  assert.equal((await member.ask(Replica.Replay, replay)).header?.revision, 2);
  const [newest, local] = [{ key: b('b') }, { key: b('b'), serializable: true }];
  for (const canReadNow of [false, true]) {
    member.consensus.canReadNow = canReadNow;
    assert.equal((await member.ask(KV.Range, local)).count, 1);
    assert.ok((await member.ask(KV.Txn, { success: [{ requestRange: local }] })).succeeded);
    await assert.rejects(member.ask(KV.Range, newest), refusal);
    await assert.rejects(member.ask(KV.Txn, { success: [{ requestRange: newest }] }), refusal);
  }
  await assert.rejects(member.ask(methods.Lock.Lock, { name: b('l'), lease: 5n }), /is a replica/);
  const call = { metadata: () => undefined, viaGateway: false };
  await assert.rejects(member.services.lease.keepAlive({ ID: 5n }, call), {
    message: replicaMessage,
  });
  assert.equal((await member.ask(Lease.LeaseLeases, {})).leases.length, 1);
});

test('an ordinary cluster never proposes a replay or a promotion', async () => {
  const member = new RpcMember();
  await assert.rejects(member.ask(Replica.Replay, replay), /not a replica/);
  await assert.rejects(
    member.ask(Replica.Promote, { promotion: { isForced: true } }),
    /not a replica/,
  );
  assert.equal((await member.ask(Replica.ReplicaState, {})).record, undefined);
  assert.deepEqual(member.consensus.proposed, []);
});

test('a promoted cluster proposes neither, and its answer says that it was promoted', async () => {
  const member = becomeReplica(new RpcMember());
  await member.ask(Replica.Promote, { promotion: { revision: 1 } });
  assert.equal((await member.ask(Replica.Replay, replay)).record?.promotion?.revision, 1);
  await member.ask(Replica.Promote, { promotion: { isForced: true } });
  assert.equal(member.consensus.proposed.length, 1);
});

test('a replay for another source, or with a malformed step, is refused before the log', async () => {
  const member = becomeReplica(new RpcMember());
  await assert.rejects(
    member.ask(Replica.Replay, { ...replay, sourceId: 8n }),
    /replica of 7, not of 8/,
  );
  for (const step of [
    { revision: { revision: 2 } },
    { revision: { ...second, revokedLease: 5n } },
    { revision: { revision: 2, changes: [{ version: 1, createRevision: 2 }] } },
    { hold: { ms: 3_600_000 } },
    { leases: { granted: [{ ID: 0n, TTL: 5 }] } },
    { leases: { granted: [{ ID: 1n, TTL: 2 ** 50 }] } },
  ])
    await assert.rejects(member.ask(Replica.Replay, { sourceId, steps: [step] }));
  assert.deepEqual(member.consensus.proposed, []);
});

test('only root may replay or promote, and the applier checks that again', async () => {
  const member = becomeReplica(new RpcMember());
  await member.enableUsers('pw');
  const as = async (name: string) => ({
    token: (await member.ask(Auth.Authenticate, { name, password: 'pw' })).token,
  });
  const promotion = { isForced: true };
  for (const caller of [{}, await as('ann')]) {
    await assert.rejects(member.ask(Replica.Replay, replay, caller), /denied|name is empty/);
    await assert.rejects(
      member.ask(Replica.Promote, { promotion }, caller),
      /denied|name is empty/,
    );
  }
  const header = { username: 'ann', authRevision: member.machine.state.auth.revision };
  for (const request of [{ promotion }, { replay: { revision: second } }])
    await assert.rejects(member.consensus.propose({ ...request, header }), /permission denied/);
  assert.equal((await member.ask(Replica.Replay, replay, await as('root'))).header?.revision, 2);
});

test('a token of the source is refused after one read barrier, also once promoted', async () => {
  const member = becomeReplica(new RpcMember());
  await member.ask(Replica.Promote, { promotion: { revision: 1 } });
  await member.enableUsers('pw');
  // The member's clock stands still, so a wait for this index would never end.
  const token = 'abcdefghijklmnop.987654321';
  await assert.rejects(member.ask(KV.Put, { key: b('b') }, { token }), /invalid auth token/);
  assert.equal(member.consensus.barriers, 1);
});

test('a hold keeps back the revisions and leases of followers, until it ends', async () => {
  const member = becomeReplica(new RpcMember());
  const send = (...steps: StepInit[]) => member.ask(Replica.Replay, { sourceId, steps });
  const hold = { hold: { ms: 5_000 } };
  const grant = (ID: bigint) => ({ leases: { granted: [{ ID, TTL: 9 }] } });
  const state = async () => {
    const { header, leases } = await member.ask(Lease.LeaseLeases, {});
    return [header?.revision, leases.length];
  };
  await send(hold);
  const held = Promise.all([send({ revision: second }), send(grant(6n))]);
  await send({ report: { atMs: 1 } });
  await send(hold, grant(7n));
  await member.elapse(4_000);
  assert.deepEqual(await state(), [1, 1]);
  await member.elapse(1_000);
  await held;
  assert.deepEqual(await state(), [2, 3]);
});

for (const ending of ['release', 'promotion'] as const) {
  test(`a ${ending} ends a hold at once`, async () => {
    const member = becomeReplica(new RpcMember());
    await member.ask(Replica.Replay, { sourceId, steps: [{ hold: { ms: 5_000 } }] });
    const held = member.ask(Replica.Replay, replay);
    await member.elapse(100);
    if (ending === 'promotion') await member.ask(Replica.Promote, { promotion: { revision: 1 } });
    else await member.ask(Replica.Replay, { sourceId, steps: [{ hold: {} }] });
    await member.elapse(100);
    assert.equal((await held).header?.revision, ending === 'release' ? 2 : 1);
  });
}

test('users change by ordinary entries, only at the given revision of a replica that follows', async () => {
  const changes = [{ authRoleAdd: { name: 'r' } }, { authRoleAdd: { name: 'r' } }];
  const change = (member: RpcMember, authRevision: number) =>
    member.ask(Replica.ChangeUsers, { authRevision, changes });
  await assert.rejects(change(new RpcMember(), 1), /not a replica/);
  const member = becomeReplica(new RpcMember());
  assert.equal((await change(member, 2)).isMade, false);
  const withPassword = [{ authUserAdd: { name: 'ann', password: 'plain' } }];
  for (const bad of [withPassword, [{}]])
    await assert.rejects(member.ask(Replica.ChangeUsers, { authRevision: 1, changes: bad }), /3 /);
  assert.equal(member.consensus.proposed.length, 0);
  const { isMade, authRevision } = await change(member, 1);
  assert.deepEqual([isMade, authRevision], [true, 2]);
  await member.ask(Replica.Promote, { promotion: { isForced: true } });
  assert.equal((await change(member, 2)).isMade, false);
});

test('only a user with the role root may change users, and is told its name', async () => {
  const member = becomeReplica(new RpcMember());
  await member.enableUsers('pw');
  const askAs = async (name: string) => {
    const { token } = await member.ask(Auth.Authenticate, { name, password: 'pw' });
    return await member.ask(Replica.ChangeUsers, {}, { token });
  };
  await assert.rejects(askAs('ann'), /permission denied/);
  assert.equal((await askAs('root')).caller, 'root');
});

test('a replica replays past a prefix quota, which counts the keys and holds after the promotion', async () => {
  const member = new QuotaMember();
  becomeReplica(member);
  await member.declare(quota('b', 1));
  const third = { revision: 3, changes: [{ key: b('b2'), version: 1, createRevision: 3 }] };
  await member.ask(Replica.Replay, replay);
  await member.ask(Replica.Replay, { sourceId, steps: [{ revision: third }] });
  assert.equal((await member.usageOf('b')).liveKeys, 2);
  assert.equal(await member.put('b3', 1), refusal.message);
  await member.ask(Replica.Promote, { promotion: { isForced: true } });
  assert.match(await member.put('b3', 1), /prefix "b" uses/);
});
