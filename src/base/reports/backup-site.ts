/**
 * The variable that names a cluster's site. The operator sets it to the cluster's `NAMESPACE/NAME`,
 * and backups record it. A cluster that is restored at the same site replaces the old one, while
 * one at another site may be only a test. Older images ignore the variable.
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
