import {
  type BackupDestination,
  backupDestinationSchema,
  parseBackupDestination,
} from './backup-destination.ts';
import { durationMs, durationPattern } from './duration.ts';
import type { Schema } from './status-schema.ts';

/** The settings of one backup, from an EtcdBackup or a schedule's template. */
export type BackupRun = {
  readonly destination: BackupDestination;
  /** Whether the backup counts only after a trial restore. */
  readonly verify: boolean;
  /** The overall timeout, including scheduling and retries. */
  readonly timeoutSeconds: number;
  /** undefined: nothing is removed. */
  readonly retention: BackupRetention | undefined;
  /** The container's resources, passed on unchanged. */
  readonly resources: object | undefined;
  /** The account for workload identity. The pod gets no API server token. */
  readonly serviceAccountName: string | undefined;
};

export type BackupRetention = {
  readonly keep: number | undefined;
  /** An age, such as 30d. */
  readonly keepWithin: string | undefined;
};

type Fields = {
  readonly destination?: unknown;
  readonly verify?: boolean;
  readonly snapshotTimeout?: string;
  readonly retention?: Partial<BackupRetention>;
  readonly resources?: object;
  readonly serviceAccountName?: string;
};

const timeoutDefault = '1h';

/** Reads a value that passed the schema below; `problems` gets what a schema cannot check. */
export function readBackupRun(value: unknown, at: string, problems: string[]): BackupRun {
  const fields = (value ?? {}) as Fields;
  const { verify = true, snapshotTimeout = timeoutDefault, retention } = fields;
  const timeoutMs = durationMs(snapshotTimeout) ?? 0;
  if (timeoutMs < 1_000) problems.push(`${at}.snapshotTimeout must be a second at least`);
  const { keep, keepWithin } = retention ?? {};
  const isKept = keep !== undefined || keepWithin !== undefined;
  return {
    destination: parseBackupDestination(fields.destination, `${at}.destination`, problems),
    verify,
    timeoutSeconds: Math.max(1, Math.floor(timeoutMs / 1_000)),
    retention: isKept ? { keep, keepWithin } : undefined,
    resources: fields.resources,
    serviceAccountName: fields.serviceAccountName,
  };
}

/** The shared spec properties. The caller must mark `destination` as required. */
export function backupRunProperties(): Record<string, Schema> {
  return {
    destination: backupDestinationSchema('Where the backup is kept.'),
    verify: {
      type: 'boolean',
      default: true,
      description:
        'Verify the backup with a trial restore against the hash and key count of the cluster. ' +
        'Needs ephemeral storage for it on the node.',
    },
    snapshotTimeout: {
      type: 'string',
      maxLength: 32,
      pattern: durationPattern.source,
      default: timeoutDefault,
      description: 'Overall timeout, including scheduling and retries.',
    },
    retention: retentionSchema,
    resources: {
      type: 'object',
      'x-kubernetes-preserve-unknown-fields': true,
      description: 'Requests and limits of the container, ephemeral-storage among them.',
    },
    serviceAccountName: {
      type: 'string',
      minLength: 1,
      maxLength: 253,
      description:
        'Service account for workload identity at the destination. The pod gets no token for the ' +
        'API server.',
    },
  };
}

const retentionSchema: Schema = {
  type: 'object',
  description:
    'Which backups and changes to keep after this backup succeeds. Default: all. The ' +
    'newest intact and newest verified backup are always kept, as are those of other clusters.',
  properties: {
    keep: {
      type: 'integer',
      format: 'int32',
      minimum: 0,
      description: 'Number of newest intact backups to keep.',
    },
    keepWithin: {
      type: 'string',
      pattern: '^[0-9]{1,6}[mhdw]$',
      description: 'Keep backups younger than this, such as 30d or 12h.',
    },
  },
  'x-kubernetes-validations': [
    { rule: 'has(self.keep) || has(self.keepWithin)', message: 'say keep, keepWithin or both' },
  ],
};
