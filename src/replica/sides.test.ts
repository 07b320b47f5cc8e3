import assert from 'node:assert/strict';
import { test } from 'node:test';
import { reachSource, type Sides } from './sides.ts';

const answering = (clusterId: bigint, revision: number) => () =>
  Promise.resolve({ header: { clusterId, revision } });

for (const [name, call, refusal] of [
  ['does not answer', () => Promise.reject(new Error('no answer')), /no answer/],
  ['is another cluster', answering(8n, 5), /cluster 8 answers/],
  ['is behind the replica', answering(7n, 4), /was restored/],
] as const) {
  test(`the connection to a source that ${name} is closed`, async (t) => {
    const connection = { call, close: t.mock.fn() };
    const sides = {
      source: { answerMs: 1, session: { connect: () => Promise.resolve(connection) } },
      replica: { record: { sourceId: 7n, sourceEndpoints: [] }, revision: 5 },
    };
    await assert.rejects(reachSource(sides as unknown as Sides), refusal);
    assert.equal(connection.close.mock.callCount(), 1);
  });
}
