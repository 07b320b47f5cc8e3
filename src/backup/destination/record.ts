/**
 * A history is one unbroken sequence of a cluster's revisions; a restore begins a new one. Each
 * history has a record: a file such as `0002.history` in the destination, the folder or bucket of
 * the backups. A record is never changed or removed, so the numbers give the order of the histories
 * without any clock.
 */

import { createHash } from 'node:crypto';
import { isHistoryId } from '../../base/reports/history-summary.ts';

export type HistoryRecord = {
  readonly format: 1;
  /**
   * The history's number in four digits, and then four characters that distinguish it from the
   * histories of other destinations.
   */
  readonly id: string;
  readonly clusterId: string;
  /**
   * How the history began, such as `founded` or `restored`. This is the `kind` of its members'
   * origin, which an etcd-ts member records when its data directory is made.
   */
  readonly began: string;
  /**
   * The history that this one branched from. Both have the same data up to `revision`, and perhaps
   * beyond.
   */
  readonly parent?: { readonly history: string; readonly revision: number };
  /**
   * The ID of the cluster from which one prefix was restored to begin this history. Set only if
   * that cluster backs up to this destination too (families.ts).
   */
  readonly movedFrom?: string;
  /**
   * Set if the restore raised the revision to this value, like etcdutl's `--bump-revision`. The
   * revisions between the parent's revision and this one do not exist.
   */
  readonly bumpedRevision?: number;
  /**
   * The histories that this history replaces, each with its last revision at that time. A history
   * that has grown since belongs to a cluster that still runs.
   */
  readonly replaces: Readonly<Record<string, number>>;
  /**
   * The names of the backups and series of changes that belong to this history, although the
   * earlier release that wrote them named no history in their metadata.
   */
  readonly adopts?: readonly string[];
  readonly mark?: Mark;
};

/**
 * A fingerprint of a cluster's state, by which a later `backup save` or `backup stream` recognises
 * the cluster.
 */
export type Mark = {
  readonly revision: number;
  /** 0 if the member had no quorum. */
  readonly term: number;
  /**
   * A lower bound of the raft index minus the revision. No raft entry makes two revisions, so the
   * difference never falls within one history.
   */
  readonly indexAhead: number;
  /**
   * The id of each member's origin (see `began`), by member id. Empty for Go etcd, which records no
   * origins.
   */
  readonly origins: Readonly<Record<string, string>>;
};

export const recordSuffix = '.history';
const numberMax = 9_999;

export function historyId(number: number, ...seeds: readonly string[]): string {
  if (number > numberMax) throw new Error(`a destination holds at most ${numberMax} histories`);
  const hash = createHash('sha256').update(JSON.stringify(seeds)).digest('hex');
  return String(number).padStart(4, '0') + hash.slice(0, 4);
}

export function numberOf(id: string): number {
  return Number(id.slice(0, 4));
}

export function recordName(id: string): string {
  return id.slice(0, 4) + recordSuffix;
}

/** Formats one field per line, for human readers. */
export function formatJson(value: object): string {
  return `${JSON.stringify(value, null, 2)}\n`;
}

/** Returns no fields if the text is not a JSON object. Editors may have added a byte order mark. */
export function fieldsIn<T>(text: string | undefined): Partial<T> {
  try {
    return { ...(JSON.parse((text ?? '').trim()) as Partial<T> | null) };
  } catch {
    return {};
  }
}

/** Returns undefined if the text is not a history's record, or has an unknown format. */
export function maybeParseRecord(text: string | undefined): HistoryRecord | undefined {
  const record = fieldsIn<HistoryRecord>(text);
  const { format, id, clusterId, parent, replaces, adopts = [], mark } = record;
  const isWhole =
    format === 1 &&
    isHistoryId(id) &&
    typeof clusterId === 'string' &&
    (parent === undefined || (isHistoryId(parent?.history) && parent.history < id)) &&
    replaces instanceof Object &&
    Array.isArray(adopts) &&
    isMark(mark);
  return isWhole ? (record as HistoryRecord) : undefined;
}

/**
 * The metadata fields that backups and series of changes (series.ts) share. Earlier releases wrote
 * none of them.
 */
export type OfHistory = {
  readonly history?: string;
  readonly mark?: Mark;
  /** The cluster's namespace and name (base/reports/backup-site.ts). */
  readonly site?: string | undefined;
  /** The defaults that the cluster started with (base/reports/protections.ts). */
  readonly protections?: string | undefined;
  /** The public keys that its files are encrypted to. */
  readonly recipients?: readonly string[];
};

export function isOfHistory({ history, mark, recipients = [] }: OfHistory): boolean {
  return (
    (history === undefined || isHistoryId(history)) && isMark(mark) && Array.isArray(recipients)
  );
}

function isMark(mark: Mark | undefined): boolean {
  return mark === undefined || mark?.origins instanceof Object;
}
