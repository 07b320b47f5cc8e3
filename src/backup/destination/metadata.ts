/**
 * The JSON file beside a snapshot. It says where the snapshot came from, and has the hash, key
 * count and checksum by which the snapshot is verified.
 */
import { maybeParseId } from '../../proto/ids.ts';
import { fieldsIn, isOfHistory, type OfHistory } from './record.ts';

export type BackupMetadata = OfHistory & {
  /** 2 for an encrypted backup, which earlier releases must not mistake for a damaged backup. */
  readonly format: 1 | 2;
  readonly savedAt: string;
  /** In hexadecimal, as etcd shows it. */
  readonly clusterId: string;
  /** The member that supplied the snapshot. */
  readonly member: string;
  readonly version: string;
  /** The snapshot holds every change up to this revision, and possibly a few later ones. */
  readonly revision: number;
  /** The member's HashKV at this revision. The count of keys also comes from the member. */
  readonly hash: number;
  readonly compactRevision: number;
  readonly keys: number;
  /** Set if the member gave no hash and key count that fit the snapshot. Both are then 0. */
  readonly hasNoFigures?: true;
  /**
   * How that hash compared with other members' hashes; absent if no member gave a comparable hash.
   */
  readonly comparison?: 'equal' | 'different';
  /** The names of those members. */
  readonly comparedWith?: string;
  /**
   * Set if a backup of a later revision existed already when this one was saved. Retention may then
   * have removed the changes that follow this backup, which is not reported as a loss.
   */
  readonly isBehind?: true;
  readonly bytes: number;
  /** The checksum of the stored file, as `sha256sum` prints it. */
  readonly sha256: string;
  /** The value of `--once`, a token by which a repeated `backup save` finds this backup. */
  readonly request?: string;
  /**
   * When a trial restore, into temporary space, last gave the hash and key count of this metadata.
   */
  readonly verifiedAt?: string;
  /** The damage that the last verification found. */
  readonly damage?: string;
};

export const snapshotSuffix = '.snapshot';
/** Is appended to the name of a file that is encrypted: `NAME.snapshot.zst.age`. */
export const encryptedSuffix = '.zst.age';
export const metadataSuffix = '.json';

/** Returns a name such as `2026-12-21T081200Z-rev-88121`. */
export function backupName(savedAtMs: number, revision: number): string {
  const time = timeText(savedAtMs).replaceAll(':', '');
  return `${time}-rev-${revision}`;
}

export function timeText(ms: number): string {
  return new Date(ms).toISOString().replace(/\.\d+Z$/, 'Z');
}

/** Returns undefined if the text is not metadata or has an unknown format. */
export function maybeParseMetadata(text: string | undefined): BackupMetadata | undefined {
  const metadata = fieldsIn<BackupMetadata>(text);
  if ((metadata.format !== 1 && metadata.format !== 2) || !isOfHistory(metadata)) return undefined;
  const texts = [
    metadata.savedAt,
    metadata.clusterId,
    metadata.member,
    metadata.version,
    metadata.sha256,
  ];
  const counts = [metadata.revision, metadata.hash, metadata.keys, metadata.bytes];
  const isWhole =
    texts.every((text) => typeof text === 'string') &&
    counts.every((count) => Number.isSafeInteger(count) && Number(count) >= 0) &&
    Number.isSafeInteger(metadata.compactRevision) &&
    maybeParseId(metadata.clusterId ?? '') !== undefined &&
    !Number.isNaN(Date.parse(metadata.savedAt ?? ''));
  return isWhole ? (metadata as BackupMetadata) : undefined;
}
