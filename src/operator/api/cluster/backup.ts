import { integer, reported, text, time } from '../schema.ts';

function savedBackup(description: string) {
  return reported(description, {
    name: text('Name of the EtcdBackup, which may since have been deleted.'),
    time: time('When it was saved.'),
    revision: integer('The revision that it holds.'),
    location: text('Where it is stored.'),
  });
}

/**
 * An EtcdCluster only reports on backups. They are requested with an EtcdBackup or an
 * EtcdBackupSchedule.
 */
export const backupFields = {
  spec: {},
  status: {
    backup: reported('Absent until a backup has succeeded.', {
      lastSuccessful: savedBackup('The newest successful backup.'),
      lastVerified: savedBackup('The newest backup that passed a trial restore.').exactOptional(),
    }).optional(),
  },
};
