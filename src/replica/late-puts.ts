/** Nothing stops the source after a promotion, so a client that was left behind can still write. */
import { ChangeFeed, SeriesEnded } from '../backup/stream/change-feed.ts';
import { utf8Text } from '../base/bytes.ts';
import { printable } from '../base/text/printable.ts';
import { reachSource, type Sides } from './sides.ts';

export type LatePuts = {
  /** The source has been read up to here. */
  readonly revision: number;
  /** The first of them. Deletions do not count, because the source's leases expire. */
  readonly puts: readonly { readonly revision: number; readonly key: string }[];
  /** The source has compacted revisions that were never read. */
  readonly isUnknown: boolean;
};

const putsMax = 10;

/** Reads the source's changes after the revision `from`. Throws if it does not answer. */
export async function findLatePuts(sides: Sides, from: number): Promise<LatePuts> {
  const { source, clock } = sides;
  const { connection, revision } = await reachSource(sides);
  const puts: LatePuts['puts'][number][] = [];
  const failed = new AbortController();
  const stop = AbortSignal.any([sides.stop, failed.signal]);
  const position = { revision: from, changes: undefined, isStored: true, completeMs: undefined };
  const feed = new ChangeFeed(position, 0, {
    ...{ clock, stop, askMs: source.answerMs, frozenMs: source.answerMs },
    connect: () => Promise.resolve(connection),
    recognise: () => Promise.resolve(revision),
    troubled: (error) => failed.abort(error),
  });
  try {
    if (revision <= from) return { revision, puts, isUnknown: false };
    for await (const news of feed.news()) {
      for (const { key, modRevision, isDeleted } of news.kind === 'revision' ? news.changes : []) {
        if (!isDeleted && puts.length < putsMax)
          puts.push({ revision: modRevision, key: printable(utf8Text(key)) });
      }
      if (feed.revision >= revision || puts.length === putsMax) break;
    }
    stop.throwIfAborted();
    return { revision: feed.revision, puts, isUnknown: false };
  } catch (error) {
    if (!(error instanceof SeriesEnded)) throw error;
    return { revision, puts, isUnknown: true };
  } finally {
    connection.close();
  }
}

/** Undefined if there were none. */
export function latePutsText({ revision, puts, isUnknown }: LatePuts): string | undefined {
  const advice = 'Stop the source, and find the clients that still use it';
  if (puts.length > 0) {
    const listed = puts.map((put) => `${put.key} at revision ${put.revision}`).join(', ');
    const more = puts.length === putsMax ? ', and perhaps more' : '';
    return `the source took puts after the promotion, which this cluster lacks: ${listed}${more}. ${advice}`;
  }
  if (!isUnknown) return undefined;
  return `the source went on to revision ${revision} and has compacted, so it may have taken puts after the promotion. ${advice}`;
}
