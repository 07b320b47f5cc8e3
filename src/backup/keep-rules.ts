import type { Backup } from './backups.ts';
import { isSound } from './stream/reach.ts';

export type KeepRules = {
  /** How many of the newest intact backups to keep. */
  readonly keep: number;
  /** Backups younger than this are kept as well. */
  readonly keepWithinMs: number;
  readonly nowMs: number;
};

/**
 * Selects the removable backups of one cluster, oldest first. The newest intact backup and the
 * newest verified one are always kept.
 */
export function dispensable(
  backups: readonly Backup[],
  { keep, keepWithinMs, nowMs }: KeepRules,
): readonly Backup[] {
  const sound = backups.filter(isSound);
  const proved = sound.filter(({ note }) => note.verifiedAt !== undefined);
  const kept = new Set([...sound.slice(-Math.max(1, keep)), ...proved.slice(-1)]);
  const isYoung = ({ note }: Backup): boolean => Date.parse(note.savedAt) >= nowMs - keepWithinMs;
  return backups.filter((backup) => !kept.has(backup) && !isYoung(backup));
}
