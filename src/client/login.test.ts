import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { Metadata, ServerDuplexStream, sendUnaryData } from '@grpc/grpc-js';
import { ManualClock } from '../../test/support/manual-clock.ts';
import { serveGrpc } from '../../test/support/network/fake-grpc.ts';
import { until } from '../../test/support/until.ts';
import { EtcdError, type EtcdErrorName, statusText } from '../proto/errors.ts';
import { methods } from '../proto/generated/descriptors.ts';
import {
  encodeAuthenticateResponse,
  encodeLeaseKeepAliveResponse,
  encodeWatchResponse,
} from '../proto/generated/etcdserverpb.ts';
import { received } from './call-error.ts';
import { Connection, type ConnectionSettings } from './connection.ts';
import { renewOnce } from './keep-alive.ts';
import { Watcher, type WatchUpdate } from './watcher.ts';

type Stream = ServerDuplexStream<Uint8Array, Uint8Array>;
type Done = sendUnaryData<Uint8Array>;

const nothing = new Uint8Array();
const soon = (): number => Date.now() + 60_000;

function statusOf(name: EtcdErrorName) {
  const { code, message } = new EtcdError(name);
  return { code, details: message };
}

/** A member that accepts only the token of the last login. */
class Member {
  valid: string | undefined;
  logins = 0;
  watches = 0;
  /** The refusals of the next logins. */
  refusals: EtcdErrorName[] = [];
  held = Promise.resolve();
  /** The token of each Put. */
  readonly tokens: unknown[] = [];

  readonly handlers = {
    [methods.Auth.Authenticate.path]: async (_: unknown, done: Done) => {
      this.logins += 1;
      await this.held;
      const refusal = this.refusals.shift();
      if (refusal !== undefined) return done(statusOf(refusal));
      this.valid = `token-${this.logins}`;
      done(null, encodeAuthenticateResponse({ token: this.valid }));
    },
    [methods.KV.Put.path]: ({ metadata }: Stream, done: Done) => {
      this.tokens.push(metadata.get('token')[0]);
      done(this.#refusalOf(metadata), nothing);
    },
    [methods.Maintenance.Snapshot.path]: (stream: Stream) => {
      const refusal = this.#refusalOf(stream.metadata);
      if (refusal === null) stream.end();
      else stream.emit('error', refusal);
    },
    [methods.Lease.LeaseKeepAlive.path]: (stream: Stream) => {
      const refusal = this.#refusalOf(stream.metadata);
      if (refusal === null) stream.write(encodeLeaseKeepAliveResponse({ TTL: 5 }));
      else stream.emit('error', refusal);
    },
    [methods.Watch.Watch.path]: (stream: Stream) => {
      stream.on('data', () => {
        const refusal = this.#refusalOf(stream.metadata);
        if (refusal === null) this.watches += 1;
        const cancelReason = refusal === null ? '' : statusText(refusal.code, refusal.details);
        stream.write(encodeWatchResponse({ created: true, canceled: !!refusal, cancelReason }));
      });
    },
  };

  #refusalOf(metadata: Metadata) {
    const [token] = metadata.get('token');
    if (token === undefined) return statusOf('UserEmpty');
    return token === this.valid ? null : statusOf('InvalidAuthToken');
  }
}

async function start(t: TestContext, settings: Partial<ConnectionSettings> = {}) {
  const [member, clock] = [new Member(), new ManualClock()];
  const port = await serveGrpc(t, member.handlers);
  const connection = new Connection(
    {
      endpoints: [`127.0.0.1:${port}`],
      tls: undefined,
      token: undefined,
      login: { user: 'root', password: 'secret' },
      dialTimeoutMs: 60_000,
      keepAliveMs: 60_000,
      keepAliveTimeoutMs: 600_000,
      sendBytesMax: 100,
      receiveBytesMax: -1,
      ...settings,
    },
    clock,
  );
  t.after(() => connection.close());
  const put = () => connection.call(methods.KV.Put, {}, soon());
  return { member, clock, connection, put };
}

test('calls share one login, and carry the old token until there is a new one', async (t) => {
  const { member, connection, put } = await start(t);
  await connection.login();
  const release = Promise.withResolvers<void>();
  Object.assign(member, { valid: undefined, held: release.promise });
  const early = [put(), put(), put()];
  await until('the login has begun', () => member.logins === 2);
  const late = put();
  await until('all calls have arrived', () => member.tokens.length === 4);
  release.resolve();
  await Promise.all([...early, late]);
  assert.equal(member.logins, 2);
  assert.deepEqual(member.tokens, [...Array(4).fill('token-1'), ...Array(4).fill('token-2')]);
});

test('a refused login fails its call, and the next call logs in', async (t) => {
  const { member, connection, put } = await start(t);
  await connection.login();
  Object.assign(member, { valid: undefined, refusals: ['AuthFailed'] });
  await assert.rejects(put(), /authentication failed/);
  await put();
  assert.equal(member.logins, 3);
});

test('a login without a verdict is repeated within its call', async (t) => {
  const { member, put } = await start(t);
  member.refusals = ['NoLeader', 'Timeout', 'DeadlineExceeded'];
  await put();
  assert.equal(member.logins, 4);
});

test('a call does not wait for a login beyond its deadline, and the next one gets the token', async (t) => {
  const { member, clock, put } = await start(t);
  const release = Promise.withResolvers<void>();
  member.held = release.promise;
  const failed = assert.rejects(put(), /context deadline exceeded/);
  await until('the login has begun', () => member.logins === 1);
  clock.advance(60_000);
  await failed;
  release.resolve();
  await put();
  assert.equal(member.logins, 1);
});

test('a connection logs in once authentication has been enabled', async (t) => {
  const { member, connection, put } = await start(t);
  member.refusals = ['AuthNotEnabled'];
  await connection.login();
  await put();
  assert.deepEqual(member.tokens, [undefined, 'token-2']);
});

for (const [what, settings, refusal] of [
  ['without a user', { login: undefined }, /user name is empty/],
  ['without a password', { login: { user: 'root', password: '' } }, /user name is empty/],
  ['with a given token', { token: 'given' }, /invalid auth token/],
] as const) {
  test(`a call ${what} is refused once, and nothing logs in`, async (t) => {
    const { member, put } = await start(t, settings);
    await assert.rejects(put(), refusal);
    assert.deepEqual([member.logins, member.tokens.length], [0, 1]);
  });
}

test('a snapshot gets a new token, unless there has just been a login', async (t) => {
  const { member, clock, connection } = await start(t);
  const save = async () =>
    await received(await connection.serverStream(methods.Maintenance.Snapshot, {}, soon())).next();
  await connection.login();
  await save();
  assert.equal(member.logins, 1);
  member.valid = undefined;
  clock.advance(1_000);
  await save();
  assert.equal(member.logins, 2);
});

test('the renewal of a lease logs in only when its token is refused', async (t) => {
  const { member, clock, connection } = await start(t);
  await connection.login();
  clock.advance(5_000);
  await renewOnce(connection, 1n, soon());
  assert.equal(member.logins, 1);
  member.valid = undefined;
  assert.equal((await renewOnce(connection, 1n, soon())).TTL, 5);
  assert.equal(member.logins, 2);
});

test('a watch that is added to a stream with an expired token moves to a new stream', async (t) => {
  const { member, clock, connection } = await start(t);
  const watcher = new Watcher(connection);
  t.after(() => watcher.close());
  const told: WatchUpdate[] = [];
  await watcher.watch({}, (news) => told.push(news));
  await until('the first watch runs', () => member.watches === 1);
  member.valid = undefined;
  clock.advance(1_000);
  await watcher.watch({}, (news) => told.push(news));
  await until('both watches run', () => member.watches === 3 || told.length > 0);
  assert.deepEqual([told, member.logins], [[], 2]);
});
