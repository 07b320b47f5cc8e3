import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CallError } from '../client/call-error.ts';
import type { Connection } from '../client/connection.ts';
import { Code } from '../proto/errors.ts';
import { methods } from '../proto/generated/descriptors.ts';
import { compareAll } from './hashes.ts';
import type { Sides } from './sides.ts';

type Side = {
  readonly hash: number;
  readonly keys: number | 'compacted';
  readonly compactRevision?: number;
  readonly clusterId?: bigint;
};

function answers({ hash, keys, compactRevision = 5, clusterId = 7n }: Side) {
  const hashed = { header: { clusterId, revision: 9 }, hashRevision: 9, hash, compactRevision };
  const call = async (method: unknown) => {
    if (method === methods.Maintenance.HashKV) return hashed;
    if (keys === 'compacted') throw new CallError(Code.outOfRange, 'compacted');
    return { count: keys };
  };
  return { connection: { call } as unknown as Connection, hash: () => Promise.resolve(hashed) };
}

async function verdictOf(theirs: Side, ours: Side): Promise<string> {
  const record = { sourceId: 7n, sourceEndpoints: [] };
  const replica = { ...answers(ours), record, compactRevision: 5, storeBytes: 0 };
  const sides = { source: { answerMs: 1 }, replica } as unknown as Sides;
  return (await compareAll(sides, answers(theirs).connection, () => Promise.resolve())).kind;
}

test('other hashes are a difference only if a side has a key', async () => {
  for (const [theirs, ours, expected] of [
    [0, 0, 'unverified'],
    ['compacted', 0, 'unverified'],
    [0, 'compacted', 'unverified'],
    [1, 0, 'different'],
    [0, 1, 'different'],
    [1, 1, 'different'],
    ['compacted', 1, 'different'],
  ] as const) {
    const verdict = await verdictOf({ hash: 1, keys: theirs }, { hash: 2, keys: ours });
    assert.equal(verdict, expected, `${theirs} and ${ours} keys`);
  }
  assert.equal(await verdictOf({ hash: 1, keys: 0 }, { hash: 1, keys: 0 }), 'equal');
});

test('a hash after another compaction, or of another cluster, is no difference', async () => {
  const ours = { hash: 2, keys: 1 };
  assert.equal(await verdictOf({ hash: 1, keys: 1, compactRevision: 3 }, ours), 'unverified');
  await assert.rejects(verdictOf({ hash: 1, keys: 1, clusterId: 8n }, ours), {
    reason: 'OtherCluster',
  });
});
