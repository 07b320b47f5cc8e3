import { type BackupMetadata, encryptedSuffix, snapshotSuffix } from './metadata.ts';

export type Backup = {
  /** The file name without its suffix. */
  readonly name: string;
  readonly metadata: BackupMetadata;
  /** False if the snapshot is missing or its size differs from the metadata's. */
  readonly isWhole: boolean;
};

export function isIntact({ isWhole, metadata }: Backup): boolean {
  return isWhole && metadata.damage === undefined;
}

export function snapshotFile({ name, metadata }: Omit<Backup, 'isWhole'>): string {
  return name + snapshotSuffix + (metadata.recipients === undefined ? '' : encryptedSuffix);
}

/** The backup itself is damaged, as opposed to being unreachable. */
export class DamagedBackup extends Error {
  override readonly name = 'DamagedBackup';
  /** For a damaged file of changes, the last revision before that file. */
  soundRevision: number | undefined;
}

/** Finds the damage among an error's causes. */
export function damageIn(error: unknown): DamagedBackup | undefined {
  if (error instanceof DamagedBackup) return error;
  return error instanceof Error ? damageIn(error.cause) : undefined;
}
