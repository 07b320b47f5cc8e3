import * as z from 'zod';
import {
  checked,
  duration,
  flag,
  integer,
  object,
  type Parsed,
  secretKeyRef,
  text,
  toMs,
  withRules,
} from '../schema.ts';
import { backupDestination } from './backup-destination.ts';
import { podSettingFields, podSettingsOf } from './backup-pod-settings.ts';

/** The settings of one backup, from an EtcdBackup or a schedule's template. */
export type BackupRun = ReturnType<typeof backupRunOf>;

const retention = withRules(
  object(
    'Which backups and changes to keep after this backup succeeds. Default: all. The ' +
      'newest intact and newest verified backup are always kept, as are those of other clusters.',
    {
      keep: integer('Number of newest intact backups to keep.', { minimum: 0 }, 32).optional(),
      keepWithin: text(
        'Keep backups younger than this, such as 30d or 12h. With a continuous backup, also keep the last one before, so that every moment of this time can be restored.',
        {
          pattern: /^[0-9]{1,6}[mhdw]$/,
          expected: 'an age such as 30d or 12h',
        },
      ).optional(),
    },
  ),
  {
    rule: 'has(self.keep) || has(self.keepWithin)',
    message: 'set keep, keepWithin or both',
    holds: ({ keep, keepWithin }) => (keep ?? keepWithin) !== undefined,
  },
);

const recipient = text('', {
  maxLength: 4_096,
  pattern: /^age1[0-9a-z]+$/,
  expected: 'an age public key, age1…',
});

const encryption = withRules(
  object(
    'Compress and encrypt snapshots and changes to these age public keys. Default: not encrypted.',
    {
      recipients: z
        .array(recipient)
        .min(1, 'must not be empty')
        .max(32)
        .describe('Public keys, age1…. Any one of their private keys restores the backup.')
        .optional(),
      recipientsSecretRef: secretKeyRef(
        'A Secret with public keys, one a line.',
        'recipients',
      ).optional(),
    },
  ),
  {
    rule: 'has(self.recipients) || has(self.recipientsSecretRef)',
    message: 'give recipients, recipientsSecretRef or both',
    holds: (self) => (self.recipients ?? self.recipientsSecretRef) !== undefined,
  },
).transform(({ recipients = [], recipientsSecretRef }) => ({
  recipients,
  secret: recipientsSecretRef,
}));

export const backupRunFields = {
  destination: backupDestination('Where the backup is kept.'),
  verify: flag(
    'Verify the backup with a trial restore against the hash and key count of the cluster. ' +
      'Needs ephemeral storage for it on the node.',
  ).default(true),
  snapshotTimeout: checked(duration('Overall timeout, including scheduling and retries.'), {
    review(timeout, { problem }) {
      if (toMs(timeout) < 1_000) problem(' must be at least one second');
    },
  }).default('1h'),
  retention: retention.optional(),
  encryption: encryption.optional(),
  ...podSettingFields(),
};

/** Stands in for backup settings that do not fit the schema. No backup is ever started with it. */
export const placeholderRun = { destination: {} };

export function backupRunOf(fields: Parsed<z.ZodObject<typeof backupRunFields>>) {
  const { destination, verify, snapshotTimeout, retention, encryption } = fields;
  const timeoutSeconds = Math.max(1, Math.floor(toMs(snapshotTimeout) / 1_000));
  return {
    destination,
    verify,
    timeoutSeconds,
    retention,
    pod: podSettingsOf(fields),
    encryption,
  } as const;
}
