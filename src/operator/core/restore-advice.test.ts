import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { KubernetesObject } from '@kubernetes/client-node';
import {
  clusterOf,
  inputOf,
  observedOf,
} from '../../../test/support/operator/operator-fixtures.ts';
import { run } from '../../../test/support/operator/reconcile-rows.ts';
import {
  atHour,
  backupOf,
  historyOf,
  scheduleWith,
} from '../../../test/support/operator/stored-backups.ts';
import { readEtcdBackup } from '../api/backup/etcd-backup.ts';
import { readEtcdBackupSchedule } from '../api/backup/etcd-backup-schedule.ts';
import { restoreSuggestions } from './restore-advice.ts';

type Found = {
  readonly schedules?: readonly KubernetesObject[];
  readonly backups?: readonly KubernetesObject[];
};

const observe = ({ schedules = [], backups = [] }: Found) => ({
  backups: {
    schedules: schedules.map(readEtcdBackupSchedule),
    backups: backups.map(readEtcdBackup),
  },
});

function advice(found: Found, status: object = {}): readonly string[] {
  const cluster = clusterOf({}, { status: { clusterID: 'c1', ...status } });
  return restoreSuggestions(inputOf(cluster, observedOf(cluster, {}, observe(found)))).map(
    ({ command }) => command.replace('kubectl etcd restore -n db main ', ''),
  );
}

const own = historyOf(2, 'c1', 90);
const snapshot = { ...own, revision: 40, time: atHour(1) };
const stream = scheduleWith([own]);
const encryption = { recipientsSecretRef: { name: 'keys' } };
const drill = historyOf(3, 'd1', 1_000_000_090, { began: 'restored' });

const rows: readonly (readonly [string, Found, readonly string[]])[] = [
  ['without a backup, no restore is advised', {}, []],
  [
    'the continuous backup is advised, and not the last snapshot',
    { schedules: [stream], backups: [backupOf('first', snapshot)] },
    ['--latest'],
  ],
  [
    'a snapshot elsewhere wins if it is newer than the stream',
    { schedules: [stream], backups: [backupOf('late', historyOf(5, 'c1', 95), 'other')] },
    ['--backup late'],
  ],
  [
    'of two schedules, the one that goes further is named, with its key',
    {
      schedules: [
        scheduleWith([snapshot], { name: 'weekly', claim: 'other' }),
        scheduleWith([own], { template: { encryption } }),
      ],
    },
    ['--latest --schedule nightly --identity-secret SECRET'],
  ],
  [
    'a drill at the same destination is not advised, although it seems to replace the cluster',
    { schedules: [scheduleWith([{ ...own, isGivenUp: true }, drill])] },
    ['--latest'],
  ],
  [
    'two histories of one cluster ID are both listed, the newest first',
    { schedules: [scheduleWith([own, historyOf(3, 'c1', 50)])] },
    ['--latest --history 0003abcd', '--latest --history 0002abcd'],
  ],
  [
    'the earlier cluster comes before a successor that was never written to',
    { schedules: [scheduleWith([historyOf(1, 'c0', 90), historyOf(2, 'c1', 1)])] },
    ['--latest --history 0001abcd', '--latest'],
  ],
  [
    "without a backup of its own, a cluster is offered the earlier ones' by name",
    { backups: [backupOf('old', historyOf(1, 'c0', 90))] },
    ['--backup old'],
  ],
];

for (const [claim, found, wanted] of rows)
  test(claim, () => assert.deepEqual(advice(found), wanted));

test('a cluster that was restored and not backed up since is restored to the same point', () => {
  const restored = { clusterID: 'c1', history: '0001abcd', revision: 70 };
  const [first] = advice({ schedules: [scheduleWith([historyOf(1, 'c0', 90)])] }, { restored });
  assert.equal(first, '--to-revision 70 --history 0001abcd');
});

test("only a cluster that began empty warns of an earlier cluster's backups", () => {
  const earlier = historyOf(1, 'c0', 90);
  const warnings = (...histories: Parameters<typeof scheduleWith>[0]) => {
    const cluster = clusterOf({ size: 1 }, { status: { clusterID: 'c1' } });
    const found = observe({ schedules: [scheduleWith(histories)] });
    return run(cluster, { 'main-0': {} }, found).status.warnings.join();
  };
  assert.match(warnings(earlier, own), /began empty.* cluster c0.* --latest --history 0001abcd$/);
  assert.equal(warnings(earlier, { ...own, began: 'restored' }), '');
  assert.equal(warnings(own, drill), '');
  const empty = historyOf(5, 'c1', 5);
  const [original, restored] = ['c0: .*0001abcd', 'd1, which was itself restored: .*0003abcd'];
  // The history that went on longest comes first: production after a drill, else its successor.
  const continued = { ...earlier, time: atHour(4) };
  assert.match(warnings(continued, drill, empty), new RegExp(`${original}.*${restored}`));
  assert.match(warnings(earlier, drill, empty), new RegExp(`${restored}.*${original}`));
  assert.equal(warnings({ ...earlier, revision: 1 }, own), '');
});

test("a drill that outlives production is offered after production's own history", () => {
  const cluster = clusterOf({ size: 1 }, { status: { clusterID: 'c1' } });
  const [production, empty] = [historyOf(1, 'c0', 90), historyOf(5, 'c1', 5)];
  const histories = [
    { ...production, site: 'db/main' },
    { ...drill, site: 'drill/main' },
    { ...empty, site: 'db/main' },
  ];
  const { status } = run(
    cluster,
    { 'main-0': {} },
    observe({ schedules: [scheduleWith(histories)] }),
  );
  assert.match(status.warnings.join(), /--history 0001abcd.*--history 0003abcd/);
});
