/**
 * The protective defaults that a cluster started with, as names with commas between them. A new
 * default must not cut off the clients of older data, so it applies only to a cluster that starts
 * empty. Its claims and its backups record that, and so what comes back is as closed as it was.
 */
export const protections = { networkPolicy: 'network-policy', https: 'https' } as const;

export type Protection = keyof typeof protections;

/** Passes the record to a backup. */
export const protectionsVariable = 'ETCD_TS_BACKUP_PROTECTIONS';

/** A later release may know more names. Any other text counts as no record. */
export function maybeProtections(text: unknown): string | undefined {
  return typeof text === 'string' && /^[a-z,-]{1,128}$/.test(text) ? text : undefined;
}

export function hasProtection(record: string | undefined, name: Protection): boolean {
  return record?.split(',').includes(protections[name]) === true;
}

/** It is empty if the cluster has none. */
export function recordOf(has: Readonly<Record<Protection, boolean>>): string {
  const names = Object.keys(protections) as Protection[];
  return names.flatMap((name) => (has[name] ? protections[name] : [])).join();
}
