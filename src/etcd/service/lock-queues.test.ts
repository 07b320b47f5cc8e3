import assert from 'node:assert/strict';
import { test } from 'node:test';
import { turns } from '../../../test/support/manual-clock.ts';
import { RpcMember, testCall } from '../../../test/support/member/rpc-member.ts';
import { utf8Bytes, utf8Text } from '../../base/bytes.ts';
import { callAsPromise } from '../consensus/caller.ts';
import { Proposals } from '../consensus/proposals.ts';
import { methods } from '../proto/generated/descriptors.ts';
import { callUnary, type UnaryRpc } from '../transport/rpc.ts';

const name = utf8Bytes('c');
const timeoutMs = 7_000;

/** A member with the real table of waiting proposals, whose log commits when the test says so. */
async function slowMember(path: string) {
  // A request for a lock has the same fields as a campaign without a value.
  const { encodeRequest } = methods.Election.Campaign;
  const member = new RpcMember();
  for (const ID of [1n, 2n]) await member.ask(methods.Lease.LeaseGrant, { ID, TTL: 600 });
  const { consensus, clock } = member;
  const bounds = { timeoutMs, pendingMax: 100, pendingBytesMax: 1_000 };
  const proposals = new Proposals({ memberId: 11n, clock, ...bounds });
  const apply = consensus.propose.bind(consensus);
  const log: (() => Promise<void>)[] = [];
  consensus.proposeFor = (request, caller) => {
    const id = proposals.nextRequestId();
    proposals.wait(id, caller).sentInTerm = 1;
    log.push(() =>
      apply(request).then(
        (answer) => (proposals.isAwaited(id) ? proposals.answer(id, answer) : undefined),
        (error: Error) => proposals.refuse(id, error),
      ),
    );
  };
  consensus.propose = (request) =>
    callAsPromise(undefined, (caller) => consensus.proposeFor(request, caller));
  /** Commits the entry at this place of the uncommitted ones. */
  const commit = async (at = 0): Promise<void> => {
    await log.splice(at, 1)[0]?.();
    await turns();
  };
  return {
    member,
    log,
    commit,
    settle: async () => {
      await turns();
      while (log.length > 0) await commit();
    },
    timeOut: async () => {
      await member.elapse(timeoutMs);
      proposals.expire(0, 1_000);
      await turns();
    },
    call: async (lease: bigint, metadata = {}) => {
      const client = new AbortController();
      const call = { outcome: 'waiting', leave: () => (client.abort(), turns()) };
      const rpc = member.rpcs.get(path) as UnaryRpc;
      callUnary(rpc, encodeRequest({ name, lease }), testCall(metadata, client.signal)).then(
        () => (call.outcome = 'granted'),
        () => (call.outcome = 'failed'),
      );
      await turns();
      return call;
    },
    keys: async () => {
      const range = { key: name, rangeEnd: utf8Bytes('d') };
      const { kvs } = await member.ask(methods.KV.Range, range, { ':certificate': 'root' });
      return kvs.map(({ key }) => utf8Text(key));
    },
  };
}

for (const { name: kind, path } of [methods.Lock.Lock, methods.Election.Campaign]) {
  const start = () => slowMember(path);

  test(`a ${kind} that fails during its commit leaves no key`, async () => {
    for (const cause of ['client', 'member']) {
      const { call, timeOut, settle, keys } = await start();
      const first = await call(1n);
      await (cause === 'client' ? first.leave() : timeOut());
      assert.equal(first.outcome, 'failed');
      const second = await call(2n);
      await settle();
      assert.deepEqual([second.outcome, await keys()], ['granted', ['c/2']]);
    }
  });

  test(`a ${kind} that is given up during an outage leaves no key`, async () => {
    const { member, log, call, timeOut, settle, keys } = await start();
    await call(1n);
    const waiter = await call(2n);
    await settle();
    await waiter.leave();
    for (let lost = 0; lost < 3; lost += 1) {
      log.length = 0;
      await timeOut();
      await member.elapse(1_000);
    }
    await settle();
    assert.deepEqual(await keys(), ['c/1']);
  });

  test(`a failed ${kind} deletes no key late beside a member that may have granted it`, async () => {
    const { member, log, call, timeOut, settle, keys } = await start();
    member.consensus.members = [
      { id: 99n, name: 'older', peerUrls: [], clientUrls: [], isLearner: false },
    ];
    member.peersRewriteLockKeys = false;
    await call(1n);
    await timeOut();
    const waiter = await call(2n);
    await settle();
    await waiter.leave();
    log.length = 0;
    await timeOut();
    await settle();
    assert.deepEqual(await keys(), ['c/1', 'c/2']);
  });

  test(`a failed ${kind} never deletes the key of its retry, whichever commits first`, async () => {
    for (const next of [0, 1]) {
      const { log, call, commit, settle, keys } = await start();
      await (await call(1n)).leave();
      const retry = await call(1n);
      await commit();
      await commit();
      assert.equal(log.length, 2, 'the deletion, and the second write of the retry');
      await commit(next);
      await settle();
      assert.deepEqual([retry.outcome, await keys()], ['granted', ['c/1']]);
    }
  });

  test(`a holder keeps its key when its second ${kind} fails`, async () => {
    const { call, settle, keys } = await start();
    await call(1n);
    await settle();
    await (await call(1n)).leave();
    await settle();
    assert.deepEqual(await keys(), ['c/1']);
  });

  test(`a key that another member may have granted outlasts a failed ${kind}`, async () => {
    const { member, call, commit, settle, keys } = await start();
    void member.ask(methods.KV.Put, { key: utf8Bytes('c/1'), lease: 1n });
    await settle();
    const second = await call(1n);
    await commit();
    await second.leave();
    await settle();
    assert.deepEqual(await keys(), ['c/1']);
  });

  test(`a waiting ${kind} keeps its key when a second call with its lease fails late`, async () => {
    const { member, log, call, settle, keys } = await start();
    await call(1n);
    const [first, second] = [await call(2n), await call(2n)];
    await settle();
    await second.leave();
    const deletion = log.splice(0);
    void member.ask(methods.KV.DeleteRange, { key: utf8Bytes('c/1') });
    await settle();
    log.push(...deletion);
    await settle();
    assert.deepEqual([first.outcome, await keys()], ['granted', ['c/2']]);
  });

  test(`a ${kind} whose user has lost its rights leaves no key`, async () => {
    const { member, log, call, settle, keys } = await start();
    let isReady = false;
    void member.enableUsers('secret').then(() => (isReady = true));
    for (; !isReady || log.length > 0; ) await settle();
    const root = { ':certificate': 'root' };
    await call(1n, root);
    const waiter = await call(2n, { ':certificate': 'ann' });
    await settle();
    assert.deepEqual(await keys(), ['c/1', 'c/2']);
    void member.ask(methods.Auth.UserRevokeRole, { name: 'ann', role: 'r' }, root);
    await settle();
    await waiter.leave();
    await settle();
    assert.deepEqual(await keys(), ['c/1']);
  });
}
