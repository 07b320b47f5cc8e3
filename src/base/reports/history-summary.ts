import { maybeSite } from './backup-site.ts';

/**
 * Describes one history in a folder or bucket of backups. A history is one unbroken sequence of a
 * cluster's revisions; a restore begins a new one. Fields may be added, but never changed or
 * removed.
 */
export type HistorySummary = {
  /** The value for `backup restore --history`. A later history has a greater ID. */
  readonly id: string;
  readonly clusterID: string;
  /**
   * How the history began: `founded` (empty), `restored`, `moved` (restored from one key prefix of
   * another cluster), `forced` (as by `--force-new-cluster`) or `unknown`.
   */
  readonly began: string;
  /** The last stored revision, and the time up to which its changes are known. */
  readonly revision: number;
  readonly time: string;
  /**
   * Set if a later history has replaced this one, or a person has marked it as not to be restored
   * (`backup give-up`).
   */
  readonly isGivenUp?: boolean;
  /** The time at which a person gave it up. */
  readonly givenUpAt?: string;
  /** Set while this history and a history of another cluster are both growing. */
  readonly isConcurrent?: boolean;
  /** The namespace and name of its cluster (backup-site.ts). */
  readonly site?: string;
  /**
   * The cluster that this history's keys were moved out of, if that cluster backs up to the same
   * folder or bucket.
   */
  readonly movedFrom?: string;
};

export function isHistoryId(text: unknown): text is string {
  return typeof text === 'string' && /^\d{4}[0-9a-f]{4}$/.test(text);
}

/** This many histories fit into a container's termination message, beside the rest of a report. */
export const reportedHistoriesMax = 8;

/** Copies only the known fields of the valid entries, because the writer may run any image. */
export function readHistories(value: unknown): readonly HistorySummary[] | undefined {
  if (!Array.isArray(value)) return undefined;
  const isWord = (text: unknown) => typeof text === 'string' && /^[\w.:-]{1,32}$/.test(text);
  return value.slice(-reportedHistoriesMax).flatMap((one: HistorySummary | null) => {
    if (!one || ![one.id, one.clusterID, one.began, one.time].every(isWord)) return [];
    const { id, clusterID, began, revision, time, isGivenUp, givenUpAt, isConcurrent } = one;
    if (!Number.isSafeInteger(revision)) return [];
    const site = maybeSite(one.site);
    return {
      id,
      clusterID,
      began,
      revision,
      time,
      ...(isGivenUp === true && { isGivenUp }),
      ...(givenUpAt !== undefined && isWord(givenUpAt) && { givenUpAt }),
      ...(isConcurrent === true && { isConcurrent }),
      ...(site !== undefined && { site }),
      ...(one.movedFrom !== undefined && isWord(one.movedFrom) && { movedFrom: one.movedFrom }),
    };
  });
}

/**
 * Returns a text such as `cluster c1 (history 0001ab3f, began empty), to revision 7 of
 * 2026-12-23T13:00:00Z`.
 */
export function describeHistory(history: HistorySummary, end = 'to'): string {
  const seconds = history.time.replace(/\.\d+Z$/, 'Z');
  return `${nameCluster(history)}, ${end} revision ${history.revision} of ${seconds}`;
}

/** The part of the description that does not change with every write. */
export function nameCluster(history: HistorySummary): string {
  const { id, clusterID, began, site, isGivenUp, givenUpAt } = history;
  const facts = [
    id !== '' && `history ${id}`,
    site && `in ${site}`,
    beginnings.get(began),
    isGivenUp && (givenUpAt ? 'given up' : 'given up for a later one'),
  ].filter(Boolean);
  return `cluster ${clusterID}${facts.length === 0 ? '' : ` (${facts.join(', ')})`}`;
}

export const beginnings: ReadonlyMap<string, string> = new Map([
  ['founded', 'began empty'],
  ['restored', 'restored'],
  ['moved', 'began with one prefix'],
  ['forced', 'forced as a new cluster'],
]);
