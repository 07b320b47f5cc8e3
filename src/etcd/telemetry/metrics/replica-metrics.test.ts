import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  decodeReplicaRecord,
  encodeReplicaRecord,
  type ReplicaRecordInit,
} from '../../../proto/generated/replicapb.ts';
import { Instruments } from './instruments.ts';
import { replicaMetrics, sampleReplica } from './replica-metrics.ts';

/** The series after a scrape of each record in turn, at revision 50 and second 100. */
function seriesAfter(...records: readonly (ReplicaRecordInit | undefined)[]) {
  const make = new Instruments();
  const metrics = replicaMetrics(make);
  for (const record of records)
    sampleReplica(metrics, record && decodeReplicaRecord(encodeReplicaRecord(record)), 50, 100_000);
  return make.families
    .flatMap((family) => family.samples())
    .map(({ metricName, labels, value }) =>
      [metricName.replace('etcd_ts_replica_', ''), ...Object.values(labels), value].join(' '),
    );
}

const seeded = { seededMs: 10_000 };
const following = {
  ...seeded,
  report: { atMs: 99_000, completeMs: 98_500, sourceRevision: 57 },
  verified: { revision: 40, atMs: 60_000 },
};
const stopped = { ...following, stop: { reason: 'Gap' } };
const lag = ['active 1', 'lag_seconds 1.5', 'lag_revisions 7'];
const verified = ['verified_revision 40', 'verified_timestamp_seconds 60'];

test('a cluster that never was a replica has no series', () => {
  assert.deepEqual(seriesAfter(undefined), []);
});

test('the lag counts from the seed until a follower has caught up', () => {
  for (const record of [seeded, { ...seeded, report: { atMs: 99_000 } }])
    assert.deepEqual(seriesAfter(record), ['active 1', 'lag_seconds 90', 'lag_revisions 0']);
});

test('a replica has its lag, its last verification and the reason of a stop', () => {
  assert.deepEqual(seriesAfter(following), [...lag, ...verified]);
  assert.deepEqual(seriesAfter(stopped), [...lag, ...verified, 'stopped Gap 1']);
});

test('a clock that is ahead and an old report give no negative lag', () => {
  const report = { completeMs: 103_000, sourceRevision: 48 };
  assert.deepEqual(seriesAfter({ report }), ['active 1', 'lag_seconds 0', 'lag_revisions 0']);
});

test('a promotion ends the lag and the stop', () => {
  const promoted = { ...stopped, promotion: { isForced: true } };
  assert.deepEqual(seriesAfter(stopped, promoted), ['active 0', ...verified]);
});
