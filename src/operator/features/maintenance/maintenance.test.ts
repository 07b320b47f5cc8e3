import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  hashOf,
  inputOf,
  type MemberOptions,
  observedOf,
  startMs,
} from '../../../../test/support/operator/operator-fixtures.ts';
import {
  doing,
  formed,
  type Row,
  settled,
  testRows,
} from '../../../../test/support/operator/reconcile-rows.ts';
import type { MaintenanceStatus } from '../../api/cluster/maintenance.ts';
import { isoSeconds } from '../../api/conditions.ts';
import type { EtcdCluster, MemberStatus } from '../../api/etcd-cluster.ts';
import { reconcile } from '../../reconcile.ts';

/** Tests for full stores and fragmented files. */

const mib = 1_024 ** 2;
const ago = (seconds: number): string => isoSeconds(startMs - seconds * 1_000);
const full: MemberOptions = { report: { dbSize: 100, dbSizeInUse: 95, dbSizeQuota: 100 } };
const spacious: MemberOptions = { report: { dbSize: 100, dbSizeInUse: 50, dbSizeQuota: 100 } };
const alarm = { alarms: ['NOSPACE'], errors: ['memberID:1 alarm:NOSPACE'] };

function withAlarm(member: MemberOptions): MemberOptions {
  return { ...member, report: { ...(member.report as object), ...alarm } };
}

function remedied(maintenance: MaintenanceStatus = {}, seconds = 9, nospace = 'Remediate') {
  const available = {
    type: 'Available',
    status: 'False',
    reason: 'AlarmNoSpace',
    message: '',
    observedGeneration: 1,
    lastTransitionTime: ago(seconds),
  } as const;
  const status = { ...formed.status, conditions: [available], maintenance };
  return clusterOf({ size: 2, maintenance: { nospace } }, { status });
}

function defragmented(defrag: object, last: number | undefined, more: MaintenanceStatus = {}) {
  const time = last === undefined ? {} : { defragmentedTime: ago(last) };
  const members = ['main-0', 'main-1'].map((name) => ({ name, ...time }) as MemberStatus);
  const status = { ...formed.status, members, maintenance: more };
  return clusterOf({ size: 2, maintenance: { defrag } }, { status });
}

const loose: MemberOptions = { report: { dbSize: 300 * mib, dbSizeInUse: 50 * mib } };
const tight: MemberOptions = { report: { dbSize: 60 * mib, dbSizeInUse: 50 * mib } };
const nightly = { schedule: '0 3 * * *' };
const due = { defragSchedule: nightly.schedule, nextDefragTime: ago(60) };
const down: MemberOptions = { pod: { isReady: false }, report: false };

const rows: readonly Row[] = [
  [
    'a full store is only reported unless more is asked for',
    remedied({}, 9, 'ReportOnly'),
    { 'main-0': withAlarm(full), 'main-1': full },
    'nothing',
  ],
  [
    'watchers first read what was written last',
    remedied({}, 3),
    { 'main-0': withAlarm(full), 'main-1': full },
    'wait: waiting for watchers to catch up before compacting',
  ],
  [
    'the store is compacted to the revision that every member has applied',
    remedied(),
    {
      'main-0': withAlarm(full),
      'main-1': { report: { ...(full.report as object), revision: 44 } },
    },
    'compact 44',
  ],
  [
    'members get time to finish a compaction',
    remedied({ compactedRevision: 50, compactedTime: ago(4) }),
    { 'main-0': withAlarm(full), 'main-1': full },
    'wait: compacting to revision 50',
  ],
  [
    'the alarm is disarmed when there is room, even with a member down',
    remedied({ compactedRevision: 50, compactedTime: ago(4) }),
    { 'main-0': withAlarm(spacious), 'main-1': down },
    'disarm-alarm main-0',
  ],
  [
    'an alarm whose cause is gone is disarmed without being asked for',
    remedied({}, 9, 'ReportOnly'),
    { 'main-0': withAlarm(spacious), 'main-1': spacious },
    'disarm-alarm main-0',
  ],
  [
    'the alarm is not disarmed repeatedly',
    remedied({ disarmedTime: ago(30) }),
    { 'main-0': withAlarm(tight), 'main-1': tight },
    'nothing',
  ],
  [
    'data that is simply that large is not compacted twice',
    remedied({ compactedRevision: 50, compactedTime: ago(4_000) }),
    { 'main-0': withAlarm(full), 'main-1': full },
    'nothing',
  ],
  [
    'a cluster that has gone back to a backup counts its revisions anew',
    remedied({ compactedRevision: 900, compactedTime: ago(4_000) }),
    { 'main-0': withAlarm(full), 'main-1': full },
    'compact 50',
  ],
  [
    'a store that fills again is left full for a while',
    remedied({ compactedRevision: 40, compactedTime: ago(30) }),
    { 'main-0': withAlarm(full), 'main-1': full },
    'nothing',
  ],
  [
    'members are defragmented after the remedy, the leader last',
    remedied({ compactedRevision: 50, compactedTime: ago(40), disarmedTime: ago(39) }),
    { 'main-0': spacious, 'main-1': spacious },
    'defragment main-1',
  ],
  [
    'a file with much free space is made smaller',
    defragmented({ freeSpaceAbove: '200Mi' }, undefined),
    { 'main-0': loose, 'main-1': tight },
    'defragment main-0',
  ],
  [
    'once in an hour',
    defragmented({ freeSpaceAbove: '200Mi' }, 3_000),
    { 'main-0': loose, 'main-1': loose },
    'nothing',
  ],
  [
    'each member is defragmented at the scheduled time',
    defragmented(nightly, 90_000, due),
    { 'main-0': tight, 'main-1': tight },
    'defragment main-1',
  ],
  [
    'no member is defragmented twice, even after an operator restart',
    defragmented(nightly, 30, due),
    { 'main-0': tight, 'main-1': tight },
    'nothing',
  ],
  [
    'a schedule with a threshold defragments only members above it',
    defragmented({ ...nightly, freeSpaceAbove: '200Mi' }, 90_000, due),
    { 'main-0': loose, 'main-1': tight },
    'defragment main-0',
  ],
  [
    'defragmentation waits for a missing member',
    defragmented(nightly, 90_000, due),
    { 'main-0': tight, 'main-1': down },
    'wait: main-1: does not answer: connection refused',
  ],
  [
    'defragmentation waits for a rolling change',
    defragmented(nightly, 90_000, due),
    { 'main-0': tight, 'main-1': { ...tight, workload: { templateHash: 'old' } } },
    'ensure-member main-1',
  ],
];

testRows(rows);

function statusAfter(cluster: EtcdCluster, members: Readonly<Record<string, MemberOptions>>) {
  const hash = hashOf(cluster);
  const current = Object.entries(members).map(([name, options]) => {
    const templateHash = { templateHash: hash };
    return [name, { ...options, workload: templateHash, pod: templateHash }];
  });
  const objects = settled(cluster, 2);
  const observed = observedOf(cluster, Object.fromEntries(current), { objects });
  const result = reconcile(inputOf(cluster, observed));
  return { status: result.status, doing: doing(result) };
}

test('maintenance is recorded in the status before it is done', () => {
  const calm = { 'main-0': tight, 'main-1': tight };
  const first = statusAfter(defragmented(nightly, 90_000, due), calm);
  assert.equal(first.status.members[1]?.defragmentedTime, isoSeconds(startMs));
  assert.equal(first.status.maintenance?.nextDefragTime, due.nextDefragTime);
  const last = statusAfter(defragmented(nightly, 30, due), calm);
  assert.equal(last.status.maintenance?.nextDefragTime, '2026-11-01T03:00:00Z');
  const compacted = statusAfter(remedied(), { 'main-0': withAlarm(full), 'main-1': full });
  assert.equal(compacted.status.maintenance?.compactedRevision, 50);
});

test('a new schedule begins with its next time', () => {
  const changed = { ...due, defragSchedule: '0 4 * * *' };
  const { status, doing: did } = statusAfter(defragmented(nightly, 90_000, changed), {
    'main-0': tight,
    'main-1': tight,
  });
  assert.equal(did, 'nothing');
  assert.equal(status.maintenance?.nextDefragTime, '2026-11-01T03:00:00Z');
});

test('the condition says what is done about a full store, and when nothing more can be', () => {
  const members = { 'main-0': withAlarm(full), 'main-1': full };
  const said = (cluster: EtcdCluster): string =>
    statusAfter(cluster, members).status.conditions.find(({ type }) => type === 'Available')
      ?.message ?? '';
  assert.match(
    said(remedied({}, 9, 'ReportOnly')),
    /uses 95% of its quota.* -- compact 50\. For a larger/,
  );
  assert.match(said(remedied()), /is compacting the store$/);
  const tried = remedied({ compactedRevision: 50, compactedTime: ago(4_000) });
  assert.match(said(tried), /compacted and still full.* raise spec.storageSpec/);
  members['main-0'] = withAlarm(spacious);
  members['main-1'] = spacious;
  assert.match(said(tried), /NOSPACE, although the stores have room again.*volume is nearly full/);
});
