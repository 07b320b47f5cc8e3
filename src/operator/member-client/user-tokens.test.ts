import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../test/support/manual-clock.ts';
import { UserTokens } from './user-tokens.ts';

const root = { name: 'root', password: 'right' };

test('one login serves all clients whose token was refused', async () => {
  const clock = new ManualClock();
  const tokens = new UserTokens(clock);
  let logins = 0;
  const login = async (): Promise<string> => `token-${(logins += 1)}`;
  await Promise.all([1, 2, 3].map(() => tokens.renew(root, undefined, login)));
  await tokens.renew(root, undefined, login);
  assert.deepEqual([logins, tokens.tokenOf(root)], [1, 'token-1']);
  clock.advance(500);
  await tokens.renew(root, 'token-1', login);
  assert.deepEqual([logins, tokens.tokenOf(root)], [2, 'token-2']);
});

test('a new token is retried on a member that does not know it yet', async () => {
  const clock = new ManualClock();
  const tokens = new UserTokens(clock);
  let logins = 0;
  const login = async (): Promise<string> => `token-${(logins += 1)}`;
  await tokens.renew(root, undefined, login);
  const paused = tokens.renew(root, 'token-1', login);
  clock.advance(100);
  await paused;
  assert.deepEqual([logins, tokens.tokenOf(root)], [1, 'token-1']);
});

test('a refused password is not tried again at once, another one is', async () => {
  const tokens = new UserTokens();
  let tries = 0;
  const refuse = async (): Promise<string> => {
    tries += 1;
    throw new Error('etcdserver: authentication failed, invalid user ID or password');
  };
  for (let i = 0; i < 3; i += 1) await assert.rejects(tokens.renew(root, undefined, refuse));
  assert.equal(tries, 1);
  assert.ok(tokens.isRefused(root));
  const other = { ...root, password: 'new' };
  assert.ok(!tokens.isRefused(other));
  await tokens.renew(other, undefined, async () => 'token');
  assert.equal(tokens.tokenOf(other), 'token');
  assert.equal(tokens.tokenOf(root), undefined, 'only the newest password counts');
});

test('a member that does not answer is asked again', async () => {
  const tokens = new UserTokens();
  const fail = async (): Promise<string> => {
    throw new Error('14 UNAVAILABLE');
  };
  await assert.rejects(tokens.renew(root, undefined, fail));
  await tokens.renew(root, undefined, async () => 'token');
  assert.equal(tokens.tokenOf(root), 'token');
});

test('a login refused by a learner falls back to another registered member', async () => {
  const clock = new ManualClock();
  const tokens = new UserTokens(clock);
  const learner = async (): Promise<string> => {
    throw new Error('14 UNAVAILABLE: etcdserver: rpc not supported for learner');
  };
  const leave = tokens.join(async () => 'token');
  tokens.join(learner);
  await tokens.renew(root, undefined, learner);
  assert.equal(tokens.tokenOf(root), 'token');
  leave();
  clock.advance(500);
  await assert.rejects(tokens.renew(root, 'token', learner), /not supported for learner/);
});
