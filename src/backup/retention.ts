import { systemClock } from '../base/clock.ts';
import type { Flag } from '../ctl/command.ts';
import { badArguments } from '../ctl/failure.ts';
import type { FlagValues } from '../ctl/flag-values.ts';
import type { Backup } from './backups.ts';
import { noteSuffix, snapshotSuffix } from './note.ts';
import type { Store } from './store.ts';
import { isSound } from './stream/reach.ts';

export const keepFlags: readonly Flag[] = [
  { name: 'keep', type: 'integer', about: 'Number of newest intact backups to keep' },
  { name: 'keep-within', type: 'text', about: 'Keep backups younger than this: 30d, 12h' },
];

export type Keep = { readonly keep: number; readonly keepWithinMs: number };

/** undefined: neither flag was given. */
export function maybeKeep(flags: FlagValues): Keep | undefined {
  const keep = flags.number('keep');
  const keepWithinMs = parseAge(flags.text('keep-within'));
  if (!flags.isGiven('keep') && !flags.isGiven('keep-within')) return undefined;
  if (keep < 0) throw badArguments('--keep cannot be negative');
  return { keep, keepWithinMs };
}

/** Removes one cluster's expired backups, and yields the location of each. */
export async function* removeOld(
  store: Store,
  backups: readonly Backup[],
  keep: Keep,
  { isDry, stop }: { readonly isDry: boolean; readonly stop: AbortSignal },
): AsyncGenerator<string> {
  for (const { name } of dispensable(backups, { ...keep, nowMs: systemClock.wallMs() })) {
    stop.throwIfAborted();
    if (!isDry) {
      // A kill between the two leaves an orphaned note, which the next run removes.
      await store.remove(name + snapshotSuffix);
      await store.remove(name + noteSuffix);
    }
    yield store.location + name + snapshotSuffix;
  }
}

const unitMs = { m: 60_000, h: 3_600_000, d: 24 * 3_600_000, w: 7 * 24 * 3_600_000 } as const;

/** Parses `90m`, `12h`, `30d` or `8w`; an empty text is zero. */
function parseAge(text: string): number {
  if (text === '') return 0;
  const [, count, unit] = /^(\d{1,6})([mhdw])$/.exec(text) ?? [];
  if (count === undefined)
    throw badArguments(`--keep-within ${text} is not an age such as 30d or 12h`);
  return Number(count) * unitMs[unit as keyof typeof unitMs];
}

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
