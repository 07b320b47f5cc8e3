import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EtcdError } from '../../../proto/errors.ts';
import { limits } from '../../config/limits.ts';
import type { Consensus } from '../../consensus/consensus.ts';
import { SpaceGuard, type SpaceGuardOptions } from './space-guard.ts';

const noSpace = { name: 'NoSpace' };
const tooMany = { name: 'RequestTooManyRequests' };

/** A full store whose alarm is raised when the test says so. */
function fullStore(more: Partial<SpaceGuardOptions> = {}) {
  const attempts: { readonly end: () => void; readonly fail: (error: Error) => void }[] = [];
  const propose = (): Promise<unknown> =>
    new Promise((end, fail) => attempts.push({ end: () => end(undefined), fail }));
  const consensus = { memberId: 1n, propose } as unknown as Consensus;
  const options = { consensus, sizeBytes: () => 100, quotaBytes: 50, hasAlarm: () => false };
  return { guard: new SpaceGuard({ ...options, ...more }), attempts };
}

test('requests that wait for the alarm are bounded like pending proposals', async () => {
  const { guard, attempts } = fullStore();
  const ensure = (): Promise<never> => guard.ensureSpace(1) as Promise<never>;
  for (const _ of [1, 2]) {
    const waiting = Array.from({ length: limits.pendingProposalsMax }, ensure);
    const refused = assert.rejects(Promise.all(waiting), noSpace);
    assert.throws(ensure, tooMany);
    assert.throws(ensure, tooMany);
    // Without a leader the attempt times out, which frees the whole bound for the next one.
    attempts.at(-1)?.fail(new EtcdError('Timeout'));
    await refused;
  }
  assert.equal(attempts.length, 2, 'one attempt for all');
});

test('the total size of waiting requests is bounded, but a single one may always wait', async () => {
  const { guard, attempts } = fullStore();
  const first = guard.ensureSpace(2 * limits.pendingProposalBytesMax) as Promise<never>;
  assert.throws(() => guard.ensureSpace(1), tooMany);
  attempts[0]?.end();
  await assert.rejects(first, noSpace);
  const next = guard.ensureSpace(1) as Promise<never>;
  attempts[1]?.end();
  await assert.rejects(next, noSpace);
});

test('one attempt at a time raises the alarm, and a failed one is repeated', async () => {
  const { guard, attempts } = fullStore();
  for (const end of [
    () => attempts[0]?.fail(new EtcdError('NoLeader')),
    () => attempts[1]?.end(),
  ]) {
    const first = guard.ensureSpace(1) as Promise<never>;
    const second = guard.ensureSpace(1) as Promise<never>;
    end();
    await assert.rejects(first, noSpace);
    await assert.rejects(second, noSpace);
  }
  assert.equal(attempts.length, 2);
});

test('a volume without room refuses writes even without a quota, but no deletion', async () => {
  const { guard, attempts } = fullStore({ quotaBytes: undefined, volumeRefusal: () => 'NoSpace' });
  assert.equal(guard.ensureSpace(0), undefined);
  const refused = guard.ensureSpace(1) as Promise<never>;
  attempts[0]?.end();
  await assert.rejects(refused, noSpace);
  const crowded = fullStore({ quotaBytes: 200, volumeRefusal: () => 'RequestTooManyRequests' });
  assert.throws(() => crowded.guard.ensureSpace(1), tooMany);
  assert.equal(crowded.attempts.length, 0);
});
