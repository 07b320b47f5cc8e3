import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../test/support/manual-clock.ts';
import { until } from '../../../test/support/until.ts';
import { type Log, silentLog } from '../../base/log.ts';
import { KubernetesError } from '../kubernetes-client/kubernetes-client.ts';
import { LeaderElection, type Lease, type LeaseClient } from './leader-election.ts';

/** One Lease with compare-and-swap, as the API server does it. */
class LeaseServer implements LeaseClient {
  lease: Lease | undefined;
  isDown = false;
  /** The number of calls that are accepted and never answered. */
  silentCalls = 0;
  #version = 0;

  async get(_resource: unknown, _name: unknown, signal?: AbortSignal): Promise<Lease | undefined> {
    this.#check();
    if (this.silentCalls > 0) {
      this.silentCalls -= 1;
      await new Promise((_resolve, reject) => {
        signal?.addEventListener('abort', () => reject(signal.reason as Error));
      });
    }
    return this.lease && structuredClone(this.lease);
  }

  async create(_resource: unknown, lease: Lease): Promise<Lease> {
    this.#check();
    if (this.lease !== undefined) throw new KubernetesError(409, 'AlreadyExists', 'exists');
    return this.#store(lease);
  }

  async replace(_resource: unknown, lease: Lease): Promise<Lease> {
    this.#check();
    if (lease.metadata?.resourceVersion !== this.lease?.metadata?.resourceVersion) {
      throw new KubernetesError(409, 'Conflict', 'changed');
    }
    return this.#store(lease);
  }

  #check(): void {
    if (this.isDown) throw new Error('connection refused');
  }

  #store(lease: Lease): Lease {
    this.#version += 1;
    const metadata = { ...lease.metadata, resourceVersion: String(this.#version) };
    this.lease = { ...structuredClone(lease), metadata };
    return this.lease;
  }
}

const times = { leaseMs: 15_000, renewDeadlineMs: 10_000, retryMs: 2_000 };

function operatorPod(
  identity: string,
  server: LeaseServer,
  clock: ManualClock,
  log = silentLog,
  asksForLease = () => false,
) {
  const lease = { namespace: 'n', name: 'operator' };
  const election = new LeaderElection(
    { lease, identity, asksForLease, ...times },
    server,
    clock,
    log,
  );
  const abort = new AbortController();
  let end: string | undefined;
  void election
    .acquire(abort.signal)
    .then(() => election.hold(abort.signal))
    .then(
      (how) => {
        end = how;
      },
      () => undefined,
    );
  return { election, abort, end: () => end };
}

async function pass(clock: ManualClock, ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += 500) {
    clock.advance(500);
    await turns(4);
  }
}

test('the first takes the lease and keeps it, the second is passive', async () => {
  const server = new LeaseServer();
  const clock = new ManualClock();
  const a = operatorPod('a', server, clock);
  await turns();
  const b = operatorPod('b', server, clock);
  await pass(clock, 60_000);
  assert.deepEqual([a.election.isLeading, b.election.isLeading], [true, false]);
  assert.equal(server.lease?.spec?.holderIdentity, 'a');
  assert.equal(server.lease?.spec?.leaseTransitions, 0);
});

test('a passive pod logs the holder once, however often the lease is renewed', async () => {
  const [server, clock] = [new LeaseServer(), new ManualClock()];
  const lines: unknown[] = [];
  const log: Log = { ...silentLog, info: (message, fields) => lines.push([message, fields]) };
  operatorPod('a', server, clock);
  await pass(clock, 500);
  operatorPod('b', server, clock, log);
  await pass(clock, 20_000);
  assert.deepEqual(lines, [
    ['another operator has the lease', { holder: 'a', lease: 'n/operator' }],
  ]);
});

test('a holder that cannot renew stops acting before another may begin', async () => {
  const server = new LeaseServer();
  const clock = new ManualClock();
  const a = operatorPod('a', server, clock);
  await turns();
  const b = operatorPod('b', server, clock);
  await pass(clock, 5_000);
  server.isDown = true;
  await pass(clock, 9_000);
  await pass(clock, 2_500);
  assert.equal(a.election.isLeading, false);
  assert.equal(a.end(), 'lost');
  server.isDown = false;
  assert.equal(b.election.isLeading, false);
  await pass(clock, 18_000);
  assert.equal(b.election.isLeading, true);
  assert.equal(server.lease?.spec?.leaseTransitions, 1);
});

test('a late timer does not keep a holder acting', async () => {
  const server = new LeaseServer();
  const clock = new ManualClock();
  const a = operatorPod('a', server, clock);
  await turns();
  assert.equal(a.election.isLeading, true);
  server.isDown = true;
  clock.advance(10_000);
  assert.equal(a.election.isLeading, false, 'before any timer has had its turn');
});

test('a holder whose lease was taken is out at its next renewal', async () => {
  const server = new LeaseServer();
  const clock = new ManualClock();
  const a = operatorPod('a', server, clock);
  await turns();
  assert.ok(server.lease?.spec !== undefined);
  server.lease = {
    ...server.lease,
    metadata: { ...server.lease.metadata, resourceVersion: '99' },
    spec: { ...server.lease.spec, holderIdentity: 'thief' },
  };
  await pass(clock, 2_500);
  assert.equal(a.election.isLeading, false);
  assert.equal(a.end(), 'lost');
  assert.equal(server.lease.spec?.holderIdentity, 'thief');
});

test('a released lease is taken at once', async () => {
  const server = new LeaseServer();
  const clock = new ManualClock();
  const a = operatorPod('a', server, clock);
  await turns();
  const b = operatorPod('b', server, clock);
  await pass(clock, 4_000);
  a.abort.abort();
  await turns();
  assert.equal(a.end(), 'aborted');
  await a.election.release();
  await pass(clock, 2_500);
  assert.equal(b.election.isLeading, true);
});

test('only an unchanged lease counts as abandoned, whatever its timestamps say', async () => {
  const server = new LeaseServer();
  const clock = new ManualClock();
  server.lease = {
    metadata: { namespace: 'n', name: 'operator', resourceVersion: '1' },
    spec: {
      holderIdentity: 'old',
      leaseDurationSeconds: 15,
      renewTime: '1970-01-01T00:00:00.000000Z',
    },
  };
  const b = operatorPod('b', server, clock);
  await pass(clock, 14_000);
  assert.equal(b.election.isLeading, false, 'its renewal is ages ago by our clock');
  await pass(clock, 4_000);
  assert.equal(b.election.isLeading, true);
});

test('an unanswered call neither blocks acquiring the lease nor loses it', async () => {
  const server = new LeaseServer();
  server.silentCalls = 1;
  const lease = { namespace: 'n', name: 'operator' };
  const quick = { leaseMs: 60_000, renewDeadlineMs: 40, retryMs: 1 };
  const options = { lease, identity: 'a', ...quick };
  // The clock stands still, so only the call's timeout can end it.
  const clock = new ManualClock();
  const election = new LeaderElection(options, server, clock, silentLog);
  const abort = new AbortController();
  const ticking = setInterval(() => clock.advance(1), 1);
  const acquired = election.acquire(abort.signal);
  await acquired;
  clearInterval(ticking);
  assert.equal(server.silentCalls, 0);
  assert.equal(server.lease?.spec?.holderIdentity, 'a');
  server.silentCalls = 1;
  const held = election.hold(abort.signal);
  clock.advance(1);
  await until(
    'the silent call is given up',
    () => clock.timerCount > 0 && server.silentCalls === 0,
  );
  const renewed = server.lease.metadata?.resourceVersion;
  clock.advance(1);
  await until('the next call renews', () => server.lease?.metadata?.resourceVersion !== renewed);
  assert.equal(election.isLeading, true);
  abort.abort();
  assert.equal(await held, 'aborted');
});

test('the holder yields to the passive pod that asks, which then keeps the lease for ten minutes', async () => {
  const [server, clock] = [new LeaseServer(), new ManualClock()];
  const a = operatorPod('a', server, clock);
  await pass(clock, 500);
  const bystander = operatorPod('bystander', server, clock);
  const b = operatorPod('b', server, clock, silentLog, () => true);
  await pass(clock, 4_000);
  assert.deepEqual([a.end(), b.election.isLeading], ['yielded', false]);
  await a.election.release();
  await pass(clock, 2_500);
  assert.deepEqual(
    [a, bystander, b].map(({ election }) => election.isLeading),
    [false, false, true],
  );
  operatorPod('a again', server, clock, silentLog, () => true);
  await pass(clock, 590_000);
  assert.deepEqual([b.end(), b.election.isLeading], [undefined, true]);
  await pass(clock, 15_000);
  assert.equal(b.end(), 'yielded');
});
