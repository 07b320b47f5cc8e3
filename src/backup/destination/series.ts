/**
 * A series is a sequence of change files that `backup stream` has written. Its revisions have no
 * gap, and its times never go back. All its files belong to one history, that is, one unbroken
 * sequence of a cluster's revisions (record.ts). A series has one metadata file, and each change
 * file is named after its revisions and the time of its last change:
 *
 *     2026-12-23T130000Z.stream
 *     2026-12-23T130000Z.88121-88190.2026-12-23T130012.345Z.jsonl.gz
 */
import { maybeParseId } from '../../proto/ids.ts';
import type { AccessFile } from './access-names.ts';
import { encryptedSuffix } from './metadata.ts';
import { fieldsIn, isOfHistory, type OfHistory } from './record.ts';
import type { StoredFile } from './store.ts';

export type SeriesMetadata = OfHistory & {
  /** 2 for an encrypted series. */
  readonly format: 1 | 2;
  readonly clusterId: string;
  readonly startedAt: string;
  /** The starting revision. Its changes may be missing if it was compacted. */
  readonly firstRevision: number;
  /** The name of the backup that was taken at the starting revision, or empty if there is none. */
  readonly base: string;
  /** Why the previous series could not be continued; empty for the first. */
  readonly reason: string;
  /** At this time, every change of the cluster was stored, and `completeRevision` was the last. */
  readonly completeAt: string;
  readonly completeRevision: number;
  /** Absent until the stream has read the users once. */
  readonly access?: AccessCheck | undefined;
};

/**
 * When the stream last checked the cluster's users and roles. `file` names the file that has them
 * as they were then. It is absent if the cluster had never had any.
 */
export type AccessCheck = {
  readonly checkedAt: string;
  readonly checkedRevision: number;
  readonly file?: string | undefined;
};

export type ChangesFile = {
  readonly name: string;
  readonly series: string;
  readonly first: number;
  readonly last: number;
  /** When the last change was received. */
  readonly toMs: number;
  readonly bytes: number;
};

export type Series = {
  readonly name: string;
  readonly metadata: SeriesMetadata;
  /**
   * Sorted by revision. Files may overlap, after small files were merged or a stream was killed.
   */
  readonly files: readonly ChangesFile[];
  /** The files with the cluster's users and roles, in the order in which they were written. */
  readonly access: readonly AccessFile[];
};

export type Span = { readonly first: number; readonly last: number };

export const seriesSuffix = '.stream';
const changesName =
  /^(.+Z)\.(\d+)-(\d+)\.(\d+-\d+-\d+T)(\d\d)(\d\d)(\d\d\.\d{3}Z)\.jsonl\.(?:gz|zst\.age)$/;

export function changesFileName(
  { series, first, last, toMs }: Omit<ChangesFile, 'name' | 'bytes'>,
  isEncrypted: boolean,
): string {
  const time = new Date(toMs).toISOString().replaceAll(':', '');
  return `${series}.${first}-${last}.${time}.jsonl${isEncrypted ? encryptedSuffix : '.gz'}`;
}

/** The change files of a listing, by revision. */
export function changesFilesIn(stored: readonly StoredFile[]): readonly ChangesFile[] {
  const files = stored.flatMap(({ name, bytes }) => {
    const [, series, first, last, day, hour, minute, second] = changesName.exec(name) ?? [];
    const toMs = Date.parse(`${day}${hour}:${minute}:${second}`);
    if (series === undefined || Number.isNaN(toMs)) return [];
    return [{ name, series, first: Number(first), last: Number(last), toMs, bytes }];
  });
  return files.toSorted(byRevision);
}

/** Of two spans with the same first revision, the longer comes first. */
export function byRevision(a: Span, b: Span): number {
  return a.first - b.first || b.last - a.last;
}

/** Joins the spans that overlap or touch. */
export function joined(spans: readonly Span[]): readonly Span[] {
  const whole: Span[] = [];
  for (const { first, last } of spans.toSorted(byRevision)) {
    const span = whole.at(-1);
    if (span === undefined || first > span.last + 1) whole.push({ first, last });
    else whole[whole.length - 1] = { first: span.first, last: Math.max(span.last, last) };
  }
  return whole;
}

/**
 * The time and revision up to which the series was stored, whether or not files were lost since.
 */
export function endOf({ metadata, files }: Series): {
  readonly atMs: number;
  readonly revision: number;
} {
  return {
    atMs: files.reduce((most, { toMs }) => Math.max(most, toMs), Date.parse(metadata.completeAt)),
    revision: files.reduce((most, { last }) => Math.max(most, last), metadata.completeRevision),
  };
}

/** False for a series whose stream ended before it stored anything. */
export function hasBegun({ metadata, files }: Series): boolean {
  return files.length > 0 || metadata.completeRevision > metadata.firstRevision;
}

/**
 * Whether the series can map times to revisions. That is possible only once the stream has learned
 * whether the cluster was already past the starting revision when the series began.
 */
export function hasTimes(series: Series): boolean {
  const { firstRevision, startedAt, completeAt } = series.metadata;
  return endOf(series).revision > firstRevision || completeAt !== startedAt;
}

/** Returns undefined if the text is not metadata or has an unknown format. */
export function maybeParseSeriesMetadata(text: string | undefined): SeriesMetadata | undefined {
  const metadata = fieldsIn<SeriesMetadata>(text);
  if ((metadata.format !== 1 && metadata.format !== 2) || !isOfHistory(metadata)) return undefined;
  const { checkedAt = metadata.startedAt, checkedRevision = 0 } = metadata.access ?? {};
  const times = [metadata.startedAt, metadata.completeAt, checkedAt];
  const revisions = [metadata.firstRevision, metadata.completeRevision, checkedRevision];
  const isWhole =
    times.every((time) => typeof time === 'string' && !Number.isNaN(Date.parse(time))) &&
    revisions.every((revision) => Number.isSafeInteger(revision) && Number(revision) >= 0) &&
    typeof metadata.reason === 'string' &&
    typeof metadata.base === 'string' &&
    maybeParseId(metadata.clusterId ?? '') !== undefined;
  return isWhole ? (metadata as SeriesMetadata) : undefined;
}
