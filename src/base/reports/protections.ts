/**
 * The protective defaults that a cluster started with, as a comma-separated list of names. A new
 * default must not cut off the clients of older data, so it applies only to a cluster that starts
 * empty. The cluster's claims and backups record the list, so that a cluster that comes back from
 * them has the same protections as before.
 */
export const protections = { networkPolicy: 'network-policy', https: 'https' } as const;

export type Protection = keyof typeof protections;

/** Passes the record to a backup. */
export const protectionsVariable = 'ETCD_TS_BACKUP_PROTECTIONS';

/**
 * Accepts unknown names, because a later release may have more. Malformed text counts as no record.
 */
export function maybeProtections(text: unknown): string | undefined {
  return typeof text === 'string' && /^[a-z,-]{1,128}$/.test(text) ? text : undefined;
}

export function hasProtection(record: string | undefined, name: Protection): boolean {
  return record?.split(',').includes(protections[name]) === true;
}

/** The record is empty if the cluster has no protection. */
export function recordOf(has: Readonly<Record<Protection, boolean>>): string {
  const names = Object.keys(protections) as Protection[];
  return names.flatMap((name) => (has[name] ? protections[name] : [])).join();
}
