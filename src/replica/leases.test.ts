import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Connection } from '../client/connection.ts';
import type { StepInit } from '../proto/generated/replicapb.ts';
import { LeaseCopy } from './leases.ts';
import type { Sides } from './sides.ts';

/** A side that lists `listed`, and gives the TTLs in `ttls`. */
function connectionTo(listed: ReadonlySet<bigint>, ttls = new Map<bigint, number>()): Connection {
  const call = (_method: unknown, { ID }: { ID?: bigint }) =>
    Promise.resolve(
      ID === undefined
        ? { leases: [...listed].map((id) => ({ ID: id })) }
        : { grantedTTL: ttls.get(ID) ?? 0 },
    );
  return { call } as unknown as Connection;
}

/** `meanwhile` runs after each replay on the replica, whose leases are `ours`. */
function update(source: Connection, ours: Set<bigint>, meanwhile = (): void => {}, unsure = ours) {
  const replay = (steps: readonly StepInit[]): Promise<void> => {
    for (const { leases } of steps) {
      for (const { ID = 0n } of leases?.granted ?? []) ours.add(ID);
      for (const id of leases?.endedLeases ?? []) ours.delete(id);
    }
    return Promise.resolve(meanwhile());
  };
  const unsureLeases = () => Promise.resolve({ revision: 1, ids: unsure });
  const replica = { connection: connectionTo(ours), replay, unsureLeases };
  const sides = { source: { answerMs: 1 }, replica };
  return new LeaseCopy(sides as unknown as Sides).update(source, () => Promise.resolve());
}

test('a lease that ends between the list and the question for its TTL leaves the replica', async () => {
  const ours = new Set([1n, 2n]);
  await update(connectionTo(new Set([1n, 2n]), new Map([[2n, 5]])), ours);
  assert.deepEqual([...ours], [2n]);
});

test("the ids are the source's, even if another follower removes a lease meanwhile", async () => {
  const ours = new Set<bigint>();
  const source = connectionTo(new Set([1n]), new Map([[1n, 5]]));
  assert.deepEqual(await update(source, ours, () => ours.delete(1n)), new Set([1n]));
});

test('a lease that another follower copies after the list stays on the replica', async () => {
  // If it were removed, its next key would bring it back with the provisional TTL, which the other
  // follower would never correct.
  const ours = new Set([3n]);
  let replays = 0;
  await update(connectionTo(new Set([1n]), new Map([[1n, 5]])), ours, () => {
    if (++replays === 1) ours.add(2n);
  });
  assert.deepEqual(ours, new Set([1n, 2n]));
});

test('a list removes no lease unless its member has just answered a linearizable read', async () => {
  const ours = new Set([1n]);
  let memberId = 0n;
  const call = () => Promise.resolve({ header: { memberId: ++memberId }, leases: [] });
  await assert.rejects(update({ call } as unknown as Connection, ours), /changed members/);
  assert.deepEqual([...ours], [1n]);
});

test('a copy stops asking for the TTLs that a check has brought meanwhile', async (t) => {
  const ttls = new Map(Array.from({ length: 3_000 }, (_, at) => [BigInt(at), 5]));
  const all = () => new Set(ttls.keys());
  const questions = t.mock.method(ttls, 'get');
  const unsure = all();
  const check = () => {
    unsure.clear();
    unsure.add(2_999n);
  };
  assert.deepEqual(await update(connectionTo(all(), ttls), all(), check, unsure), all());
  assert.equal(questions.mock.callCount(), 1_024 + 1);
});
