/**
 * Decides from file names and metadata which users and roles a restore to a given revision or time
 * gets.
 *
 * `backup stream` stores changes in gapless sequences of files, called series. Whenever users or
 * roles change, it adds a record to the series: a numbered file with all users and roles.
 */
import { compareVersions } from '../../etcd/db/restore/access-state.ts';
import { type AccessFile, accessFilesIn, byVersion } from '../destination/access-names.ts';
import type { Series } from '../destination/series.ts';

/**
 * The revision, and perhaps the time, that a restore goes back to. Without a time, it means the
 * last moment at which the cluster was at this revision.
 */
export type AccessPoint = { readonly revision: number; readonly atMs?: number };

export type ChosenAccess = {
  readonly series: Series;
  readonly file: AccessFile;
  /**
   * Set if the series shows that the next change of users came after the point. A later snapshot
   * would then have users that are too new.
   */
  readonly isExact: boolean;
};

/** Returns the record that the series' metadata names, if the listing lacks it. */
function unlistedAccessIn({ metadata, access }: Series): readonly AccessFile[] {
  const name = metadata.access?.file ?? '';
  return access.some((one) => one.name === name) ? [] : accessFilesIn([{ name }]);
}

/**
 * Describes the records that are lost. Pruning removes records only from the beginning, so any
 * other gap is a loss.
 */
export function lostAccessIn(series: Series): readonly string[] {
  const gaps = series.access.flatMap(({ name, number }, at, all) => {
    return number > (all[at - 1]?.number ?? Infinity) + 1 ? [`the record before ${name}`] : [];
  });
  return [...gaps, ...unlistedAccessIn(series).map(({ name }) => name)];
}

/**
 * Returns the record of users and roles that belongs to the point, or the newest record if there is
 * no point. A change of users that may have come before the point's revision is included, so that
 * no key is restored with older permissions than it had.
 */
export function accessAt(
  all: readonly Series[],
  point: AccessPoint | undefined,
): ChosenAccess | undefined {
  return all
    .flatMap((series) => accessInSeries(series, point) ?? [])
    .toSorted((a, b) => byVersion(a.file, b.file) || Number(a.isExact) - Number(b.isExact))
    .at(-1);
}

function accessInSeries(series: Series, point: AccessPoint | undefined): ChosenAccess | undefined {
  const files = [...unlistedAccessIn(series), ...series.access].toSorted(byVersion);
  const reached = files.findLast((one) => point === undefined || isReached(one, point));
  const next = files.find((one) => reached === undefined || compareVersions(one, reached) > 0);
  if (next === undefined) return reached && { series, file: reached, isExact: false };
  const numbers = new Set(files.map(({ number }) => number));
  const from = reached?.number ?? 0;
  const between = [...numbers].filter((number) => number > from && number < next.number);
  // A record is lost, and it may have been the one for this point. Take the next record, so that no
  // user or permission returns that the lost one had deleted.
  const hasGap = between.length < next.number - from - 1;
  if (hasGap && series.metadata.firstRevision <= (point?.revision ?? Infinity)) {
    return { series, file: next, isExact: false };
  }
  if (reached === undefined) return undefined;
  // Take the last record of this auth revision. There may be two, because passwords that are read
  // from a snapshot are stored later than the permissions that they belong to.
  const file = files.findLast((one) => compareVersions(one, reached) === 0) ?? reached;
  return { series, file, isExact: true };
}

function isReached({ first, last, fromMs }: AccessFile, { revision, atMs }: AccessPoint): boolean {
  if (first !== revision) return first < revision;
  return atMs === undefined ? last === revision : fromMs <= atMs;
}

/**
 * Returns the names of the records that are not needed to restore `revision` or a later revision.
 * The record in effect at `revision` is kept, and so is the last record with passwords before it.
 */
export function prunableAccess(files: readonly AccessFile[], revision: number): readonly string[] {
  const earlier = files.filter(({ last }) => last < revision).toSorted(byVersion);
  const needed = earlier.findLast(({ hasPasswords }) => hasPasswords) ?? earlier.at(-1);
  const firstKept = files.findIndex((one) => needed === undefined || byVersion(one, needed) >= 0);
  return files.slice(0, firstKept).map(({ name }) => name);
}
