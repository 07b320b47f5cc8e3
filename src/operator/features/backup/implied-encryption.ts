import type { BackupRun } from '../../api/backup/backup-run.ts';
import { type EtcdBackup, unencryptedAnnotation } from '../../api/backup/etcd-backup.ts';
import type { EtcdBackupSchedule } from '../../api/backup/etcd-backup-schedule.ts';
import { destinationKey } from '../../resources/destination-access.ts';

/**
 * The settings of a pod that writes backups. With `mayLackKey`, a pod that has no encryption keys
 * refuses to write to a backup destination whose backups are encrypted.
 */
export type WriterRun = BackupRun & { readonly mayLackKey?: boolean };

/**
 * A manual backup without `encryption` gets the encryption of its cluster's EtcdBackupSchedule for
 * the same destination. The operator decides this, because only the schedule names the keys.
 */
export function withImpliedEncryption(
  { run, schedule, metadata }: EtcdBackup,
  schedules: readonly EtcdBackupSchedule[],
): WriterRun {
  const isMeant = schedule !== undefined || metadata.annotations[unencryptedAnnotation] === 'true';
  if (run.encryption !== undefined || isMeant) return run;
  const place = destinationKey(run.destination);
  const same = schedules
    .filter((one) => one.problems.length === 0 && destinationKey(one.run.destination) === place)
    .toSorted((a, b) => a.metadata.name.localeCompare(b.metadata.name));
  const encryption = same.find((one) => one.run.encryption !== undefined)?.run.encryption;
  return { ...run, encryption, mayLackKey: same.length === 0 };
}
