import { reasonText } from '../resource.ts';
import {
  duration,
  flag,
  integer,
  list,
  localOnly,
  name,
  object,
  openEnum,
  operatorDefault,
  type Parsed,
  reported,
  text,
  time,
  toMs,
  withRules,
} from '../schema.ts';

/** Setting this annotation to a new value makes the operator try a failed update again. */
export const retryAnnotation = 'etcd-ts.dev/retry-update';

const backup = withRules(
  object('Save and verify a backup before the first member changes. Default: none.', {
    scheduleRef: name(
      'An EtcdBackupSchedule of this cluster, whose template is used. It may be suspended.',
    ).optional(),
    path: localOnly(text('A folder.', { minLength: 1 })).optional(),
  }),
  {
    rule: 'has(self.scheduleRef)',
    message: 'give scheduleRef, or path for etcd-ts up',
    holds: ({ scheduleRef, path }) => (scheduleRef ?? path) !== undefined,
  },
);

const updateStrategy = object('How a change of the image, etcdOptions or podTemplate rolls out.', {
  canaryDuration: operatorDefault(
    duration('How long the first member must stay ready and caught up before the others follow.'),
    '10s',
  ),
  progressDeadline: operatorDefault(
    duration('How long a changed member may be unhealthy before the update fails; at least 30s.'),
    '10m',
  ),
  autoRollback: operatorDefault(
    flag('Whether a failed update goes back to the last good template.'),
    true,
  ),
  backup: backup.optional(),
}).transform(({ canaryDuration, progressDeadline, ...rest }) => ({
  canaryMs: toMs(canaryDuration),
  deadlineMs: toMs(progressDeadline),
  ...rest,
}));

export const defaultUpdateStrategy = updateStrategy.parse({});

export type UpdateStatus = Parsed<typeof updateStatus>;
export type ChangedMember = UpdateStatus['members'][number];

const changedMember = reported('', {
  name: text('Name of the member.'),
  isHealthy: flag('Whether it is healthy.'),
  since: time('Since when that has been so, without a restart if it is healthy.'),
  restartCount: integer('The restart count of its process.'),
  crashes: integer('How many of those restarts were seen during this update.'),
});

const updateStatus = reported('A change of the template that waits, is under way or has failed.', {
  specHash: text('Identifies the fields that ask for it.'),
  phase: openEnum('Its phase.', ['Pending', 'BackingUp', 'Canary', 'Rolling', 'RolledBack']),
  backup: text('Name of the backup that precedes it.').optional(),
  members: list('The members that run the new template.', changedMember),
  failure: text('What has failed.').optional(),
  failedMember: text('The member that has failed.').optional(),
  reason: reasonText('After a failure, the reason of the Stalled condition.').optional(),
  message: text('What it waits for, or what to do.').optional(),
});

const dataImage = reported('', {
  volume: text('UID of the volume.'),
  image: text('The image that last ran on it, or may have.').optional(),
  givenImage: text('A later image of its member, which has not been seen to run yet.').optional(),
  firstPod: text('UID of the first pod that was seen on a node with that image.').optional(),
  isUnstarted: flag('True if that pod could not pull the image, or was refused.').optional(),
});

export const upgradesFields = {
  spec: { updateStrategy: updateStrategy.exactOptional() },
  status: {
    update: updateStatus.optional(),
    dataImages: list('What decides the data format of each volume.', dataImage).optional(),
  },
};
