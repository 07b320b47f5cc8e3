import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Program, UserSites } from '../../../test/support/member/user-sites.ts';
import { sourceRecordRole } from '../../base/reports/reserved-users.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import type { ChangeUsersRequestInit } from '../../proto/generated/etcdtspb.ts';
import { requireSameUsers } from '../users.ts';

const seeded = ['user root r0', 'user ann a0', 'role r', 'permit r k', 'grant ann r'];
const goEtcd: Program = { lacks: ['source Access'] };
const etcd34: Program = { lacks: ['source Access', 'source AuthStatus'] };

async function following(program: Program = {}): Promise<UserSites> {
  const sites = new UserSites(...seeded);
  assert.equal(await sites.follow(program), '');
  return sites;
}

const everyChange = [
  ['user bob b0', 'role s', 'permit s k 2', 'grant bob s', 'grant bob root', 'user cert'],
  ['passwd ann a1', 'permit r k 1', 'permit r l', '-grant bob root'],
  ['-user cert', 'user cert c0', 'grant cert r', '-permit r l'],
  ['-user ann', '-role s'],
];

test('every kind of change is copied, and then nothing is written', async () => {
  const sites = await following();
  const { source, replica } = sites;
  for (const changes of everyChange) {
    source.change(...changes);
    assert.equal(await sites.follow(), '');
    assert.equal(replica.users, source.users);
  }
  const { revision } = replica.auth;
  assert.equal(await sites.follow(), '');
  assert.equal(replica.auth.revision, revision);
});

test('a source without users leaves the replica without a record, until it gets some', async () => {
  const sites = new UserSites();
  assert.equal(await sites.follow(), '');
  assert.equal(sites.replica.auth.revision, 1);
  sites.source.change('user ann a0');
  assert.equal(await sites.follow(), '');
  assert.equal(sites.replica.users, 'ann:a0[]');
});

test("changes by hand stay through the source's other changes, and are no difference", async () => {
  const sites = await following();
  const { source, replica } = sites;
  replica.change('user local l0', 'passwd ann mine', '-grant ann r', 'permit r k 2');
  source.change('role s', 'grant ann s', 'permit r l');
  assert.equal(await sites.follow(), '');
  assert.equal(replica.users, 'ann:mine[s] local:l0[] root:r0[] r{k=2,l=0} s{}');
  source.change('-permit r k', 'passwd ann a1');
  await sites.follow();
  replica.change('passwd ann again');
  await sites.follow();
  assert.equal(replica.users, 'ann:again[s] local:l0[] root:r0[] r{l=0} s{}');
});

test('a grant to a user that was deleted by hand is reported, and does not bring it back', async () => {
  const sites = await following();
  sites.replica.change('-user ann');
  sites.source.change('grant ann root');
  assert.match(await sites.follow(), /gives "ann" the role "root" \(the replica lacks the user/);
  assert.equal(sites.replica.auth.user('ann'), undefined);
});

test("root is reported until both sides have changed, and the operator's names are ignored", async () => {
  const sites = await following();
  const { source, replica } = sites;
  source.change('user etcd-ts-operator o', 'grant etcd-ts-operator root');
  source.declare('/ann');
  assert.equal(await sites.follow(), '');
  assert.deepEqual(replica.auth.roleNames(), [sourceRecordRole, 'r']);
  for (const round of [1, 2]) {
    source.change(`passwd root r${round}`);
    for (const _ of [1, 2]) assert.match(await sites.follow(), /new password for "root" \(root is/);
    replica.change(`passwd root own${round}`);
    assert.equal(await sites.follow(), '');
  }
  assert.equal(replica.users, 'ann:a0[r] root:own2[] r{k=0}');
});

test('declared names are left alone, and are quiet once both sides agree, in either order', async () => {
  for (const order of [1, -1]) {
    const sites = await following();
    const { source, replica } = sites;
    replica.declare('/ann', ':retained/bob', ':role/r');
    const [first, second] = order === 1 ? [source, replica] : [replica, source];
    for (const [change, named] of [
      ['passwd ann SALT1', /new password for "ann"/],
      ['passwd ann SALT2', /new password for "ann"/],
      ['user bob SALT', /has user "bob"/],
      ['passwd bob SALT1', /new password for "bob"/],
      ['permit r l', /the role "r" other permissions/],
      ['-grant ann r', /does not give "ann" the role "r"/],
      ['-user bob', /has no user "bob"/],
    ] as const) {
      first.change(change.replace('SALT', 'x'));
      const before = replica.users;
      const left = await sites.follow();
      assert.equal(replica.users, before);
      if (first === source) assert.match(left, named);
      if (first === source) assert.match(left, /EtcdUser or EtcdRole/);
      second.change(change.replace('SALT', 'y'));
      assert.equal(await sites.follow(), '', change);
    }
  }
});

test('a deletion that a declaration has held up is made once the declaration ends', async () => {
  const sites = await following();
  sites.replica.declare(':retained/ann');
  sites.source.change('-user ann');
  assert.match(await sites.follow(), /^the source has no user "ann" \([^;]*$/);
  sites.replica.change('-role etcd-ts-managed-users');
  assert.equal(await sites.follow(), '');
  assert.equal(sites.replica.users, sites.source.users);
});

test('the follower keeps its own user and role, and a password that is its own', async () => {
  const sites = new UserSites('user admin p0', 'grant admin root');
  const { source, replica } = sites;
  const own = { caller: 'admin', hasOwnLogin: true };
  await sites.follow(own);
  source.change('passwd admin p1');
  assert.match(await sites.follow(own), /new password for "admin" \(the follower logs in/);
  assert.equal(replica.users, 'admin:p0[root]');
  assert.equal(await sites.follow({ caller: 'admin' }), '');
  for (const change of ['-grant admin root', '-user admin']) {
    source.change(change);
    assert.match(await sites.follow(own), /the follower logs in/);
    assert.equal(replica.users, 'admin:p1[root]');
  }
});

test('a follower may be killed after any entry, and the source may change again then', async () => {
  const all = everyChange.flat();
  const undoing = ['-user bob', '-user cert', '-permit r k', 'user ann a2'];
  for (const later of [[], undoing]) {
    for (let survived = 0, isKilled = true; isKilled; survived += 1) {
      const sites = await following();
      const { source, replica } = sites;
      source.change(...all);
      let left = survived;
      const before = (_: string, { changes = [] }: ChangeUsersRequestInit): void => {
        left -= changes.length;
        if (left >= 0) return;
        for (const change of changes.slice(0, left)) replica.machine.apply(change);
        throw new Error('killed');
      };
      isKilled = (await sites.follow({ before }).catch(({ message }) => message)) === 'killed';
      source.change(...later);
      assert.equal(await sites.follow(), '');
      assert.equal(replica.users, source.users, `after ${survived} entries`);
    }
  }
});

test('a follower that is paused before any call never brings a deleted user back', async () => {
  for (const program of [{}, goEtcd]) {
    for (let pausedAt = 2, calls = Infinity; pausedAt <= calls; pausedAt += 1) {
      const sites = await following(program);
      const { source, replica } = sites;
      source.change('user bob b0', 'grant bob root');
      calls = 0;
      const before = async (): Promise<void> => {
        if (calls >= pausedAt) assert.equal(replica.auth.user('bob'), undefined, `${pausedAt}`);
        if (++calls !== pausedAt) return;
        source.change('-user bob');
        await sites.follow(program);
      };
      // A listing skips a deleted user only by the error of a real connection.
      await sites.follow({ ...program, before }).catch((error: Error) => {
        assert.match(error.message, /user name not found/);
      });
      if (calls >= pausedAt) assert.equal(replica.users, source.users);
    }
  }
});

test('entries that reach the log after a later deletion are taken back', async () => {
  const sites = await following();
  const { source, replica } = sites;
  source.change('user bob b0', 'grant bob root');
  const late: ChangeUsersRequestInit[] = [];
  await sites.follow({ before: (_, request) => late.push(request) });
  source.change('-user bob');
  await sites.follow();
  for (const { changes = [] } of late) {
    for (const change of changes) replica.machine.apply(change);
    assert.equal(await sites.follow(), '');
    assert.equal(replica.users, source.users);
  }
});

test('a right that one follower adds just before another drops its mark does not stay', async () => {
  /** Makes `count` rounds, and returns the next one's changes without making them. */
  const heldRound = async (sites: UserSites, count: number) => {
    let held: ChangeUsersRequestInit['changes'];
    const before = (_step: string, { changes = [] }: ChangeUsersRequestInit) => {
      if (changes.length === 0 || count-- > 0) return;
      held = changes;
      throw new Error('held');
    };
    await sites.follow({ before }).catch(() => {});
    assert.ok(held !== undefined);
    return held;
  };
  for (const [added, removed] of [
    [['user bob b0', 'grant bob root'], '-grant bob root'],
    [['role s', 'permit s k'], '-permit s k'],
  ] as const) {
    const sites = await following();
    const { source, replica } = sites;
    source.change(...added);
    const addition = await heldRound(sites, 1);
    source.change(removed);
    const removal = await heldRound(sites, 0);
    for (const change of [...addition, ...removal]) replica.machine.apply(change);
    assert.equal(await sites.follow(), '');
    assert.equal(replica.users, source.users);
  }
});

test("Go etcd's rights are copied at once, and only a hidden change puts passwords in doubt", async () => {
  const sites = await following(goEtcd);
  const { source, replica } = sites;
  source.change('role s', 'permit s k', 'grant ann s', '-role r');
  assert.equal(await sites.follow(goEtcd), '');
  assert.equal(replica.users, source.users);
  source.change('user bob b0');
  assert.match(await sites.follow(goEtcd), /^the source has a new password for "bob" \(only[^;]*$/);
  assert.equal(replica.auth.user('bob')?.password.length, 0);
  replica.change('passwd bob mine');
  assert.equal(await sites.follow(goEtcd), '');
  for (const changes of [['passwd ann a1', '-user bob'], ['role t']]) {
    source.change(...changes);
    assert.match(await sites.follow(goEtcd), /^the source may have changed a password/);
  }
  assert.equal(replica.auth.user('bob'), undefined);
});

test('a quiet source gets no entry and no listing, and a promotion asks it one question', async () => {
  for (const program of [{}, goEtcd, etcd34]) {
    const sites = await following();
    const { consensus } = sites.source;
    const status = consensus.status.bind(consensus);
    const indexes = () => ({ lastIndex: 0, commitIndex: consensus.proposed.length });
    consensus.status = () => ({ ...status(), ...indexes() });
    const { copy, source } = await sites.start(program);
    const turn = () => sites.replica.elapse(2_000).then(() => copy.turn(source));
    for (const _ of [1, 2]) await turn();
    const entries = () => [consensus, sites.replica.consensus].map((one) => one.proposed.length);
    const before = entries();
    for (const _ of [1, 2, 3]) await turn();
    assert.deepEqual(entries(), before);
    await sites.source.ask(methods.Auth.UserRevokeRole, { name: 'ann', role: 'r' });
    await turn();
    assert.equal(sites.replica.users, sites.source.users);
    if (program === etcd34) continue;
    const steps: string[] = [];
    const command = await sites.start({ ...program, before: (step) => steps.push(step) });
    await requireSameUsers(command.sides, command.source, '');
    const asked = steps.filter((step) => step.startsWith('source'));
    assert.deepEqual(asked, ['source AuthStatus']);
  }
});

test('a promotion copies what is left, and accepts exactly the acknowledged differences', async () => {
  const sites = await following();
  const refusal = async (acknowledged = ''): Promise<string | undefined> => {
    const { sides, source } = await sites.start();
    return await requireSameUsers(sides, source, acknowledged).then(
      () => undefined,
      ({ message }: Error) => /--acknowledge-users=(\w{8})$/.exec(message)?.[1] ?? message,
    );
  };
  sites.source.change('-user ann');
  assert.equal(await refusal(), undefined);
  assert.equal(sites.replica.users, sites.source.users);
  sites.source.change('passwd root r1');
  const first = await refusal();
  sites.source.change('role copied');
  assert.equal(await refusal(first ?? assert.fail()), undefined);
  sites.source.change('passwd root r2');
  assert.match((await refusal(first)) ?? '', /^\w{8}$/);
});

test('after a seed by 0.8, earlier changes are copied unless either side may have made them', async () => {
  const untouched = new UserSites(...seeded);
  untouched.source.change('-user ann', 'user bob b0');
  assert.equal(await untouched.follow(), '');
  assert.equal(untouched.replica.users, untouched.source.users);

  const sites = new UserSites(...seeded);
  const { source, replica } = sites;
  source.change('-user ann', 'role s');
  replica.change('user local l0');
  const named = /has no user "ann", has no user "local", has role "s" \(either side/;
  for (const _ of [1, 2]) assert.match(await sites.follow(), named);
  source.change('-role r');
  await sites.follow();
  assert.equal(replica.users, 'ann:a0[] local:l0[] root:r0[]');
  replica.change('-user ann', '-user local', 'role s');
  assert.equal(await sites.follow(), '');
});

test('a source with older users, or with an older revision, deletes nothing', async () => {
  const sites = await following();
  sites.source.change('user bob b0');
  await sites.follow();
  const before = sites.replica.users;
  const restored = await new UserSites(...seeded).start();
  const { copy, sides } = await sites.start();
  assert.match((await copy.look(restored.source, 'follow')).usersLeft, /it was restored/);
  sides.replica.revision = 9;
  const emptied = await new UserSites().start();
  await assert.rejects(copy.look(emptied.source, 'follow'), /behind the replica/);
  assert.equal(sites.replica.users, before);
});

test('many changes take several calls, and many differences a short text', async () => {
  const sites = await following();
  const names = Array.from({ length: 400 }, (_, at) => `${'u'.repeat(60)}${at}`);
  sites.replica.declare(...names.slice(0, 20).map((_, at) => `/${at}`));
  sites.source.change(...names.flatMap((name, at) => [`user ${at < 20 ? at : name} p`]));
  assert.match(await sites.follow(), /^the source (has user "\d+",? ){5}and 15 more \([^;]*$/);
  assert.equal(sites.replica.auth.userNames().length, 382);
});
