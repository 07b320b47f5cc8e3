/** Decides from names and metadata which record of users and roles belongs to a restore point. */
import { compareVersions } from '../../etcd/db/restore/access-state.ts';
import { type AccessFile, accessFilesIn, byVersion } from '../destination/access-names.ts';
import type { Series } from '../destination/series.ts';

/** A restore point. Without a time it is the last moment at which the cluster had the revision. */
export type AccessPoint = { readonly revision: number; readonly atMs?: number };

export type ChosenAccess = {
  readonly series: Series;
  readonly file: AccessFile;
  /** The series shows that the next change came after the point, so a later snapshot is too late. */
  readonly isExact: boolean;
};

/** The record that the metadata names, if the listing lacks it. */
function unlistedAccessIn({ metadata, access }: Series): readonly AccessFile[] {
  const name = metadata.access?.file ?? '';
  return access.some((one) => one.name === name) ? [] : accessFilesIn([{ name }]);
}

/** Describes the records that are lost. Pruning removes only those at the beginning. */
export function lostAccessIn(series: Series): readonly string[] {
  const gaps = series.access.flatMap(({ name, number }, at, all) => {
    return number > (all[at - 1]?.number ?? Infinity) + 1 ? [`the record before ${name}`] : [];
  });
  return [...gaps, ...unlistedAccessIn(series).map(({ name }) => name)];
}

/**
 * The record of a history that belongs to the point, or its newest one. A change that may have come
 * before the point's revision was written counts, so no key gets older rules than it had.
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
  // A record that is lost may have belonged to the point, and the next one has its deletions too.
  const hasGap = between.length < next.number - from - 1;
  if (hasGap && series.metadata.firstRevision <= (point?.revision ?? Infinity)) {
    return { series, file: next, isExact: false };
  }
  if (reached === undefined) return undefined;
  // Passwords from a snapshot are stored later than the rights that they belong to.
  const file = files.findLast((one) => compareVersions(one, reached) === 0) ?? reached;
  return { series, file, isExact: true };
}

function isReached({ first, last, fromMs }: AccessFile, { revision, atMs }: AccessPoint): boolean {
  if (first !== revision) return first < revision;
  return atMs === undefined ? last === revision : fromMs <= atMs;
}

/**
 * The names of the records that no restore from `revision` on reads. The one in effect there stays,
 * and so does the last one with passwords before it.
 */
export function prunableAccess(files: readonly AccessFile[], revision: number): readonly string[] {
  const earlier = files.filter(({ last }) => last < revision).toSorted(byVersion);
  const needed = earlier.findLast(({ hasPasswords }) => hasPasswords) ?? earlier.at(-1);
  const firstKept = files.findIndex((one) => needed === undefined || byVersion(one, needed) >= 0);
  return files.slice(0, firstKept).map(({ name }) => name);
}
