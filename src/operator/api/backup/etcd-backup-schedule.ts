import * as z from 'zod';
import {
  ageColumn,
  clusterColumn,
  clusterRef,
  commonStatus,
  conditionColumn,
  jobNameRule,
  kstatusTypes,
  metadataOf,
  type Resource,
  type StoredResource,
} from '../resource.ts';
import { checked, flag, integer, object, type Parsed, reported, text, time } from '../schema.ts';
import { readSpec } from '../validate.ts';
import { backupRunFields, backupRunOf, placeholderRun } from './backup-run.ts';
import { storedHistories } from './stored-history.ts';

export const scheduleKind = 'EtcdBackupSchedule';
export const schedulePlural = 'etcdbackupschedules';

/** Scheduled backups. A CronJob starts them, even while no operator runs. */
export type EtcdBackupSchedule = ReturnType<typeof readEtcdBackupSchedule>;
export type EtcdBackupScheduleStatus = Parsed<typeof scheduleStatus>;
export type ScheduleCondition = EtcdBackupScheduleStatus['conditions'][number];

const historyLimit = (description: string) =>
  integer(description, { minimum: 1, maximum: 100 }, 32);

const scheduleSpec = checked(
  object('When to back up, and how.', {
    clusterRef,
    schedule: text('A cron expression: `0 3 * * *` is each night at three.', {
      minLength: 1,
      maxLength: 256,
    }),
    timeZone: text('Such as Europe/Berlin. Default: that of the control plane, mostly UTC.', {
      minLength: 1,
      maxLength: 64,
    }).optional(),
    suspend: flag('Start no new backups, and stop the continuous one.').default(false),
    immediate: flag('Start the first backup immediately.').default(false),
    startingDeadlineSeconds: integer(
      'How late a missed backup may still start. Default: no limit.',
      { minimum: 10 },
    ).optional(),
    successfulJobsHistoryLimit: historyLimit(
      'Successful EtcdBackup objects to keep. Stored data follows retention instead.',
    ).default(7),
    failedJobsHistoryLimit: historyLimit('Failed EtcdBackup objects to keep.').default(3),
    continuous: object(
      'Also stream every change to the destination, so that a restore can reach any revision or ' +
        'time since the oldest snapshot. `{}` turns it on.',
      {
        maxLagSeconds: integer(
          'How long a change may take to reach the destination.',
          { minimum: 1, maximum: 3_600 },
          32,
        ).default(10),
      },
    ).optional(),
    template: object('What each backup does, as in an EtcdBackup.', backupRunFields),
  }),
  {
    rules: [
      {
        rule: 'self.clusterRef == oldSelf.clusterRef',
        message: 'clusterRef cannot change: make another schedule',
      },
    ],
  },
);

const range = {
  clusterID: text('ID of the cluster, in hexadecimal.'),
  history: text('The history, as a restore names it.').exactOptional(),
  fromRevision: integer('The first revision.'),
  fromTime: text('The time of the first revision.'),
  toRevision: integer('The last revision.'),
  toTime: text('The time of the last revision.'),
};

const scheduleStatus = reported('The last backups, and what can be restored.', {
  isBegun: flag('Whether the immediate first backup was created. Never reset.').exactOptional(),
  lastScheduleTime: time('When a backup was last started.').exactOptional(),
  lastSuccessfulTime: time('When a backup last succeeded.').exactOptional(),
  lastSuccessful: text('Name of the last successful EtcdBackup.').exactOptional(),
  continuous: reported('The last report of the continuous backup; it stays when that stops.', {
    restorable: z
      .array(reported('', range))
      .describe('Ranges in which every revision and time can be restored.'),
    gaps: z
      .array(reported('', { ...range, reason: text('Why changes are missing.') }))
      .describe('Gaps between those ranges.'),
    histories: storedHistories.exactOptional(),
  }).exactOptional(),
  ...commonStatus([...kstatusTypes, 'Streaming']),
});

export function readEtcdBackupSchedule(stored: StoredResource) {
  const { spec, problems } = readSpec(scheduleSpec, stored, {
    schedule: '@yearly',
    template: placeholderRun,
  });
  const { spec: written, status } = stored as {
    readonly spec?: { readonly template?: object };
    readonly status?: EtcdBackupScheduleStatus;
  };
  const { suspend, immediate, successfulJobsHistoryLimit, failedJobsHistoryLimit, ...rest } = spec;
  return {
    ...rest,
    kind: scheduleKind,
    metadata: metadataOf(stored),
    isSuspended: suspend,
    isImmediate: immediate,
    historyLimits: { successful: successfulJobsHistoryLimit, failed: failedJobsHistoryLimit },
    run: backupRunOf(spec.template),
    /** The spec of the schedule's EtcdBackups, as written. */
    template: written?.template ?? {},
    status: status && { ...status, conditions: status.conditions ?? [] },
    problems,
  } as const;
}

export const scheduleResource: Resource = {
  kind: scheduleKind,
  plural: schedulePlural,
  description: 'Backups of an EtcdCluster at set times, each of them an EtcdBackup.',
  spec: scheduleSpec,
  status: scheduleStatus,
  // This is Kubernetes' limit for the name of a CronJob, because it appends eleven characters to
  // name each Job.
  nameRule: jobNameRule(52),
  columns: [
    clusterColumn,
    ['Schedule', 'string', '.spec.schedule'],
    ['Suspended', 'boolean', '.spec.suspend'],
    ['Last-Success', 'date', '.status.lastSuccessfulTime'],
    conditionColumn('Ready', 'Ready', 'status'),
    conditionColumn('Reason', 'Ready', 'reason'),
    conditionColumn('Stream', 'Streaming', 'reason'),
    ageColumn,
  ],
};
