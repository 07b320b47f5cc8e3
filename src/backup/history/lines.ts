/**
 * Decides which histories are current, and which clusters run side by side. No I/O.
 *
 * A history is one unbroken sequence of a cluster's revisions; a restore begins a new one. A
 * history is current if it is a candidate for a restore of the latest data. A site is a cluster's
 * namespace and name. A stream is the process `backup stream`, which watches a cluster and stores
 * its changes.
 *
 * A restored cluster continues the history that it was restored from. A restore that is only a
 * drill looks just like a real one, except that the original cluster lives on. So a history of
 * another cluster counts as replaced only if it seems to have ended.
 */
import { maybeSite } from '../../base/reports/backup-site.ts';
import { endOf } from '../destination/series.ts';
import { familyOf } from './families.ts';
import type { History } from './histories.ts';

const minuteMs = 60_000;
/** A snapshot's time has whole seconds. */
const roundingMs = 1_000;
/** An idle stream records its time every 15 minutes. */
const silenceMsMin = 20 * minuteMs;
/**
 * How long a cluster may store nothing and still count as running, if it has too few snapshots to
 * show their interval: a day, plus time for the backup.
 */
const silenceMsDefault = 26 * 60 * minuteMs;

/**
 * The histories that hold data, and were neither replaced nor given up with `backup give-up`. If
 * there are several, a restore has to ask which one to take. `site` is the site of the cluster that
 * asks.
 */
export function currentOf(histories: readonly History[], site?: string): readonly History[] {
  const kept = histories.filter(({ end, givenUpMs }) => end > 0 && givenUpMs === undefined);
  // `inLine` also gets the ancestors of the kept histories. An ancestor counts even if it was given
  // up, or the histories that it replaced would be current again.
  const inLine = new Set(kept.map(({ id }) => id));
  for (const { id, parent } of histories.toReversed()) {
    if (parent !== undefined && inLine.has(id)) inLine.add(parent.history);
  }
  const successors = histories.filter(({ id }) => inLine.has(id));
  return kept.filter((one) => !successors.some((other) => replaces(other, one, site)));
}

/**
 * Like `currentOf`, but ignores that a person has given histories up. This is for a request that
 * names these histories, and for retention, because giving a history up removes no data.
 */
export function currentAmong(histories: readonly History[]): readonly History[] {
  const undecided = histories.map((one) => ({ ...one, givenUpMs: undefined }));
  const ids = currentOf(undecided).map(({ id }) => id);
  return histories.filter(({ id }) => ids.includes(id));
}

function replaces(newer: History, older: History, site: string | undefined): boolean {
  const isSameCluster = newer.clusterId === older.clusterId;
  // A history at revision 1 was never written to. Any later history of its cluster replaces it, and
  // it replaces no other.
  if (older.end === 1 && isSameCluster) return newer.id > older.id && newer.end > 0;
  if (newer.end === 1 || (newer.replaces[older.id] ?? 0) < older.end) return false;
  if (isSameCluster) return true;
  if (hasOutlived(older, newer)) return false;
  if (siteOf(older) === siteOf(newer)) return true;
  // A copy at another site never takes the place of the data of the site that asks.
  if (site !== undefined && siteOf(older) === site) return false;
  // A cluster at another site has replaced the older one only if that is known to have ended.
  // Between snapshots a cluster stores nothing anyway, so only the silence of a stream shows that.
  const hasAll = newer.parent?.history !== older.id || newer.parent.revision >= older.end;
  return hasAll && isStreamed(older);
}

/**
 * Whether this history's cluster and another cluster have stored data during the same period, and
 * both still store data.
 */
export function isConcurrent(all: readonly History[], history: History, nowMs: number): boolean {
  const overlaps = (other: History): boolean =>
    other.clusterId !== history.clusterId &&
    (other.id < history.id ? hasOutlived(other, history) : hasOutlived(history, other));
  if (!isLive(history, nowMs)) return false;
  return familyOf(all, history).some((other) => overlaps(other) && isLive(other, nowMs));
}

/**
 * Whether `older` still stored data after the other history had begun. This compares the clocks of
 * two pods. If the older pod's clock is ahead, a restore only has to ask which history to take.
 */
function hasOutlived(older: History, { backups, series }: History): boolean {
  const firstMs = Math.min(
    ...backups.map(({ metadata }) => Date.parse(metadata.savedAt)),
    ...series.map(({ metadata }) => Date.parse(metadata.startedAt)),
  );
  return lastStoredMs(older) > firstMs + roundingMs;
}

function isLive(history: History, nowMs: number): boolean {
  const { backups, givenUpMs = -Infinity } = history;
  const times = backups.map(({ metadata }) => Date.parse(metadata.savedAt));
  // A manual backup shortens one interval, so the longest of the last few intervals counts.
  const intervals = times.slice(1).map((ms, at) => ms - (times[at] ?? ms));
  const usualMs = intervals.length > 1 ? 2 * Math.max(...intervals.slice(-4)) : silenceMsDefault;
  const silenceMs = isStreamed(history) ? silenceMsMin : Math.max(silenceMsMin, usualMs);
  return lastStoredMs(history) > Math.max(givenUpMs, nowMs - silenceMs);
}

/** Whether a stream still ran at about the time of the history's last snapshot, or later. */
function isStreamed(history: History): boolean {
  const last = history.series.at(-1);
  return last !== undefined && endOf(last).atMs > lastStoredMs(history) - silenceMsMin;
}

export function lastStoredMs({ backups, series }: History): number {
  return Math.max(
    ...backups.slice(-1).map(({ metadata }) => Date.parse(metadata.savedAt)),
    ...series.slice(-1).map((one) => endOf(one).atMs),
  );
}

/** Undefined if the history was backed up without the operator, or by a release before 0.8. */
export function siteOf({ backups, series }: History): string | undefined {
  return maybeSite(
    [...series, ...backups].findLast(({ metadata }) => metadata.site)?.metadata.site,
  );
}
