import assert from 'node:assert/strict';
import { test } from 'node:test';
import { turns } from '../../../../test/support/manual-clock.ts';
import { RpcMember, testCall } from '../../../../test/support/member/rpc-member.ts';
import { utf8Bytes } from '../../../base/bytes.ts';
import { methods } from '../../../proto/generated/descriptors.ts';
import {
  decodeRangeRequest,
  decodeTxnRequest,
  encodeRangeRequest,
  encodeTxnRequest,
} from '../../../proto/generated/etcdserverpb.ts';
import type { Cancelable } from '../../consensus/caller.ts';
import { unrefusableJob } from '../../scheduling/job.ts';

const all = { key: utf8Bytes('\0'), rangeEnd: utf8Bytes('\0') };

/** A service over ten keys that are read two at a time, whenever the test lets a turn pass. */
function slowReads() {
  const waiting: (() => void)[] = [];
  const readBounds = { keysMax: 2, bytesMax: 1_000_000, answerBytesMax: 1_000_000 };
  const yieldToLoop = (): Promise<void> => new Promise((resolve) => void waiting.push(resolve));
  const { machine, consensus, services } = new RpcMember({ readBounds, yieldToLoop });
  for (let i = 0; i < 10; i++) machine.apply({ put: { key: utf8Bytes(`k${i}`) } });
  consensus.canReadNow = true;
  const { kv } = services;
  const outcome = { answered: false, failure: undefined as unknown };
  let underWay: Cancelable | undefined;
  const caller = {
    answered: () => {
      outcome.answered = true;
    },
    failed: (error: unknown) => {
      outcome.failure = error;
    },
    waitsFor: (work: Cancelable) => {
      underWay = work;
    },
  };
  const pass = async (): Promise<void> => {
    waiting.shift()?.();
    await turns();
  };
  return { kv, caller, outcome, pass, waiting, leave: () => underWay?.cancel() };
}

const reads: readonly (readonly [string, (reads: ReturnType<typeof slowReads>) => void])[] = [
  [
    'a list',
    ({ kv, caller }) => kv.range(decodeRangeRequest(encodeRangeRequest(all)), testCall(), caller),
  ],
  [
    'a transaction',
    ({ kv, caller }) =>
      kv.txn(
        decodeTxnRequest(encodeTxnRequest({ success: [{ requestRange: all }] })),
        testCall(),
        caller,
      ),
  ],
];

for (const [name, begin] of reads) {
  test(`${name} ends with the slice at which its client goes away`, async () => {
    const slow = slowReads();
    begin(slow);
    await slow.pass();
    slow.leave();
    await slow.pass();
    assert.equal((slow.outcome.failure as Error).name, 'Canceled');
    assert.deepEqual([slow.outcome.answered, slow.waiting.length], [false, 0]);
  });

  test(`${name} is read to its end for a client that stays`, async () => {
    const slow = slowReads();
    begin(slow);
    let slices = 0;
    for (; !slow.outcome.answered && slices < 10; slices++) await slow.pass();
    assert.equal(slow.outcome.failure, undefined);
    assert.ok(slices > 2, `${slices} slices`);
  });
}

test('the keys of a lease are read in slices, from the state at the start', async () => {
  const { machine } = new RpcMember({
    readBounds: { keysMax: 2, bytesMax: 1e6, answerBytesMax: 1e6 },
  });
  machine.apply({ leaseGrant: { ID: 1n, TTL: 9 } });
  for (const key of 'abcde') machine.apply({ put: { key: utf8Bytes(key), lease: 1n } });
  const keys = machine.state.store.leaseKeys(1n, unrefusableJob('test'));
  machine.apply({ leaseRevoke: { ID: 1n } });
  assert.equal(Buffer.concat(await keys).toString(), 'abcde');
});

test('leases are listed whole and in order across slices', async () => {
  const member = new RpcMember();
  const count = 2_500;
  for (let i = 0; i < count; i++)
    member.machine.apply({ leaseGrant: { ID: BigInt(1 + ((i * 7) % count)), TTL: 100 } });
  const { leases } = await member.ask(methods.Lease.LeaseLeases, {});
  assert.deepEqual(
    leases.map(({ ID }) => Number(ID)),
    Array.from({ length: count }, (_, i) => i + 1),
  );
});
