/**
 * Decides from file names and metadata which revisions can be restored, and from what.
 *
 * A history is one unbroken sequence of a cluster's revisions; a restore begins a new one. It is
 * stored as backups (snapshots), and as series: gapless sequences of change files, which `backup
 * stream` writes.
 */
import { type Backup, isIntact } from '../destination/backups.ts';
import {
  byRevision,
  type ChangesFile,
  endOf,
  hasBegun,
  joined,
  type Span,
} from '../destination/series.ts';
import type { History } from './histories.ts';

/** A change file with what its series says about it. */
export type PlanFile = ChangesFile & {
  readonly recipients: readonly string[];
  /** Compaction may have removed changes of its first revision before the stream saw them. */
  readonly isFirstPartial: boolean;
};

/** A backup, and the change files that lead from it to a revision. */
export type RestorePlan = {
  readonly backup: Backup;
  /**
   * The files begin with the snapshot's own revision. Comparing that revision proves that the files
   * and the snapshot belong to the same history.
   */
  readonly files: readonly PlanFile[];
  /**
   * If undefined, the snapshot is restored as it is. It may have a few changes after its recorded
   * revision.
   */
  readonly toRevision: number | undefined;
};

export function filesOf({ series }: History): readonly PlanFile[] {
  return series
    .flatMap(({ metadata, files }) =>
      files.map((file) => ({
        ...file,
        recipients: metadata.recipients ?? [],
        isFirstPartial: file.first === metadata.firstRevision,
      })),
    )
    .toSorted(byRevision);
}

/** The files that lead from `from` towards `to`, as far as there are any. */
export function chainOf(
  files: readonly PlanFile[],
  from: number,
  to = Infinity,
): readonly PlanFile[] {
  const chain: PlanFile[] = [];
  let next = from;
  for (const file of files) {
    if (next > to || file.first > next) break;
    if (next > from ? !continuesAt(file, next) : file.last < next) continue;
    chain.push(file);
    next = file.last + 1;
  }
  return chain;
}

function continuesAt({ first, last, isFirstPartial }: PlanFile, next: number): boolean {
  return last >= next && !(isFirstPartial && first === next);
}

/**
 * Returns a function that gives the revisions which can be restored from a backup. The snapshot has
 * the revisions since its compaction, and a chain of change files adds the later revisions. Where a
 * chain ends does not depend on the backup that it starts from, so the ends are computed only once.
 */
export function spansWith(files: readonly PlanFile[]): (backup: Backup) => Span {
  /** For each file, the last revision of the chain that contains the file. */
  const ends = files.map(({ last }) => last);
  for (let at = files.length - 1; at >= 0; at -= 1) {
    const next = (ends[at] as number) + 1;
    for (let later = at + 1; (files[later]?.first ?? Infinity) <= next; later += 1) {
      if (!continuesAt(files[later] as PlanFile, next)) continue;
      ends[at] = ends[later] as number;
      break;
    }
  }
  let highest = 0;
  const highestSoFar = files.map(({ last }) => (highest = Math.max(highest, last)));
  return ({ metadata: { revision, compactRevision } }) => {
    const at = firstAtLeast(highestSoFar, revision);
    const hasChain = (files[at]?.first ?? Infinity) <= revision;
    return {
      first: Math.max(1, compactRevision),
      last: hasChain ? (ends[at] as number) : revision,
    };
  };
}

function firstAtLeast(sorted: readonly number[], wanted: number): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((sorted[middle] as number) < wanted) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** All revisions that can be restored, in order. */
export function reachOf(history: History): readonly Span[] {
  const spans = history.backups.filter(isIntact).map(spansWith(filesOf(history)));
  return joined(spans.filter(({ first, last }) => first <= last));
}

/**
 * The restore plans to a revision: first from the backups before it, the nearest first, and then
 * from the backups after it.
 */
export function plansTo(history: History, toRevision: number): readonly RestorePlan[] {
  const files = filesOf(history);
  const usable = history.backups.filter((backup) => {
    return isIntact(backup) && backup.metadata.compactRevision <= toRevision;
  });
  const before = usable.filter(({ metadata }) => metadata.revision < toRevision).toReversed();
  const after = usable.filter(({ metadata }) => metadata.revision >= toRevision);
  const spanFrom = spansWith(files);
  const forward = before
    .filter((backup) => spanFrom(backup).last >= toRevision)
    .map((backup) => ({
      backup,
      toRevision,
      // Computed on demand, because all chains together are long, and usually only the first plan
      // is used.
      get files() {
        return chainOf(files, backup.metadata.revision, toRevision);
      },
    }));
  const proof = chainOf(files, toRevision, toRevision);
  const cut = after.map((backup) => ({ backup, files: proof, toRevision }));
  // If the file that would prove the history cannot be used, a backup may be restored without it,
  // but only if the backup's metadata names its history.
  const unproved = after
    .filter(({ metadata }) => proof.length > 0 && metadata.history !== undefined)
    .map((backup) => ({ backup, files: [], toRevision }));
  return [...forward, ...cut, ...unproved];
}

/** The revisions that a series stored after an intact backup, and that cannot be restored now. */
export function missingIn(history: History): readonly Span[] {
  const bases = history.backups.filter((one) => isIntact(one) && one.metadata.isBehind !== true);
  const promised = history.series.filter(hasBegun).flatMap((series) => {
    const last = endOf(series).revision;
    const base = bases.find(({ metadata }) => metadata.revision >= series.metadata.firstRevision);
    const isWithin = base !== undefined && base.metadata.revision < last;
    return isWithin
      ? [{ first: Math.max(base.metadata.revision + 1, base.metadata.compactRevision), last }]
      : [];
  });
  const reach = reachOf(history);
  return joined(promised).flatMap((span) => without(span, reach));
}

function without({ first, last }: Span, others: readonly Span[]): readonly Span[] {
  const rest: Span[] = [];
  let next = first;
  for (const other of [...others, { first: last + 1, last }]) {
    const end = Math.min(other.first - 1, last);
    if (next <= end) rest.push({ first: next, last: end });
    next = Math.max(next, other.last + 1);
  }
  return rest;
}

/** The restore plans to the last revision of a history. */
export function plansToEnd(history: History): readonly RestorePlan[] {
  const whole = history.backups
    .filter((backup) => isIntact(backup) && backup.metadata.revision === history.end)
    .toReversed()
    .map((backup) => ({ backup, files: [], toRevision: undefined }));
  const others = plansTo(history, history.end);
  return [...whole, ...others.filter(({ backup }) => backup.metadata.revision < history.end)];
}

export function spanText({ first, last }: Span): string {
  return first === last ? `revision ${first}` : `revisions ${first} to ${last}`;
}

/** Why a revision cannot be restored, and which ones near it can. */
export function unreachableMessage(spans: readonly Span[], revision: number): string {
  const before = spans.findLast(({ last }) => last < revision)?.last;
  const after = spans.find(({ first }) => first > revision)?.first;
  const what = `revision ${revision} cannot be restored`;
  if (before === undefined && after === undefined) return `${what}: there is no intact backup`;
  if (after === undefined) return `${what}: the last one that can is ${before}`;
  if (before === undefined) return `${what}: the first one that can is ${after}`;
  const missing = `the changes of revisions ${before + 1} to ${after - 1} are missing`;
  return `${what}: ${missing}; the nearest ones that can are ${before} and ${after}`;
}
