/** What a switch keeps, and how little it asks in the pause. test/bench/replica has its seconds. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8Text } from '../../../src/base/bytes.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { until } from '../../support/until.ts';
import { switchWhileBusy } from './busy-switch.ts';
import { renewed } from './sites.ts';

const skip = missingPeers('etcd', 'etcdctl');
/** The command and the follower may each ask for the TTL of a lease that the check has not seen. */
const callsPerNewLease = 2;
const otherCallsMax = 200;

for (const leaseCount of [5_000, 50_000]) {
  test(`a switch keeps ${leaseCount} leases and a lock, with few calls in its pause`, {
    skip,
  }, async (t) => {
    const switched = await switchWhileBusy(t, leaseCount);
    const { source, replica, application, held, holder, locks, calls, newLeases } = switched;

    const made = [...calls].filter(([, count]) => count > 0);
    t.diagnostic(`${Math.round(switched.pauseMs)} ms: ${made.join(' ')}`);
    assert.equal(calls.get('HashKV'), 0);
    const callsMax = otherCallsMax + callsPerNewLease * newLeases;
    assert.ok(made.reduce((sum, [, count]) => sum + count, 0) <= callsMax, made.join(' '));

    const { renewals } = application;
    const wanted = renewals.kept + 1_000;
    await until('renewals on the replica', () => renewals.kept >= wanted);
    assert.equal(renewals.lost, 0);
    const ids = new Set(held.map((id) => id.toString(16)));
    const isHeld = (lease: string): boolean => ids.has(lease.split(' ')[0] ?? '');
    const [theirs, ours] = await Promise.all([source.leases(), replica.leases()]);
    assert.equal(ours.filter(isHeld).length, leaseCount);
    assert.deepEqual(ours.filter(isHeld), theirs.filter(isHeld));
    assert.deepEqual(await replica.keysUnder('app/held'), await source.keysUnder('app/held'));
    const written = [...application.written];
    const stored = new Set(
      (await replica.keysUnder('app/written')).map(({ key }) => utf8Text(key)),
    );
    assert.deepEqual(
      written.filter((key) => !stored.has(key)),
      [],
    );

    await renewed(replica, locks[0]?.lease ?? assert.fail());
    assert.deepEqual(await replica.keysUnder('app/lock'), locks);
    assert.equal(await holder.stop(), 0, holder.output);
  });
}
