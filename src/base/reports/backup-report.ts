/**
 * The result of `etcd-ts backup save`, as JSON for the calling program. The operator reads it from
 * the container's termination message.
 */

import { type HistorySummary, readHistories } from './history-summary.ts';

/** The stage at which the save failed. */
export type BackupStage = 'settings' | 'cluster' | 'destination' | 'verify' | 'damaged' | 'prune';

export type BackupReport = {
  /** Set as soon as the backup is complete. */
  readonly backup?: ReportedBackup;
  readonly failure?: { readonly at: BackupStage; readonly message: string };
};

/** These values come from the metadata file that is stored beside the snapshot. */
export type ReportedBackup = {
  readonly name: string;
  readonly savedAt: string;
  readonly clusterId: string;
  readonly member: string;
  readonly version: string;
  readonly revision: number;
  readonly keys: number;
  readonly bytes: number;
  readonly sha256: string;
  readonly verifiedAt?: string;
  /**
   * Whether the backup's hash equals the hash of the members in `comparedWith`. The field is absent
   * if the hashes were not compared.
   */
  readonly comparison?: 'equal' | 'different';
  readonly comparedWith?: string;
  /** The file is `NAME.snapshot.zst.age`. */
  readonly isEncrypted?: true;
  /**
   * The ID of the history that this backup belongs to, and all the histories in the same folder or
   * bucket. A history is one unbroken sequence of a cluster's revisions; a restore begins a new
   * one.
   */
  readonly history?: string;
  readonly histories?: readonly HistorySummary[];
};

/** Kubernetes limits a termination message to this size. */
const bytesMax = 4_096;
const textMax = 2_000;

export function backupReportText(report: BackupReport): string {
  for (let most = textMax; ; most = Math.floor(most / 2)) {
    const shorten = (_: string, value: unknown): unknown =>
      typeof value === 'string' && value.length > most ? `${value.slice(0, most)}…` : value;
    const text = `${JSON.stringify(report, shorten)}\n`;
    if (Buffer.byteLength(text) <= bytesMax) return text;
  }
}

/** Returns undefined if the text is not a report, for example because the process died early. */
export function maybeParseBackupReport(text: string): BackupReport | undefined {
  let report: BackupReport | null;
  try {
    report = JSON.parse(text) as BackupReport | null;
  } catch {
    return undefined;
  }
  const { backup, failure } = report ?? {};
  const isBackup = backup === undefined || isReportedBackup(backup);
  const isFailure = failure === undefined || isTextual(failure.at, failure.message);
  const isEmpty = backup === undefined && failure === undefined;
  if (!isBackup || !isFailure || isEmpty) return undefined;
  if (backup?.histories === undefined) return { ...report };
  return { ...report, backup: { ...backup, histories: readHistories(backup.histories) ?? [] } };
}

function isReportedBackup(backup: Partial<ReportedBackup>): boolean {
  const {
    name,
    savedAt,
    clusterId,
    member,
    version,
    sha256,
    verifiedAt = '',
    history = '',
    comparedWith = '',
  } = backup;
  const counts = [backup.revision, backup.keys, backup.bytes];
  return (
    isTextual(name, savedAt, clusterId, member, version, sha256, verifiedAt, history) &&
    isTextual(comparedWith) &&
    counts.every((count) => Number.isSafeInteger(count))
  );
}

function isTextual(...values: readonly unknown[]): boolean {
  return values.every((value) => typeof value === 'string');
}
