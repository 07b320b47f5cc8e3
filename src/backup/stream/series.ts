/**
 * A series is a set of change files that cover one history without a gap.
 *
 *   2026-12-23T130000Z.stream                                            its note
 *   2026-12-23T130000Z.88121-88190.2026-12-23T130012.345Z.jsonl.gz      revisions, last time
 *
 * When a stream cannot go on where the last one stopped, it begins another series.
 */
import { maybeParseId } from '../../etcd/proto/ids.ts';
import type { Store } from '../store.ts';

export type SeriesNote = {
  readonly format: 1;
  readonly clusterId: string;
  readonly startedAt: string;
  /** The starting revision. Its changes may be missing if it was compacted. */
  readonly firstRevision: number;
  /** The backup at the starting revision; empty if one was saved after the series began. */
  readonly base: string;
  /** Why the previous series could not be continued; empty for the first. */
  readonly reason: string;
  /** At this time the cluster had no changes beyond `completeRevision`. */
  readonly completeAt: string;
  readonly completeRevision: number;
};

export type ChangesFile = {
  readonly name: string;
  readonly first: number;
  readonly last: number;
  /** When the last change was received. */
  readonly toMs: number;
  readonly bytes: number;
};

export type Series = {
  readonly name: string;
  readonly note: SeriesNote;
  /** Sorted by revision. A killed stream may have left overlapping files. */
  readonly files: readonly ChangesFile[];
};

export const seriesSuffix = '.stream';
const changesName = /^(.+Z)\.(\d+)-(\d+)\.(\d+-\d+-\d+T)(\d\d)(\d\d)(\d\d\.\d{3}Z)\.jsonl\.gz$/;

export function changesFileName(series: string, first: number, last: number, toMs: number): string {
  const time = new Date(toMs).toISOString().replaceAll(':', '');
  return `${series}.${first}-${last}.${time}.jsonl.gz`;
}

/** Lists the series, oldest first. */
export async function seriesIn(store: Store): Promise<readonly Series[]> {
  const stored = await store.list();
  const files = new Map<string, ChangesFile[]>();
  for (const { name, bytes } of stored) {
    const [, series, first, last, day, hour, minute, second] = changesName.exec(name) ?? [];
    if (series === undefined) continue;
    const toMs = Date.parse(`${day}${hour}:${minute}:${second}`);
    const known = files.get(series) ?? [];
    known.push({ name, first: Number(first), last: Number(last), toMs, bytes });
    files.set(series, known);
  }
  const names = stored
    .filter(({ name }) => name.endsWith(seriesSuffix))
    .map(({ name }) => name.slice(0, -seriesSuffix.length))
    .toSorted();
  const found: Series[] = [];
  for (const name of names) {
    const note = maybeParseSeriesNote((await store.readText(name + seriesSuffix)) ?? '');
    if (note === undefined) continue;
    const own = (files.get(name) ?? []).toSorted((a, b) => a.first - b.first || a.last - b.last);
    found.push({ name, note, files: own });
  }
  return found;
}

/** Returns the files that cover a revision range, or the first missing revision. */
export function filesFor(
  { files }: Series,
  from: number,
  to: number,
): readonly ChangesFile[] | { readonly missing: number } {
  const needed: ChangesFile[] = [];
  let next = from;
  for (const file of files) {
    if (next > to) break;
    if (file.last < next) continue;
    if (file.first > next) return { missing: next };
    needed.push(file);
    next = file.last + 1;
  }
  return next > to ? needed : { missing: next };
}

export type Span = { readonly first: number; readonly last: number };

/** Returns the gapless revision ranges; there are several only if files were lost. */
export function spansOf({ files }: Series): readonly Span[] {
  const spans: Span[] = [];
  for (const { first, last } of files) {
    const span = spans.at(-1);
    if (span === undefined || first > span.last + 1) spans.push({ first, last });
    else spans[spans.length - 1] = { first: span.first, last: Math.max(span.last, last) };
  }
  return spans;
}

export function formatSeriesNote(note: SeriesNote): string {
  return `${JSON.stringify(note, null, 2)}\n`;
}

/** Returns undefined if the text is not a note or has an unknown format. */
export function maybeParseSeriesNote(text: string): SeriesNote | undefined {
  let note: Partial<SeriesNote> | null;
  try {
    note = JSON.parse(text) as Partial<SeriesNote> | null;
  } catch {
    return undefined;
  }
  if (typeof note !== 'object' || note === null || note.format !== 1) return undefined;
  const times = [note.startedAt, note.completeAt];
  const revisions = [note.firstRevision, note.completeRevision];
  const isWhole =
    times.every((time) => typeof time === 'string' && !Number.isNaN(Date.parse(time))) &&
    revisions.every((revision) => Number.isSafeInteger(revision) && Number(revision) >= 0) &&
    typeof note.reason === 'string' &&
    typeof note.base === 'string' &&
    maybeParseId(note.clusterId ?? '') !== undefined;
  return isWhole ? (note as SeriesNote) : undefined;
}
