import type { Backup } from './backups.ts';
import { isSound } from './stream/reach.ts';

export type KeepRules = {
  /** So many of the newest that are sound. */
  readonly keep: number;
  /** And everything that is younger. */
  readonly keepWithinMs: number;
  readonly nowMs: number;
};

/**
 * Those that may go, of one cluster's backups, the oldest first. Always kept: the newest that is
 * sound, and the newest that was proved.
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
