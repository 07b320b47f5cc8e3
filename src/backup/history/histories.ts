/**
 * Groups backups and series into histories, and finds out what the histories share. No I/O.
 *
 * A history is one unbroken sequence of a cluster's revisions; a restore begins a new one. The
 * history that was restored is the parent of the new one. A series is a gapless sequence of change
 * files, which `backup stream` writes between snapshots.
 */
import { type Backup, isIntact } from '../destination/backups.ts';
import { type HistoryRecord, historyId, numberOf } from '../destination/record.ts';
import { endOf, hasBegun, type Series } from '../destination/series.ts';

export type History = HistoryRecord & {
  /** Sorted by revision. */
  readonly backups: readonly Backup[];
  /** Sorted by the revision at which they end. */
  readonly series: readonly Series[];
  /** The last revision that was stored, even if it cannot be restored now; 0 for none. */
  readonly end: number;
  /** When a person last marked this history as not to be restored (`backup give-up`). */
  readonly givenUpMs?: number | undefined;
};

type Found = {
  readonly records: readonly HistoryRecord[];
  readonly backups: readonly Backup[];
  readonly series: readonly Series[];
};

type Item = Backup | Series;
type Growing = HistoryRecord & { backups: Backup[]; series: Series[]; end: number };

/**
 * Returns the histories, oldest first. `taken` has the numbers of all history records, including
 * those that cannot be read.
 */
export function groupIntoHistories(found: Found, taken: readonly number[]): readonly History[] {
  const histories = new Map(found.records.map((one) => [one.id, emptyHistory(one)]));
  const adopted = new Map(
    found.records.flatMap(({ id, adopts = [] }) => adopts.map((name) => [name, id])),
  );
  const items = [...found.series, ...found.backups].toSorted(byTime);
  const known = items.flatMap(({ metadata }) => metadata.history ?? []);
  let number = Math.max(0, ...taken, ...known.map(numberOf));
  /** For each cluster, the history of its last item so far. */
  const current = new Map<string, string>();
  for (const item of items) {
    const { clusterId } = item.metadata;
    let id = item.metadata.history ?? adopted.get(item.name);
    if (id === undefined) {
      const before = histories.get(current.get(clusterId) ?? '');
      if (before !== undefined && continues(item, before)) id = before.id;
      else {
        number += 1;
        id = historyId(number, clusterId, item.name);
        histories.set(id, emptyHistory(guessedRecord(id, item, [...histories.values()])));
      }
    }
    // Only the record names the parent, so a history whose record is lost has none.
    const lost = { format: 1, id, clusterId, began: 'unknown', replaces: {} } as const;
    histories.set(id, add(histories.get(id) ?? emptyHistory(lost), item));
    current.set(clusterId, id);
  }
  return [...histories.values()]
    .map((history) => ({
      ...history,
      backups: history.backups.toSorted((a, b) => a.metadata.revision - b.metadata.revision),
      series: history.series.toSorted((a, b) => endOf(a).revision - endOf(b).revision),
    }))
    .toSorted((a, b) => (a.id < b.id ? -1 : 1));
}

export function emptyHistory(record: HistoryRecord): Growing {
  return { ...record, backups: [], series: [], end: 0 };
}

export function withItem(history: History, item: Item): History {
  return add({ ...history, backups: [...history.backups], series: [...history.series] }, item);
}

/**
 * Modifies `history` in place, because a copy for each of thousands of items takes quadratic time.
 */
function add(history: Growing, item: Item): Growing {
  if ('isWhole' in item) {
    history.backups.push(item);
    history.end = Math.max(history.end, item.metadata.revision);
  } else {
    history.series.push(item);
    history.end = Math.max(history.end, hasBegun(item) ? endOf(item).revision : 0);
  }
  return history;
}

/**
 * Orders items by time. Times have whole seconds, so ties are broken: a series that starts from an
 * existing backup (`base`) comes after a backup of the same second, and any other series comes
 * before it.
 */
function byTime(a: Item, b: Item): number {
  const timeOf = (item: Item): number =>
    'isWhole' in item
      ? Date.parse(item.metadata.savedAt)
      : Date.parse(item.metadata.startedAt) + (item.metadata.base === '' ? -0.5 : 0.5);
  return timeOf(a) - timeOf(b);
}

/**
 * Matches the reasons that release 0.2.0 gave for a new series when the cluster's revisions no
 * longer continued the stored ones.
 */
const otherRevisions = /is another one than before$|and was at \d+ before$/;

/**
 * Whether an item of release 0.2.0, whose metadata names no history, continues this history. Taken
 * in order of time, such items belong to one history for as long as their revisions rise.
 */
function continues(item: Item, { end, series }: History): boolean {
  if (!('isWhole' in item)) {
    const hasDiverged = series.length > 0 && otherRevisions.test(item.metadata.reason);
    return item.metadata.firstRevision >= end && !hasDiverged;
  }
  const { revision, savedAt } = item.metadata;
  const isDuring = (one: Series): boolean =>
    revision >= one.metadata.firstRevision && Date.parse(savedAt) <= endOf(one).atMs;
  return revision >= end || series.slice(-1).some(isDuring);
}

/**
 * Builds a record for files of 0.2.0. That release gave a series a base backup only after it had
 * compared the backup's hash with the cluster's, so the base proves the parent.
 */
function guessedRecord(id: string, item: Item, earlier: readonly History[]): HistoryRecord {
  const { clusterId } = item.metadata;
  const record = { format: 1, id, clusterId, began: 'unknown', replaces: {}, adopts: [] } as const;
  if ('isWhole' in item) return record;
  const { base, firstRevision: revision } = item.metadata;
  const parent = earlier.find(({ backups }) => backups.some(({ name }) => name === base));
  if (parent === undefined || revision <= 1) return record;
  const replaces = endsOf(earlier.filter((one) => one.clusterId === clusterId));
  return { ...record, parent: { history: parent.id, revision }, replaces };
}

export function endsOf(histories: readonly History[]): HistoryRecord['replaces'] {
  return Object.fromEntries(histories.map(({ id, end }) => [id, end]));
}

/** The last revision up to which `history` certainly has the data of the history `ancestor`. */
export function sharedWith(all: readonly History[], history: History, ancestor: string): number {
  let shared = Infinity;
  for (let at: History | undefined = history; at?.id !== ancestor; ) {
    const parent: History['parent'] = at?.parent;
    if (parent === undefined) return 0;
    shared = Math.min(shared, parent.revision);
    at = all.find(({ id }) => id === parent.history);
  }
  return shared;
}

/** Whether a newer history with an intact backup continues from this history's last revision. */
export function isContained(all: readonly History[], { id, end }: History): boolean {
  const newer = all.filter((one) => one.id > id && one.backups.some(isIntact));
  return newer.some((one) => Math.max(1, sharedWith(all, one, id)) >= end);
}

/**
 * The id of the history in which this revision of `history` was written: `history` itself or an
 * ancestor. Undefined if `history` has no such revision.
 */
export function historyOfRevision(
  all: readonly History[],
  history: History,
  revision: number,
): string | undefined {
  const { id, parent, bumpedRevision = 0, end } = history;
  if (parent === undefined || revision > parent.revision) {
    return revision >= bumpedRevision && revision <= end ? id : undefined;
  }
  const before = all.find((one) => one.id === parent.history);
  // The parent had every revision up to the branching point, even if they are no longer stored.
  return before
    ? historyOfRevision(all, { ...before, end: parent.revision }, revision)
    : parent.history;
}
