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
import {
  flag,
  integer,
  object,
  openEnum,
  type Parsed,
  reported,
  text,
  time,
  withRules,
} from '../schema.ts';
import { readSpec } from '../validate.ts';
import { backupRunFields, backupRunOf, placeholderRun } from './backup-run.ts';
import { storedHistories } from './stored-history.ts';

export const backupKind = 'EtcdBackup';
export const backupPlural = 'etcdbackups';

/** Labels an EtcdBackup with the name of the schedule that created it. */
export const scheduleLabel = 'etcd-ts.dev/backup-schedule';

/**
 * The value `true` confirms that an EtcdBackup is deliberately without `encryption`, although its
 * destination holds encrypted backups.
 */
export const unencryptedAnnotation = 'etcd-ts.dev/unencrypted';

/** One backup of a cluster. The stored data outlives this object. */
export type EtcdBackup = ReturnType<typeof readEtcdBackup>;
export type EtcdBackupStatus = Parsed<typeof backupStatus>;
export type BackupPhase = EtcdBackupStatus['phase'];
export type BackupCondition = EtcdBackupStatus['conditions'][number];
/**
 * The status fields that describe a stored backup. They are set even if its verification fails
 * later.
 */
export type BackupDetails = Pick<EtcdBackupStatus, keyof typeof figures>;

const backupSpec = withRules(
  object('What to back up, and where to.', { clusterRef, ...backupRunFields }),
  { rule: 'self == oldSelf', message: 'a backup cannot change: make another one' },
);

const figures = {
  name: text('The name by which a restore selects the backup.').exactOptional(),
  location: text('Where it is: a URL with s3://, azblob://, gs:// or pvc://.').exactOptional(),
  clusterID: text('ID of the cluster, in hexadecimal.').exactOptional(),
  history: text('The history that it belongs to.').exactOptional(),
  revision: integer('The revision that it holds.').exactOptional(),
  keys: integer('How many keys it holds.').exactOptional(),
  sizeBytes: integer('Its size in bytes.').exactOptional(),
  size: text('Its human-readable size, such as 2.3 MiB.').exactOptional(),
  sha256: text('Its SHA-256 checksum.').exactOptional(),
  etcdVersion: text('The etcd version of the member that it was taken from.').exactOptional(),
  savedTime: time('When it was saved.').exactOptional(),
  verified: flag('Whether it passed a trial restore.').exactOptional(),
  verifiedTime: time('When it passed.').exactOptional(),
  comparison: openEnum(
    "How its hash compared with another member's. After Different, it may be damaged.",
    ['Equal', 'Different', 'NotCompared'],
  ).exactOptional(),
  comparedWith: text('The members that it was compared with.').exactOptional(),
  encrypted: flag('Whether it is encrypted.').exactOptional(),
  histories: storedHistories.exactOptional(),
};

const backupStatus = reported('The progress and the result. Fields are absent while unknown.', {
  phase: openEnum('Completed means restorable, and verified if that was requested.', [
    'Pending',
    'Running',
    'Completed',
    'Failed',
  ]),
  startTime: time('When the Job was created.').exactOptional(),
  completionTime: time('When the Job ended.').exactOptional(),
  ...figures,
  ...commonStatus(['Complete', 'Pruned', ...kstatusTypes]),
});

export function readEtcdBackup(stored: StoredResource) {
  const { spec, problems } = readSpec(backupSpec, stored, placeholderRun);
  const { status } = stored as { readonly status?: EtcdBackupStatus };
  return {
    kind: backupKind,
    metadata: metadataOf(stored),
    clusterRef: spec.clusterRef,
    run: backupRunOf(spec),
    /** The schedule that created it; undefined for a manual backup. */
    schedule: stored.metadata?.labels?.[scheduleLabel],
    status: status?.phase && { ...status, conditions: status.conditions ?? [] },
    problems,
  } as const;
}

export const backupResource: Resource = {
  kind: backupKind,
  plural: backupPlural,
  description: 'One backup of an EtcdCluster. Deleting it leaves what was saved where it is.',
  spec: backupSpec,
  status: backupStatus,
  // This is Kubernetes' limit for the name of a Job, because the name becomes a pod label.
  nameRule: jobNameRule(63),
  columns: [
    clusterColumn,
    ['Phase', 'string', '.status.phase'],
    ['Revision', 'integer', '.status.revision'],
    ['Size', 'string', '.status.size'],
    ['Verified', 'boolean', '.status.verified'],
    conditionColumn('Reason', 'Complete', 'reason'),
    ['Location', 'string', '.status.location', 1],
    ageColumn,
  ],
};
