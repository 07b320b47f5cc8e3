/**
 * The protective defaults that a cluster started with, such as TLS for clients. They are recorded
 * as a comma-separated list of names. A new default must not cut off the clients of older data, so
 * it applies only to a cluster that starts empty. The cluster's PVCs and backups keep the record,
 * so that a cluster that is created from them has the same protections as before.
 */
export const protections = { networkPolicy: 'network-policy', https: 'https' } as const;

export type Protection = keyof typeof protections;

/** The environment variable in which the operator passes the record to a backup command. */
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
