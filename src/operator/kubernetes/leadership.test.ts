import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { KubernetesObject } from '@kubernetes/client-node';
import { ManualClock, turns } from '../../../test/support/manual-clock.ts';
import { silentLog } from '../../base/log.ts';
import { type ObjectName, objectPath, type Resource } from '../kubernetes-client/resources.ts';
import { LeaderElection, leaderElectionTimes } from './leader-election.ts';
import { Leadership } from './leadership.ts';

class Leases {
  readonly #stored = new Map<string, KubernetesObject>();

  async get(resource: Resource, name: ObjectName): Promise<KubernetesObject | undefined> {
    return this.#stored.get(objectPath(resource, name));
  }

  async create(resource: Resource, lease: KubernetesObject): Promise<KubernetesObject> {
    const { namespace = '', name = '' } = lease.metadata ?? {};
    this.#stored.set(objectPath(resource, { namespace, name }), lease);
    return lease;
  }

  replace(resource: Resource, lease: KubernetesObject): Promise<KubernetesObject> {
    return this.create(resource, lease);
  }
}

test('only one of two installations acts, and the other takes over when it stops', async () => {
  const clock = new ManualClock();
  const leases = new Leases();
  const start = (namespace: string) => {
    const names = [
      { namespace, name: 'operator' },
      { namespace: 'default', name: 'all' },
    ];
    const leadership = new Leadership(
      names.map((lease) => {
        const options = { lease, identity: namespace, ...leaderElectionTimes };
        return new LeaderElection(options, leases, clock, silentLog);
      }),
    );
    const stop = new AbortController();
    let hasAcquired = false;
    void leadership.acquire(stop.signal).then(() => {
      hasAcquired = true;
    });
    return { leadership, stop, hasAcquired: () => hasAcquired };
  };
  const pass = async (ms: number): Promise<void> => {
    for (let passed = 0; passed < ms; passed += 500) {
      clock.advance(500);
      await turns(10);
    }
  };
  const first = start('one');
  await pass(1_000);
  const second = start('two');
  await pass(120_000);
  assert.deepEqual([first.leadership.isLeading, second.leadership.isLeading], [true, false]);
  first.stop.abort();
  await first.leadership.release();
  await pass(5_000);
  assert.deepEqual([first.leadership.isLeading, second.leadership.isLeading], [false, true]);
  assert.ok(second.hasAcquired());
  second.stop.abort();
  assert.equal(await second.leadership.hold(), 'aborted');
});

test('leases that an uninstalled operator left behind expire together', async () => {
  const clock = new ManualClock();
  const leases = new Leases();
  const electionsOf = (identity: string) =>
    ['own', 'shared'].map((name) => {
      const options = { lease: { namespace: 'default', name }, identity, ...leaderElectionTimes };
      return new LeaderElection(options, leases, clock, silentLog);
    });
  const stop = new AbortController();
  for (const election of electionsOf('old')) await election.acquire(stop.signal);
  const next = new Leadership(electionsOf('new'));
  const acquired = next.acquire(stop.signal);
  await turns(10);
  let seconds = 0;
  for (; !next.isLeading && seconds < 60; seconds += 1) {
    clock.advance(1_000);
    await turns(10);
  }
  assert.equal(seconds, 16);
  await acquired;
  stop.abort();
});
