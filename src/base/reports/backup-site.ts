/**
 * The variable that names the place where a cluster runs. Backups record the name, and a restore
 * compares it with its own to tell a drill from a rebuild. The operator sets it to
 * `NAMESPACE/NAME`. Older images ignore the variable.
 */
export const siteVariable = 'ETCD_TS_BACKUP_SITE';

/** A site appears in statuses and messages, so text of any other form is ignored. */
export function maybeSite(text: unknown): string | undefined {
  return typeof text === 'string' && /^[\w./-]{1,128}$/.test(text) ? text : undefined;
}

/**
 * Set to `true`, this variable means `--unencrypted`. The operator uses the variable because older
 * images reject the flag.
 */
export const unencryptedVariable = 'ETCD_TS_BACKUP_UNENCRYPTED';
