import assert from 'node:assert/strict';
import { test } from 'node:test';
import { podRefusalOf } from './read-refusals.ts';

const job = { metadata: { namespace: 'db', uid: 'job' } };

function clientWith(...events: readonly (readonly [version: number, reason: string])[]) {
  const items = events.map(([version, reason]) => ({
    metadata: { resourceVersion: String(version) },
    reason,
    note: `note ${version}`,
  }));
  return { list: async () => ({ items, resourceVersion: '' }) as never };
}

test('the newest refusal is the reason', async () => {
  const client = clientWith([10, 'FailedCreate'], [9, 'FailedCreate'], [11, 'Other']);
  assert.equal(await podRefusalOf(client, job), 'note 10');
});

test('a refusal before a success is over', async () => {
  const client = clientWith([10, 'SuccessfulCreate'], [9, 'FailedCreate']);
  assert.equal(await podRefusalOf(client, job), undefined);
});

test('events that cannot be read fail no pass', async () => {
  const client = { list: () => Promise.reject(new Error('forbidden')) };
  assert.equal(await podRefusalOf(client, job), undefined);
});
