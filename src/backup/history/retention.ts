/**
 * Decides which backups and changes are no longer needed, and removes them.
 *
 * A history is one unbroken sequence of a cluster's revisions; a restore begins a new one. A
 * history is current unless a later one has replaced it. A series is a gapless sequence of change
 * files, which `backup stream` writes between snapshots.
 */

import { durationMs } from '../../base/text/duration.ts';
import type { Flag, FlagValues } from '../../command-line/flag-values.ts';
import { badArguments } from '../../command-support/failure.ts';
import { type Backup, DamagedBackup, isIntact, snapshotFile } from '../destination/backups.ts';
import { finishRemovals, removalSuffix, removeBackup } from '../destination/claim.ts';
import { endOf, seriesSuffix } from '../destination/series.ts';
import { prunableAccess } from '../format/access-points.ts';
import type { Work } from '../work/work.ts';
import type { Catalog } from './catalog.ts';
import { storedChunks } from './fetch.ts';
import { type History, isContained } from './histories.ts';
import { adoptOlder } from './identify.ts';
import { currentAmong, lastStoredMs } from './lines.ts';

export const keepFlags: readonly Flag[] = [
  { name: 'keep', type: 'integer', about: 'Number of newest intact backups to keep' },
  {
    name: 'keep-within',
    type: 'text',
    about: 'Keep all that restores this last span of time: 30d, 12h',
  },
];

export type Keep = { readonly keep: number; readonly keepWithinMs: number };

/** Returns undefined if neither flag was given. */
export function maybeKeep(flags: FlagValues): Keep | undefined {
  const keep = flags.number('keep');
  const keepWithinMs = flags.isGiven('keep-within') ? parseAge(flags.text('keep-within')) : 0;
  if (!flags.isGiven('keep') && !flags.isGiven('keep-within')) return undefined;
  if (keep < 0) throw badArguments('--keep cannot be negative');
  return { keep, keepWithinMs };
}

function parseAge(text: string): number {
  const ms = durationMs(text);
  if (ms !== undefined) return ms;
  throw badArguments(`--keep-within ${text || '""'} is not an age such as 30d or 12h`);
}

export type KeepRules = Keep & {
  readonly clusterId: string;
  readonly nowMs: number;
  /** The name of the backup that was just saved. It is always kept. */
  readonly made?: string;
};

/** `changes` are in the order of removal: a series' metadata comes after its change files. */
export type Removal = { readonly backups: readonly Backup[]; readonly changes: readonly string[] };

/**
 * Like `prunable`, but first reads the newest backup that will remain in each history that loses
 * backups. Damage that does not change a file's size shows only on reading, and pruning would
 * otherwise remove the last good backup.
 */
export async function planRemoval(
  work: Work,
  catalog: Catalog,
  rules: KeepRules,
): Promise<Removal> {
  const read = new Set([rules.made]);
  for (let { histories } = catalog; ; ) {
    const removal = prunable(histories, rules);
    const own = histories.filter(({ clusterId }) => clusterId === rules.clusterId);
    const isGone = (backup: Backup): boolean => removal.backups.includes(backup);
    const lastOf = ({ backups }: History) =>
      backups.findLast((one) => isIntact(one) && !isGone(one));
    const pruned = own.filter(({ backups }) => backups.some((one) => isIntact(one) && isGone(one)));
    // A history that keeps no backup relies on a backup of a newer history.
    const reliedOn = (pruned.every(lastOf) ? pruned : own).flatMap((one) => lastOf(one) ?? []);
    const backup = reliedOn.find(({ name }) => !read.has(name));
    if (backup === undefined) return removal;
    read.add(backup.name);
    try {
      for await (const _ of storedChunks(work, backup));
    } catch (error) {
      if (!(error instanceof DamagedBackup)) throw error;
      work.say(`Warning: ${snapshotFile(backup)} is DAMAGED and does not count: ${error.message}`);
      const damaged = { ...backup, metadata: { ...backup.metadata, damage: error.message } };
      const marked = (one: Backup): Backup => (one === backup ? damaged : one);
      histories = histories.map((one) => ({ ...one, backups: one.backups.map(marked) }));
    }
  }
}

/**
 * Applies the retention rules. Each current history keeps `keep` backups. Replaced histories share
 * what is left of that number. A replaced history also keeps its last intact and its last verified
 * backup, unless a newer history contains its data.
 */
export function prunable(all: readonly History[], rules: KeepRules): Removal {
  const own = all.filter(({ clusterId }) => clusterId === rules.clusterId);
  const current = currentAmong(own);
  const isYoung = ({ metadata }: Backup): boolean =>
    rules.keepWithinMs > 0 && Date.parse(metadata.savedAt) >= rules.nowMs - rules.keepWithinMs;
  let counted = 0;
  const removals = own.toReversed().map((history) => {
    const isCurrent = current.includes(history);
    const intact = history.backups.filter(isIntact);
    const isNeeded = isCurrent || !isContained(own, history);
    const count = Math.max(isNeeded ? 1 : 0, rules.keep - (isCurrent ? 0 : counted));
    const proved = isNeeded ? intact.findLast(({ metadata }) => metadata.verifiedAt) : undefined;
    // A backup whose hash differed from another member's may be damaged, and must not displace the
    // last backup without such a difference.
    const undisputed = intact.findLast(({ metadata }) => metadata.comparison !== 'different');
    // Restoring the start of the `--keep-within` window needs the last backup before the window.
    const isInWindow = isCurrent || lastStoredMs(history) >= rules.nowMs - rules.keepWithinMs;
    const hasMoments = rules.keepWithinMs > 0 && history.series.length > 0 && isInWindow;
    const windowBase = hasMoments ? intact.findLast((backup) => !isYoung(backup)) : undefined;
    const kept = history.backups.filter((backup) => {
      if (backup === windowBase || (isNeeded && backup === undisputed)) return true;
      const isCounted = intact.includes(backup) && intact.indexOf(backup) >= intact.length - count;
      // Without an intact backup, a damaged one is all that can still be salvaged.
      const isLast = isNeeded && intact.length === 0 && backup === history.backups.at(-1);
      return (
        isCounted || isLast || backup === proved || backup.name === rules.made || isYoung(backup)
      );
    });
    counted += kept.filter(isIntact).length;
    const backups = history.backups.filter((backup) => !kept.includes(backup));
    const isInUse = isCurrent || history === own.at(-1);
    return { backups, changes: prunableChanges(history, kept.filter(isIntact), isInUse) };
  });
  return {
    backups: removals.toReversed().flatMap(({ backups }) => backups),
    changes: removals.flatMap(({ changes }) => changes),
  };
}

/**
 * A restore starts from a backup, so the changes before the oldest kept backup are useless. A
 * stream may be writing to the last series of a history in use, so that series keeps its metadata
 * and the file from which the stream resumes.
 */
function prunableChanges(
  { series }: History,
  kept: readonly Backup[],
  isInUse: boolean,
): readonly string[] {
  if (kept.length === 0 && isInUse) return [];
  const oldest = Math.min(...kept.map(({ metadata }) => metadata.revision));
  return series.flatMap((one) => {
    const end = endOf(one).revision;
    const first = isInUse && one === series.at(-1) ? Math.min(oldest, end) : oldest;
    const old = one.files.filter(({ last }) => last < first).map(({ name }) => name);
    if (end >= first) return [...old, ...prunableAccess(one.access, first)];
    // The series' metadata names a file of users and roles, so the metadata is removed first. If
    // this process is killed in between, the next removal deletes those files.
    return [...old, one.name + seriesSuffix, ...one.access.map(({ name }) => name)];
  });
}

/**
 * All files of one history except its record (such as `0002.history`), which stays so that its
 * number is never used again.
 */
export function removalOfHistory(history: History): Removal {
  return { backups: history.backups, changes: prunableChanges(history, [], false) };
}

/** Yields the location of each removed backup. After a kill the next removal finishes the work. */
export async function* remove(
  { store, stop }: Work,
  catalog: Catalog,
  { backups, changes }: Removal,
): AsyncGenerator<string> {
  // Pruning is the remedy for a full disk, so it continues even if it cannot write there.
  await adoptOlder(store, catalog).catch(unlessFull);
  // A backup that is marked for removal is no longer listed, so no reader sees a backup half
  // removed or without its changes.
  for (const { name } of backups) {
    stop.throwIfAborted();
    await store.create(name + removalSuffix, '').catch(async (error: unknown) => {
      unlessFull(error);
      await removeBackup(store, name);
    });
  }
  await finishRemovals(store, stop);
  for (const backup of backups) yield store.location + snapshotFile(backup);
  for (const name of changes) {
    stop.throwIfAborted();
    await store.remove(name);
  }
  for (const { name, series } of catalog.leftovers) {
    stop.throwIfAborted();
    // A listing is not atomic, and may have missed the metadata of a new series.
    if ((await store.readText(series + seriesSuffix)) === undefined) await store.remove(name);
  }
}

function unlessFull(error: unknown): void {
  const { code } = error as NodeJS.ErrnoException;
  if (code !== 'ENOSPC' && code !== 'EDQUOT') throw error;
}
