/** The note stored beside a snapshot: its origin and the figures that verify it. */
import { maybeParseId } from '../etcd/proto/ids.ts';

export type Note = {
  /** The note's format version. Backups with an unknown version are ignored. */
  readonly format: 1;
  readonly savedAt: string;
  /** In hexadecimal, as etcd shows it. */
  readonly clusterId: string;
  /** The member that supplied the snapshot. */
  readonly member: string;
  readonly version: string;
  /** The snapshot holds every change up to this revision, and possibly a few later ones. */
  readonly revision: number;
  /** The member's HashKV at this revision; the key count is the member's too. */
  readonly hash: number;
  readonly compactRevision: number;
  readonly keys: number;
  readonly bytes: number;
  /** The checksum of the snapshot file, as `sha256sum` prints it. */
  readonly sha256: string;
  /** The value of `--once`, by which a retry finds this backup. */
  readonly request?: string;
  /** When a trial restore last matched this note. */
  readonly verifiedAt?: string;
  /** The damage that the last verification found. */
  readonly damage?: string;
};

export const snapshotSuffix = '.snapshot';
export const noteSuffix = '.json';

/** `2026-12-21T081200Z-rev-88121`: names sort by time. */
export function backupName(savedAtMs: number, revision: number): string {
  const time = timeText(savedAtMs).replaceAll(':', '');
  return `${time}-rev-${revision}`;
}

export function timeText(ms: number): string {
  return new Date(ms).toISOString().replace(/\.\d+Z$/, 'Z');
}

/** Formats one field per line, for human readers. */
export function formatNote(note: Note): string {
  return `${JSON.stringify(note, null, 2)}\n`;
}

/** Returns undefined if the text is not a note or has an unknown format. */
export function maybeParseNote(text: string): Note | undefined {
  let note: Partial<Note> | null;
  try {
    note = JSON.parse(text) as Partial<Note> | null;
  } catch {
    return undefined;
  }
  if (typeof note !== 'object' || note === null || note.format !== 1) return undefined;
  const texts = [note.savedAt, note.clusterId, note.member, note.version, note.sha256];
  const counts = [note.revision, note.hash, note.keys, note.bytes];
  const isWhole =
    texts.every((text) => typeof text === 'string') &&
    counts.every((count) => Number.isSafeInteger(count) && Number(count) >= 0) &&
    Number.isSafeInteger(note.compactRevision) &&
    maybeParseId(note.clusterId ?? '') !== undefined &&
    !Number.isNaN(Date.parse(note.savedAt ?? ''));
  return isWhole ? (note as Note) : undefined;
}
