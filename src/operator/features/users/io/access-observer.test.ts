import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../../../test/support/manual-clock.ts';
import { clusterOf } from '../../../../../test/support/operator/operator-fixtures.ts';
import { AccessObserver, type PasswordReader } from './access-observer.ts';

test('root is tried again after both logins were refused, since a restore may let it in', async () => {
  const clock = new ManualClock();
  const secret = { data: { password: Buffer.from('secret').toString('base64') } };
  const observer = new AccessObserver(
    { get: () => Promise.resolve(secret) } as PasswordReader,
    clock,
  );
  await observer.readSecrets(clusterOf({ auth: { enabled: true } }), { roles: [], users: [] });
  const refusal = new Error('etcdserver: authentication failed, invalid user ID or password');
  const refuse = async (): Promise<string> => {
    const user = observer.user() ?? assert.fail('it has no user');
    await assert.rejects(observer.tokens.renew(user, undefined, () => Promise.reject(refusal)));
    return user.name;
  };
  const first = [await refuse(), await refuse(), await refuse()];
  assert.deepEqual(first, ['etcd-ts-operator', 'root', 'etcd-ts-operator']);
  clock.advance(5_000);
  assert.equal(await refuse(), 'root');
});
