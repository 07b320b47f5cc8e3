import type { Clock } from '../../../base/clock.ts';
import type { PlacedCursor } from '../../../base/cursor.ts';
import type { Log } from '../../../base/log.ts';
import { type Progress, shownProgress } from '../../../base/progress.ts';
import { type BucketImport, placedEntries } from '../../state/apply/state-import.ts';
import type { BboltFile } from '../../storage/snap/bbolt-reader.ts';

/** Wraps the buckets so that importing them reports progress, in pages of the file. */
export function withProgress(
  file: BboltFile,
  source: BucketImport,
  progress: Progress,
): BucketImport {
  if (!progress.isShown) return source;
  const total = source.buckets().reduce((sum, name) => sum + file.leafPages(name), 0);
  progress.begin('reading the database', total, 'pages');
  return {
    buckets: () => source.buckets(),
    entries: (bucket) => source.entries(bucket),
    placed: (bucket) => new ReportingCursor(placedEntries(source, bucket), file, progress),
  };
}

class ReportingCursor implements PlacedCursor {
  readonly #inner: PlacedCursor;
  readonly #file: BboltFile;
  readonly #progress: Progress;

  constructor(inner: PlacedCursor, file: BboltFile, progress: Progress) {
    this.#inner = inner;
    this.#file = file;
    this.#progress = progress;
  }

  get bytes(): Uint8Array {
    return this.#inner.bytes;
  }

  get keyStart(): number {
    return this.#inner.keyStart;
  }

  get valueStart(): number {
    return this.#inner.valueStart;
  }

  get end(): number {
    return this.#inner.end;
  }

  next(): boolean {
    const before = this.#file.leafPagesRead;
    const hasEntry = this.#inner.next();
    const pages = this.#file.leafPagesRead - before;
    if (pages > 0) this.#progress.advance(pages);
    return hasEntry;
  }
}

/** Reports progress in the member's log every few seconds. */
export function loggedProgress(clock: Clock, log: Log): Progress {
  return shownProgress(clock, {
    firstMs: 5_000,
    everyMs: 5_000,
    show: ({ what, done, total, unit }) => log.info(what, { [unit]: done, [`of-${unit}`]: total }),
    hide: () => {},
  });
}
