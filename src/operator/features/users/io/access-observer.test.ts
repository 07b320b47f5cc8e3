import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../../../test/support/manual-clock.ts';
import { clusterOf } from '../../../../../test/support/operator/operator-fixtures.ts';
import type { MemberCalls } from '../../../member-client/member-client.ts';
import { AccessObserver, type PasswordReader } from './access-observer.ts';

const cluster = clusterOf({ auth: { enabled: true } });
const declared = { roles: [], users: [] };

async function setUp() {
  const clock = new ManualClock();
  const secret = { data: { password: Buffer.from('secret').toString('base64') } };
  const observer = new AccessObserver(
    { get: () => Promise.resolve(secret) } as PasswordReader,
    clock,
  );
  await observer.readSecrets(cluster, declared);
  return { clock, observer };
}

test('root is tried again after both logins were refused, since a restore may let it in', async () => {
  const { clock, observer } = await setUp();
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

test("the operator holds a token for a failover as soon as it gives up root's", async () => {
  const { clock, observer } = await setUp();
  const logins: string[] = [];
  const logIn = ({ name }: { name: string }) => Promise.resolve(`token ${logins.push(name)}`);
  let calls = 0;
  const member = {
    read: async () => {
      calls += 1;
      await observer.tokens.renew(observer.user() ?? assert.fail('no user'), undefined, logIn);
      return { enabled: true, authRevision: 5, roles: ['root'], perm: [] };
    },
    tryLogin: () => Promise.resolve('let in'),
  } as unknown as MemberCalls;
  await observer.tokens.renew({ name: 'root', password: 'secret' }, undefined, logIn);

  await observer.ask(cluster, declared, member);
  assert.equal(observer.user()?.name, 'etcd-ts-operator');
  assert.equal(observer.tokens.tokenOf(observer.user()), 'token 2');

  clock.advance(60_000);
  calls = 0;
  await observer.ask(cluster, declared, member);
  assert.deepEqual([calls, logins], [1, ['root', 'etcd-ts-operator']], 'later passes add nothing');
});
