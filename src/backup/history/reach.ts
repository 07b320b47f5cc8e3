/** Decides from file names and metadata which revisions can be restored, and from what. */
import { type Backup, isIntact } from '../destination/backups.ts';
import {
  byRevision,
  type ChangesFile,
  endOf,
  hasBegun,
  joined,
  type Span,
} from '../stream/series.ts';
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
  /** They share a revision with the snapshot, which proves that both are of one history. */
  readonly files: readonly PlanFile[];
  /** Undefined: the snapshot as it is, which may have a few changes after its recorded revision. */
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
    if (file.last < next || (file.isFirstPartial && file.first === next && next > from)) continue;
    chain.push(file);
    next = file.last + 1;
  }
  return chain;
}

/** A snapshot has the revisions since its compaction, and its changes those after it. */
export function spanFrom(files: readonly PlanFile[], { metadata }: Backup): Span {
  const { revision, compactRevision } = metadata;
  const last = chainOf(files, revision).at(-1)?.last ?? revision;
  return { first: Math.max(1, compactRevision), last };
}

/** All revisions that can be restored, in order. */
export function reachOf(history: History): readonly Span[] {
  const files = filesOf(history);
  const spans = history.backups.filter(isIntact).map((backup) => spanFrom(files, backup));
  return joined(spans.filter(({ first, last }) => first <= last));
}

/** The restore plans to a revision: from the nearest backup before it, then from those after it. */
export function plansTo(history: History, toRevision: number): readonly RestorePlan[] {
  const files = filesOf(history);
  const usable = history.backups.filter((backup) => {
    return isIntact(backup) && backup.metadata.compactRevision <= toRevision;
  });
  const before = usable.filter(({ metadata }) => metadata.revision < toRevision).toReversed();
  const after = usable.filter(({ metadata }) => metadata.revision >= toRevision);
  const forward = before
    .map((backup) => ({ backup, files: chainOf(files, backup.metadata.revision, toRevision) }))
    .filter((plan) => (plan.files.at(-1)?.last ?? 0) >= toRevision);
  const proof = chainOf(files, toRevision, toRevision);
  const cut = after.map((backup) => ({ backup, files: proof }));
  // Only a backup that names its history can do without the proof.
  const unproved = after
    .filter(({ metadata }) => proof.length > 0 && metadata.history !== undefined)
    .map((backup) => ({ backup, files: [] }));
  return [...forward, ...cut, ...unproved].map((plan) => ({ ...plan, toRevision }));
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
  return joined(promised).flatMap((span) => without(span, reachOf(history)));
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
