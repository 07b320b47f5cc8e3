/**
 * Names the place where a cluster runs, in its backups and to its restore. The operator sets it to
 * `NAMESPACE/NAME`, which tells a drill from a rebuild. Older images ignore the variable.
 */
export const siteVariable = 'ETCD_TS_BACKUP_SITE';

/** A site appears in statuses and messages, so any other text counts as none. */
export function maybeSite(text: unknown): string | undefined {
  return typeof text === 'string' && /^[\w./-]{1,128}$/.test(text) ? text : undefined;
}

/** `true` stands for `--unencrypted`. The operator sets it, because older images reject the flag. */
export const unencryptedVariable = 'ETCD_TS_BACKUP_UNENCRYPTED';
