import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { turns } from '../../../../test/support/manual-clock.ts';
import {
  RpcMember,
  type RpcMemberOptions,
  type TestStream,
} from '../../../../test/support/member/rpc-member.ts';
import { utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import { EtcdError } from '../../../proto/errors.ts';
import { methods, services } from '../../../proto/generated/descriptors.ts';
import {
  decodeAuthenticateResponse,
  decodeRangeResponse,
  decodeWatchResponse,
  encodeAlarmRequest,
  encodeAuthenticateRequest,
  encodeLeaseTimeToLiveRequest,
  encodeMemberListRequest,
  encodePutRequest,
  encodeRangeRequest,
  encodeWatchRequest,
} from '../../../proto/generated/etcdserverpb.ts';
import {
  encodeForgetLeaderRequest,
  encodeObserveRequest,
} from '../../../proto/generated/etcdtspb.ts';
import { JwtTokens } from '../../state/auth/jwt-token.ts';
import type { RangeQuery } from '../../state/mvcc/store.ts';

const b = utf8Bytes;
const kv = '/etcdserverpb.KV';

/** A member with auth on: root, and ann who may read and write b to d. */
async function enabled(options: RpcMemberOptions = {}): Promise<RpcMember> {
  const member = new RpcMember(options);
  await member.enableUsers('p');
  return member;
}

async function tokenOf(member: RpcMember, name: string): Promise<string> {
  const request = encodeAuthenticateRequest({ name, password: 'p' });
  const path = '/etcdserverpb.Auth/Authenticate';
  const answer = await member.call(path, request, decodeAuthenticateResponse);
  assert.ok(typeof answer === 'object', String(answer));
  return answer.token;
}

function put(member: RpcMember, key: string, metadata: Readonly<Record<string, string>>) {
  const request = encodePutRequest({ key: b(key), value: b('v') });
  return member.call(`${kv}/Put`, request, () => 'put', metadata);
}

test('a token is accepted under either name, with or without Bearer', async () => {
  const member = await enabled();
  const token = await tokenOf(member, 'ann');
  for (const metadata of [
    { token },
    { authorization: token },
    { authorization: `Bearer ${token}` },
    { token, authorization: 'not looked at' },
  ]) {
    assert.equal(await put(member, 'b', metadata), 'put');
  }
  assert.equal(await put(member, 'b', {}), '3 etcdserver: user name is empty');
  assert.equal(await put(member, 'a', { token }), '7 etcdserver: permission denied');
  const unknown = { token: 'aaaaaaaaaaaaaaaa.2' };
  assert.equal(await put(member, 'b', unknown), '16 etcdserver: invalid auth token');
});

test('a certificate identifies its owner, but not the clients of a gateway', async () => {
  const member = await enabled();
  const certificate = { ':certificate': 'ann' };
  assert.equal(await put(member, 'b', certificate), 'put');
  // Our own gateway marks every call. etcd's once did so only for one with an Accept header.
  for (const mark of [':gateway', 'grpcgateway-accept', 'x-forwarded-host']) {
    const refused = await put(member, 'b', { ...certificate, [mark]: '' });
    assert.equal(refused, '3 etcdserver: user name is empty', mark);
  }
  const token = await tokenOf(member, 'root');
  assert.equal(
    await put(member, 'a', { ...certificate, 'grpcgateway-accept': '*/*', token }),
    'put',
  );
});

/** Holds read barriers, as a member does that is behind. Returns what lets them pass. */
function lag(t: TestContext, member: RpcMember): () => void {
  const applied = Promise.withResolvers<void>();
  t.mock.method(member.consensus, 'readBarrier', () => applied.promise);
  return applied.resolve;
}

test('a token whose entry is not applied yet waits for that entry', async (t) => {
  const member = await enabled();
  const catchUp = lag(t, member);
  const index = member.machine.applier.appliedIndex;
  const early = `abcdefghijklmnop.${index}`;
  const waiting = put(member, 'b', { token: early });
  await turns();
  const authenticate = { name: 'ann', simpleToken: 'abcdefghijklmnop' };
  await member.consensus.propose({ authenticate });
  catchUp();
  assert.equal(await waiting, 'put');
});

test('a token from before a restore is refused without a wait for its index', async () => {
  const member = await enabled();
  const waiting = put(member, 'b', { token: 'abcdefghijklmnop.99999' });
  // The member's clock stands still.
  assert.equal(await waiting, '16 etcdserver: invalid auth token');
});

test('a read needs permission for the whole range, even a serializable read', async () => {
  const member = await enabled();
  const token = await tokenOf(member, 'ann');
  await put(member, 'b', { token });
  const range = (rangeEnd: string, serializable: boolean) =>
    member.call(
      `${kv}/Range`,
      encodeRangeRequest({ key: b('b'), rangeEnd: b(rangeEnd), serializable }),
      (bytes) => decodeRangeResponse(bytes).kvs.map(({ key }) => utf8Text(key)),
      { token },
    );
  for (const serializable of [false, true]) {
    assert.deepEqual(await range('d', serializable), ['b']);
    assert.equal(await range('e', serializable), '7 etcdserver: permission denied');
    assert.equal(await range('\0', serializable), '7 etcdserver: permission denied');
  }
});

function refusals(stream: TestStream): readonly (readonly [bigint, string])[] {
  return stream.written
    .map((bytes) => decodeWatchResponse(bytes))
    .map(({ watchId, cancelReason }) => [watchId, cancelReason] as const);
}

test('requests of a watch stream are answered in their order while a token is looked up', async (t) => {
  const member = await enabled();
  const catchUp = lag(t, member);
  const index = member.machine.applier.appliedIndex;
  const stream = member.open('/etcdserverpb.Watch/Watch', { token: `ponmlkjihgfedcba.${index}` });
  const create = (key: string, rangeEnd: string): void => {
    const createRequest = { key: b(key), rangeEnd: b(rangeEnd) };
    stream.onMessage(encodeWatchRequest({ createRequest }));
  };
  create('b', 'd');
  create('b', '\0');
  stream.onMessage(encodeWatchRequest({ cancelRequest: { watchId: 0n } }));
  create('c', '');
  await turns();
  assert.deepEqual(refusals(stream), []);
  await member.consensus.propose({
    authenticate: { name: 'ann', simpleToken: 'ponmlkjihgfedcba' },
  });
  catchUp();
  await member.elapse(10);
  const denied = 'rpc error: code = PermissionDenied desc = etcdserver: permission denied';
  assert.deepEqual(refusals(stream), [
    [0n, ''],
    [-1n, denied],
    [0n, ''],
    [1n, ''],
  ]);
});

test('a token that cannot be checked for now ends the stream, and refuses no watch', async (t) => {
  const member = await enabled();
  t.mock.method(member.consensus, 'readBarrier', () =>
    Promise.reject(new EtcdError('LeaderChanged')),
  );
  const stream = member.open('/etcdserverpb.Watch/Watch', { token: 'abcdefghijklmnop.99999' });
  stream.onMessage(encodeWatchRequest({ createRequest: { key: b('b') } }));
  await turns();
  assert.deepEqual([refusals(stream), stream.ending], [[], '14 etcdserver: leader changed']);
});

test('a watch without a user or with an invalid token is refused with etcd’s message', async () => {
  const member = await enabled();
  const reasonFor = async (metadata: Readonly<Record<string, string>>): Promise<string> => {
    const stream = member.open('/etcdserverpb.Watch/Watch', metadata);
    stream.onMessage(encodeWatchRequest({ createRequest: { key: b('b') } }));
    await turns();
    return refusals(stream)[0]?.[1] ?? '';
  };
  const empty = 'rpc error: code = InvalidArgument desc = etcdserver: user name is empty';
  const invalid = 'rpc error: code = Unauthenticated desc = etcdserver: invalid auth token';
  assert.equal(await reasonFor({}), empty);
  assert.equal(await reasonFor({ token: 'x' }), invalid);
});

test('ForgetLeader, Observe and Drain require root', async () => {
  const member = await enabled();
  const forget = encodeForgetLeaderRequest({ leaderId: 1n, term: 1 });
  const path = '/etcdts.v1.Failover/ForgetLeader';
  const ask = async (name: string | undefined): Promise<string> => {
    const metadata = name === undefined ? {} : { token: await tokenOf(member, name) };
    const observed = member.open('/etcdts.v1.Failover/Observe', metadata);
    observed.onMessage(encodeObserveRequest({}));
    await turns();
    const seen = observed.ending ?? (observed.written.length > 0 ? 'reports' : 'nothing');
    observed.controller.abort(new Error('done'));
    return `${await member.call(path, forget, () => 'ok', metadata)}, ${seen}`;
  };
  const empty = '3 etcdserver: user name is empty';
  const denied = '7 etcdserver: permission denied';
  assert.equal(await ask(undefined), `${empty}, ${empty}`);
  assert.equal(await ask('ann'), `${denied}, ${denied}`);
  assert.equal(await ask('root'), 'ok, reports');
  const drain = (user: string) => outcomeOf(member, '/etcdts.v1.Failover/Drain', b(''), user);
  assert.deepEqual([await drain('ann'), await drain('root')], [denied, 'ok']);
});

/** The outcome of a call: `ok`, or the code and message of its error. */
async function outcomeOf(member: RpcMember, path: string, request: Uint8Array, user?: string) {
  const metadata = user === undefined ? {} : { ':certificate': user };
  if (member.rpcs.get(path)?.kind === 'unary') {
    return await member.call(path, request, () => 'ok', metadata);
  }
  const stream = member.open(path, metadata);
  stream.onMessage(request);
  await turns();
  stream.controller.abort();
  return stream.written.length > 0 ? 'ok' : String(stream.ending);
}

test('every method refuses anonymous clients and ordinary users, with the exceptions listed here', async () => {
  const member = await enabled();
  // One object serves as the request of every method: an encoder ignores the fields it lacks.
  const key = b('forbidden');
  const fields = {
    key,
    name: 'root',
    success: [{ requestPut: { key } }],
    peerURLs: ['http://127.0.0.1:1'],
  };
  const recipe = { key, name: key, leader: { key } };
  const lowestRights: Record<string, string[]> = { anyone: [], user: [] };
  for (const service of services) {
    for (const { path, encodeRequest } of service.methods) {
      const request = encodeRequest(service.name.startsWith('v3') ? recipe : fields);
      const refuses = async (user?: string): Promise<boolean> =>
        /user name is empty|permission denied/.test(await outcomeOf(member, path, request, user));
      const name = path.slice(path.lastIndexOf('.') + 1);
      if (!(await refuses())) lowestRights['anyone']?.push(name);
      else if (!(await refuses('ann'))) lowestRights['user']?.push(name);
    }
  }
  assert.deepEqual(lowestRights, {
    anyone: [
      'Auth/AuthStatus',
      'Auth/Authenticate',
      // The stream opens; each watch on it is checked.
      'Watch/Watch',
      'Health/Check',
      'Health/List',
      'Health/Watch',
      // A refused stream ends without an error, as in etcd.
      'Election/Observe',
    ],
    user: [
      'Cluster/MemberList',
      'Lease/LeaseGrant',
      'Lease/LeaseRevoke',
      'Lease/LeaseKeepAlive',
      'Lease/LeaseTimeToLive',
      'Lease/LeaseLeases',
      'Maintenance/Alarm',
      'Maintenance/Status',
      'Replica/ReplicaState',
      'Top/Quotas',
    ],
  });
  const disarm = encodeAlarmRequest({ action: 2 });
  const refusal = await outcomeOf(member, '/etcdserverpb.Maintenance/Alarm', disarm, 'ann');
  assert.equal(refusal, '7 etcdserver: permission denied');
});

test('root gets all users with their hashes and all roles, and the log gets no entry', async () => {
  const member = await enabled();
  const root = { token: await tokenOf(member, 'root') };
  const { appliedIndex } = member.machine.applier;
  const {
    enabled: isOn,
    authRevision,
    users,
    roles,
  } = await member.ask(methods.Data.Access, {}, root);
  assert.deepEqual([isOn, authRevision], [true, 7]);
  const { auth } = member.machine.state;
  assert.deepEqual(
    users.map((one) => [utf8Text(one.name), one.roles, utf8Text(one.password)]),
    [
      ['root', ['root'], utf8Text(auth.user('root')?.password ?? b('none'))],
      ['ann', ['r'], utf8Text(auth.user('ann')?.password ?? b('none'))],
    ],
  );
  assert.deepEqual(
    roles.map((one) => [utf8Text(one.name), one.keyPermission.length]),
    [['r', 1]],
  );
  const brief = await member.ask(methods.Data.Access, { statusOnly: true }, root);
  assert.deepEqual([brief.authRevision, brief.users, brief.roles], [7, [], []]);
  assert.equal(member.machine.applier.appliedIndex, appliedIndex);
});

test('a member that is loading a snapshot takes no lease for one without keys', async () => {
  const member = await enabled();
  const header = { username: 'root', authRevision: 99 };
  await member.consensus.propose({ header, leaseGrant: { ID: 5n, TTL: 60 } });
  const request = encodeLeaseTimeToLiveRequest({ ID: 5n, keys: true });
  const ask = (method: string) =>
    outcomeOf(member, `/etcdserverpb.Lease/${method}`, request, 'ann');
  const names = ['LeaseTimeToLive', 'LeaseLeases', 'LeaseKeepAlive'];
  assert.equal(await ask('LeaseTimeToLive'), 'ok');
  Object.assign(member.machine.state.store, { isLoading: true });
  for (const method of names) assert.match(await ask(method), /is loading/);
});

test('bad peer URLs, a full store and a failed barrier are reported before missing rights', async () => {
  const member = await enabled();
  const ask = (method: string, request: Uint8Array = new Uint8Array(0)) =>
    outcomeOf(member, `/etcdserverpb.${method}`, request);
  assert.equal(await ask('Cluster/MemberAdd'), '3 etcdserver: given member URLs are invalid');
  member.sizeBytes = 2_000_000;
  assert.equal(await ask('Lease/LeaseGrant'), '8 etcdserver: mvcc: database space exceeded');
  member.consensus.become({ leader: 0n });
  const linearizable = encodeMemberListRequest({ linearizable: true });
  assert.equal(await ask('Cluster/MemberList', linearizable), '14 etcdserver: request timed out');
});

const root = { ':certificate': 'root' };
const oldRevision = '3 etcdserver: revision of auth store is old';

function get(member: RpcMember, key: string, metadata: Readonly<Record<string, string>>) {
  const request = encodeRangeRequest({ key: b(key) });
  return member.call(`${kv}/Range`, request, () => 'read', metadata);
}

test('a long read gives no result if the rules change before it ends', async (t) => {
  const member = await enabled();
  const { store } = member.machine.state;
  const readWhile = (meanwhile: () => Promise<unknown>) => {
    t.mock.method(store, 'rangeInSlices', (query: RangeQuery) =>
      meanwhile().then(() => store.range(query)),
    );
    return get(member, 'b', { ':certificate': 'ann' });
  };
  assert.equal(await readWhile(() => put(member, 'b', root)), 'read');
  assert.match(await readWhile(() => Promise.reject(new EtcdError('Compacted'))), /compacted/);
  const revoke = () => member.ask(methods.Auth.UserRevokeRole, { name: 'ann', role: 'r' }, root);
  assert.equal(await readWhile(revoke), oldRevision);
});

function jwtTokens(secret: string): JwtTokens {
  const bounds = { ttlMs: 60_000, verifiedMax: 2, verifiedBytesMax: 4_096 };
  const keys = { publicKey: undefined, privateKey: b(secret.repeat(32)) };
  return new JwtTokens({ signMethod: 'HS256', ...keys, ...bounds });
}

test('a read with a JWT is checked alike at the first use of the token and later', async () => {
  const member = await enabled({ authTokens: { kind: 'jwt', tokens: jwtTokens('a') } });
  const current = member.machine.state.auth.revision;
  for (const [secret, revision, key, outcome] of [
    ['a', current, 'b', 'read'],
    ['a', current, 'a', '7 etcdserver: permission denied'],
    ['a', current - 1, 'b', oldRevision],
    ['x', current, 'b', '16 etcdserver: invalid auth token'],
  ] as const) {
    // Tokens of the same second are equal.
    await member.elapse(1_000);
    const token = await jwtTokens(secret).sign(
      { username: 'ann', revision },
      member.clock.wallMs(),
    );
    for (const use of ['first', 'later'])
      assert.equal(await get(member, key, { token }), outcome, use);
  }
});

test('with tokens disabled, a token is refused even beside a good certificate', async () => {
  const member = await enabled({ authTokens: { kind: 'none' } });
  const refusal = await put(member, 'b', { ...root, token: 'abcdefghijklmnop.1' });
  assert.deepEqual([refusal, member.revision], ['16 etcdserver: invalid auth token', 1]);
  assert.equal(await put(member, 'b', root), 'put');
});
