import assert from 'node:assert/strict';
import { test } from 'node:test';
import { turns } from '../../../../test/support/manual-clock.ts';
import { RpcMember, testCall } from '../../../../test/support/member/rpc-member.ts';
import { utf8Text } from '../../../base/bytes.ts';
import { methods } from '../../../proto/generated/descriptors.ts';
import { limits } from '../../config/limits.ts';

const { Auth } = methods;
const bcryptMs = 60;
const slots = limits.passwordHashesMax;

/** Root and ann have the password `p`. A check takes `bcryptMs` on the member's clock. */
async function setUp() {
  const checked: string[] = [];
  const matches = async (password: string, hash: Uint8Array): Promise<boolean> => {
    checked.push(password);
    await member.clock.after(bcryptMs);
    return utf8Text(hash) === `hash of ${password}`;
  };
  const hash = async (password: string): Promise<string> => `hash of ${password}`;
  const member: RpcMember = new RpcMember({ passwords: { hash, matches } });
  await member.enableUsers('p');
  const start = (password: string, signal?: AbortSignal): Promise<string> =>
    member.services.auth.authenticate({ name: 'ann', password }, testCall({}, signal)).then(
      () => 'in',
      (error: Error) => error.name,
    );
  const login = async (password: string): Promise<string> => {
    const outcome = start(password);
    await member.elapse(bcryptMs);
    return await outcome;
  };
  return { member, checked, start, login };
}

test('a crowd with one password costs a bcrypt for each slot, and later logins none', async () => {
  const { member, checked, start, login } = await setUp();
  const crowd = Array.from({ length: 1_000 }, () => start('p'));
  await member.elapse(bcryptMs);
  assert.equal(checked.length, slots);
  assert.deepEqual(new Set(await Promise.all(crowd)), new Set(['in']));
  assert.equal(await login('p'), 'in');
  assert.equal(checked.length, slots);
});

test('a remembered password fails as soon as it is changed, or its user deleted', async () => {
  const { member, login } = await setUp();
  const root = { ':certificate': 'root' };
  assert.equal(await login('p'), 'in');
  await member.ask(Auth.UserChangePassword, { name: 'ann', password: 'q' }, root);
  assert.deepEqual([await login('p'), await login('q')], ['AuthFailed', 'in']);
  await member.ask(Auth.UserDelete, { name: 'ann' }, root);
  assert.equal(await login('q'), 'AuthFailed');
});

test('canceled guesses keep their slots, and a remembered password waits behind them', async () => {
  const { member, checked, start, login } = await setUp();
  await login('p');
  const guesser = new AbortController();
  for (let i = 0; i < slots; i += 1) void start('guess', guesser.signal);
  await turns();
  guesser.abort();
  const right = start('p');
  void start('next guess');
  await member.elapse(bcryptMs - 1);
  assert.equal(await Promise.race([right, turns().then(() => 'waits')]), 'waits');
  assert.equal(checked.at(-1), 'guess');
  await member.elapse(1);
  assert.equal(await right, 'in');
  assert.equal(checked.at(-1), 'next guess');
});

test('long passwords fill the queue by their size', async () => {
  const { start } = await setUp();
  const long = 'x'.repeat((limits.passwordHashesQueuedMax / 4) * 1024 - 1);
  const guesses = Array.from({ length: slots + 5 }, () => start(long));
  const first = await Promise.race([...guesses, turns().then(() => 'all wait')]);
  assert.equal(first, 'RequestTooManyRequests');
});
