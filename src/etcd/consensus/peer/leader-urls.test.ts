import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../../test/support/manual-clock.ts';
import { EtcdError } from '../../../proto/errors.ts';
import { LeaderUrls } from './leader-urls.ts';

/** A URL's name says how it behaves. */
function setUp(...urls: readonly string[]) {
  const clock = new ManualClock();
  const leader = new LeaderUrls({ urls: () => urls, timeoutMs: 7_000, clock });
  const asked: string[] = [];
  const send = async (url: string, signal: AbortSignal): Promise<string> => {
    asked.push(url);
    if (url === 'refusing') throw new EtcdError('LeaseNotFound');
    if (url === 'slow') await clock.after(6_000, signal);
    if (url === 'silent') await once(signal, 'abort');
    if (url === 'silent' || url === 'closed') throw new Error(url);
    return url;
  };
  return { clock, asked, ask: (signal?: AbortSignal) => leader.ask(2_000, signal, send) };
}

test('dead URLs delay only the first request', async () => {
  const { clock, asked, ask } = setUp('silent', 'closed', 'alive');
  const first = ask();
  clock.advance(2_000);
  await turns();
  assert.deepEqual(asked.splice(0), ['silent', 'closed', 'alive']);
  assert.equal(await first, 'alive');
  void ask();
  assert.deepEqual(asked, ['alive']);
});

test('after a caller has given up on a silent URL, the next caller tries another', async () => {
  const { asked, ask } = setUp('silent', 'alive');
  const caller = new AbortController();
  const first = ask(caller.signal);
  caller.abort();
  await assert.rejects(first);
  void ask();
  assert.deepEqual(asked, ['silent', 'alive']);
});

test('the only URL gets the whole timeout', async () => {
  const { clock, ask } = setUp('slow');
  const answer = ask();
  clock.advance(6_000);
  assert.equal(await answer, 'slow');
});

test('a refusal is final, and its URL stays the first', async () => {
  const { asked, ask } = setUp('refusing', 'alive');
  for (let i = 0; i < 2; i += 1) await assert.rejects(ask(), { name: 'LeaseNotFound' });
  assert.deepEqual(asked, ['refusing', 'refusing']);
});

test('without a leader nothing is sent', async () => {
  await assert.rejects(setUp().ask(), { name: 'NoLeader' });
});
