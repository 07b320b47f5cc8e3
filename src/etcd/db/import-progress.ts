import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { type Progress, shownProgress } from '../../base/progress.ts';
import type { BucketImport } from '../apply/state-transfer.ts';
import type { BboltFile } from '../snap/bbolt-reader.ts';

/** Wraps the buckets so that reading them reports progress, in pages of the file. */
export function withProgress(
  file: BboltFile,
  source: BucketImport,
  progress: Progress,
): BucketImport {
  if (!progress.isShown) return source;
  const total = source.buckets().reduce((sum, name) => sum + file.leafPages(name), 0);
  progress.begin('reading the database', total, 'pages');
  let read = file.leafPagesRead;
  // Not a generator, which would cost a restore several percent.
  const entries: BucketImport['entries'] = (bucket) => {
    const inner = source.entries(bucket)[Symbol.iterator]();
    const next = (): ReturnType<typeof inner.next> => {
      const step = inner.next();
      const now = file.leafPagesRead;
      if (now !== read) progress.advance(now - read);
      read = now;
      return step;
    };
    return { [Symbol.iterator]: () => ({ next }) };
  };
  return { buckets: () => source.buckets(), entries };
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
