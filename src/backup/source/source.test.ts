import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Connection } from '../../client/connection.ts';
import type { Session } from '../../command-support/session/session.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import { contradicts } from '../history/identify.ts';
import { findMembers, probeMember, type Source } from './source.ts';

test('a login gets the whole dial timeout only after a quick look has found no member', async () => {
  const limits: (number | undefined)[] = [];
  const connect: Session['connect'] = (_, loginMs) => {
    limits.push(loginMs);
    return Promise.reject(new Error('absent'));
  };
  await assert.rejects(findMembers({ session: { connect } as Session, answerMs: 30_000 }, ['a']));
  assert.deepEqual(limits, [2_000, undefined]);
});

/**
 * Probes members at these revisions through a proxy that asks `memberOf(call)`. A member catches up
 * with the others when it answers a linearizable read.
 */
function probe(revisions: number[], memberOf: (call: number) => number, hasOrigins: boolean) {
  let calls = 0;
  const call = (method: unknown) => {
    const at = memberOf(calls++) % revisions.length;
    if (method === methods.KV.Range) revisions[at] = Math.max(...revisions);
    const revision = revisions[at] ?? 0;
    const header = { clusterId: 9n, memberId: BigInt(at + 1), revision };
    const indexes = { raftIndex: revision + 5, raftAppliedIndex: revision + 5 };
    const origin = { id: hasOrigins ? `origin ${at}` : '', kind: 'founded' };
    return Promise.resolve({ header, leader: 1n, raftTerm: 2, ...indexes, ...origin });
  };
  return probeMember({ answerMs: 1 } as Source, { call } as unknown as Connection);
}

const mark = { revision: 100, term: 2, indexAhead: 5, origins: {} };

test('behind a proxy that balances each call, a member that lags is not taken for a restore', async () => {
  for (const hasOrigins of [false, true])
    for (const first of [0, 1, 2]) {
      const seen = await probe([100, 100, 30], (call) => first + call, hasOrigins);
      assert.deepEqual([seen.isCurrent, contradicts([mark], 100, seen)], [true, false]);
    }
});

test('behind such a proxy, a restore of all members still shows', async () => {
  for (const first of [0, 1, 2])
    assert.ok(contradicts([mark], 100, await probe([40, 40, 30], (call) => first + call, false)));
});

test('a probe fails if its connection moves to another member for good', async () => {
  await assert.rejects(
    probe([100, 30], (call) => Number(call > 2), false),
    /changed members/,
  );
});
