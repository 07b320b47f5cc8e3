import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CallError } from '../../client/call-error.ts';
import type { Connection } from '../../client/connection.ts';
import { Code } from '../../proto/errors.ts';
import type { QuotaUsage } from '../../proto/generated/etcdtspb.ts';
import { RewindPlan } from './rewind-plan.ts';
import { assertFitsQuotas } from './rewind-quotas.ts';

const roomy = {
  prefix: '/ä/',
  sizeBytes: 1_000,
  usedBytes: 100,
  isEnforced: true,
  isCounted: true,
};

/** Checks a rewind of one key, whose value is "now". The last answer is repeated. */
function check(old: string | undefined, ...answers: (Partial<QuotaUsage> | Error)[]) {
  const [plan, key] = [new RewindPlan(), Buffer.from('/ä/1')];
  if (old !== undefined) plan.noteOld({ key, value: Buffer.from(old), lease: undefined, line: 2 });
  const numbers = { createRevision: 2, modRevision: 2, version: 1, lease: 0n };
  plan.notePresent({ key, value: Buffer.from('now'), ...numbers });
  const call = async () => {
    const answer = answers.length > 1 ? answers.shift() : answers[0];
    if (answer instanceof Error) throw answer;
    return { quotas: [{ ...roomy, ...answer }] };
  };
  const header = { clusterId: '1', revision: 2, prefix: Buffer.of() };
  return assertFitsQuotas(
    { call } as unknown as Connection,
    { plan, header, operationsMax: 1 },
    { after: async () => {} },
    new AbortController().signal,
  );
}

test('a result may fill its quota to the last byte, and only growth needs room', async () => {
  await check('older', { usedBytes: 998 });
  await assert.rejects(check('older', { usedBytes: 999 }), /raise its quota/);
  for (const old of ['old', undefined]) await check(old, { usedBytes: 5_000 });
  for (const other of [{ isEnforced: false }, { prefix: '/b/' }])
    await check('older', { usedBytes: 5_000, ...other });
});

test('a count that is under way is awaited, but not for ever', async () => {
  const counting = { isCounted: false };
  await check('older', counting, counting, {});
  await assert.rejects(check('older', counting, { usedBytes: 999 }), /raise its quota/);
  await assert.rejects(check('older', counting), /still counting/);
  await check(undefined, counting);
});

test('a prefix that is limited for its history takes only deletions', async () => {
  await assert.rejects(check('old', { isHistoryLimited: true }), /history of prefix "\/ä\/"/);
  await check(undefined, { isHistoryLimited: true });
});

test('only a server without the call counts as one without quotas', async () => {
  await check('older', new CallError(Code.unimplemented, 'unknown service'));
  await assert.rejects(check('older', new CallError(Code.unavailable, 'no leader')), /no leader/);
});
