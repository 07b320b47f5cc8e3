/**
 * Why a server has failed, as a code for the operator. The code is a field of the last log line,
 * because kubelet and `etcd-ts up` both keep the end of the log, and the exit statuses are etcd's.
 */

export const exitReasonField = 'exit-reason';

export const exitReasons = [
  /** The data directory lacks the member's log, and the cluster refuses the member without it. */
  'NoData',
  /** The log or the store is unreadable, incomplete, or different from the other members'. */
  'DamagedData',
  /** The member has no log and is to join a cluster, but no other member answers. */
  'NoPeer',
  'Other',
] as const;

export type ExitReason = (typeof exitReasons)[number];

export type HasExitReason = { readonly exitReason: ExitReason };

export function exitError(exitReason: ExitReason, message: string, options?: ErrorOptions): Error {
  return Object.assign(new Error(message, options), { exitReason });
}
