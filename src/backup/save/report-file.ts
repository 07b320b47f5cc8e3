import { writeFileSync } from 'node:fs';
import {
  type BackupReport,
  type BackupStage,
  backupReportText,
} from '../../base/reports/backup-report.ts';
import type { HistorySummary } from '../../base/reports/history-summary.ts';
import { exitCodes, Failure } from '../../command-support/failure.ts';
import type { BackupMetadata } from '../destination/metadata.ts';

/**
 * Reports the outcome of a save to another program. The file is rewritten after each stage, so a
 * killed process leaves its progress behind.
 */
export class ReportFile {
  stage: BackupStage = 'settings';
  readonly #path: string;
  #report: BackupReport = {};

  /** An empty path disables the file. */
  constructor(path: string) {
    this.#path = path;
  }

  saved(name: string, metadata: BackupMetadata, histories: readonly HistorySummary[]): void {
    const { savedAt, clusterId, member, version, revision, keys, bytes, sha256 } = metadata;
    const figures = { savedAt, clusterId, member, version, revision, keys, bytes, sha256 };
    const verifiedAt = metadata.verifiedAt && { verifiedAt: metadata.verifiedAt };
    const encrypted = metadata.recipients && { isEncrypted: true as const };
    const history = metadata.history !== undefined && { history: metadata.history };
    const { comparison, comparedWith = '' } = metadata;
    const checks = { ...verifiedAt, ...(comparison && { comparison, comparedWith }) };
    this.#write({ backup: { name, ...figures, ...checks, ...encrypted, ...history, histories } });
  }

  failed(message: string): void {
    try {
      this.#write({ ...this.#report, failure: { at: this.stage, message } });
    } catch {
      // The original failure is the one to report.
    }
  }

  #write(report: BackupReport): void {
    this.#report = report;
    if (this.#path === '') return;
    try {
      // Written in place: a container mounts the file itself, so it cannot be renamed over.
      writeFileSync(this.#path, backupReportText(report));
    } catch (error) {
      throw new Failure(exitCodes.error, `--report: ${(error as Error).message}`);
    }
  }
}
