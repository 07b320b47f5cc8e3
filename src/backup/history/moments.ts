/**
 * Finds the revision that a cluster had at a given time. The times are those at which `backup
 * stream` received the changes, by its own clock.
 *
 * A history is one unbroken sequence of a cluster's revisions; a restore begins a new one. Its
 * changes are stored in series: gapless sequences of files.
 */
import { isIntact } from '../destination/backups.ts';
import { type ChangesFile, endOf, hasTimes, type Series } from '../destination/series.ts';
import { readChanges } from '../format/changes-file.ts';
import type { Work } from '../work/work.ts';
import type { History } from './histories.ts';

/**
 * Returns the revisions up to `most` that fit the time. There are none if no stream ran then. There
 * are several if the clock showed that time twice, or if the stream was interrupted then. Throws if
 * a change file that is needed to decide is missing.
 */
export async function momentsAt(
  work: Work,
  { series }: History,
  atMs: number,
  most: number,
): Promise<readonly number[]> {
  const revisions: number[] = [];
  for (const one of series.filter(hasTimes)) {
    if (Date.parse(one.metadata.startedAt) > atMs || endOf(one).atMs < atMs) continue;
    const found = await revisionsIn(work, one, atMs);
    // Revisions above `most` were written after the wanted history had branched off from this one,
    // so they do not count.
    if (Math.min(...found) <= most) revisions.push(...found);
  }
  return revisions;
}

async function revisionsIn(work: Work, series: Series, atMs: number): Promise<readonly number[]> {
  const { files, metadata } = series;
  const at = files.findIndex(({ toMs }) => toMs > atMs);
  const before = at === -1 ? files : files.slice(0, at);
  const known = before.reduce((most, { last }) => Math.max(most, last), metadata.firstRevision);
  const isAtFileEnd = before.some((one) => one.last === known && one.toMs === atMs);
  const assertNoGap = (last: number): void => {
    if (last <= known || isAtFileEnd) return;
    const missing = `the changes of revisions ${known + 1} to ${last} were pruned or lost`;
    throw new Error(`${new Date(atMs).toISOString()} cannot be restored: ${missing}`);
  };
  const file = files[at];
  if (file === undefined) {
    assertNoGap(metadata.completeRevision);
    return [known];
  }
  const read = async (one: ChangesFile) =>
    (await readChanges(work, { ...one, recipients: metadata.recipients ?? [] })).changes;
  const changes = await read(file);
  const next = changes.findIndex((change) => change.atMs > atMs);
  if (next <= 0) assertNoGap(file.first - 1);
  const revision = Math.max(known, changes[next - 1]?.modRevision ?? 0);
  // The next change shows whether the stream was keeping up at that time. If it arrived late, it
  // may have been made before the time, and so its revision fits too.
  const later = files.find(({ first, last }) => first <= revision + 1 && last > revision);
  if (later === undefined)
    return isAtFileEnd || endOf(series).revision === revision ? [revision] : [];
  const all = later === file ? changes : await read(later);
  const rest = all.filter((one) => one.modRevision > revision);
  const sure = rest.findIndex(({ isLate, sinceMs = -Infinity }) => !isLate || sinceMs >= atMs);
  const unsure = (sure === -1 ? rest : rest.slice(0, sure)).slice(-1);
  // Release 0.2.0 went on in the same series when its clock went back, so a later file may have
  // this time again.
  const again = files.slice(at).filter((one) => one.toMs <= atMs && one.last > file.last);
  return [
    revision,
    ...unsure.map((one) => one.modRevision),
    ...again.slice(-1).map((one) => one.last),
  ];
}

export function unknownTimeMessage(histories: readonly History[], atMs: number): string {
  const timeOf = (ms: number): string => new Date(ms).toISOString();
  const series = histories.flatMap((one) => one.series).filter(hasTimes);
  const [end] = series
    .map(endOf)
    .filter((one) => one.atMs < atMs)
    .toSorted((a, b) => b.atMs - a.atMs);
  const nextMs = Math.min(
    ...series.map(({ metadata }) => Date.parse(metadata.startedAt)).filter((ms) => ms > atMs),
  );
  const [before] = histories
    .flatMap(({ backups }) => backups.filter(isIntact))
    .filter(({ metadata }) => Date.parse(metadata.savedAt) <= atMs)
    .toSorted((a, b) => Date.parse(b.metadata.savedAt) - Date.parse(a.metadata.savedAt));
  const near = [
    ...(end === undefined ? [] : [`before it ${timeOf(end.atMs)}, revision ${end.revision}`]),
    ...(nextMs === Infinity ? [] : [`after it ${timeOf(nextMs)}`]),
    ...(before === undefined ? [] : [`the last backup before it is ${before.name}`]),
    ...(end !== undefined && nextMs === Infinity ? ['--latest takes everything there is'] : []),
  ];
  return `no changes were kept at ${timeOf(atMs)}; the nearest: ${near.join('; ') || 'none'}`;
}
