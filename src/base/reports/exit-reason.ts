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

/**
 * What is left of a member whose write-ahead log has a hole: a damaged part, beyond which no entry
 * may be applied. It is reported in the same log line as DamagedData.
 */
export type LogHole = {
  /** The term and index of the last entry before the hole. */
  readonly term: number;
  readonly index: number;
  /**
   * The last entry that the store has applied, and its revision then. Each entry from there up to
   * the hole may add one revision.
   */
  readonly appliedIndex: number;
  readonly revision: number;
};

export const logHoleField = 'log-before-hole';

export function formatLogHole({ term, index, appliedIndex, revision }: LogHole): string {
  return `term=${term} index=${index} applied=${appliedIndex} revision=${revision}`;
}

/**
 * Text that the log line only quotes, such as a key, cannot match, because its quotation marks are
 * escaped.
 */
const logHolePattern = new RegExp(
  `"${logHoleField}": ?"term=(\\d+) index=(\\d+) applied=(\\d+) revision=(\\d+)"`,
);

export function readLogHole(output: string): LogHole | undefined {
  const found = logHolePattern.exec(output);
  if (found === null) return undefined;
  const [term = 0, index = 0, appliedIndex = 0, revision = 0] = found.slice(1).map(Number);
  return { term, index, appliedIndex, revision };
}
