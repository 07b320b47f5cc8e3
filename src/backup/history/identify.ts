/**
 * Finds the history of a running cluster, and begins a new history if the cluster has none. A
 * history is one unbroken sequence of a cluster's revisions; a restore begins a new one. In doubt,
 * a new history is begun. That only makes a later restore ask which history to take, while a wrong
 * guess would restore the wrong data.
 *
 * The evidence is of three kinds:
 * - An origin is what an etcd-ts member records when its data directory is made: an id, and a kind
 *   such as `founded` or `restored`.
 * - A mark is stored with each backup. It has the cluster's revision, term and origins.
 * - The HashKV of a backup can be compared with the member's at the same revision.
 */
import { isIntact } from '../destination/backups.ts';
import {
  formatJson,
  type HistoryRecord,
  historyId,
  type Mark,
  recordName,
} from '../destination/record.ts';
import type { Store } from '../destination/store.ts';
import type { MemberProbe } from '../source/source.ts';
import type { Work } from '../work/work.ts';
import type { Catalog } from './catalog.ts';
import { familyOf } from './families.ts';
import { emptyHistory, endsOf, type History } from './histories.ts';

/**
 * How many backups are compared by hash in search of the history that a new one branched from. Each
 * comparison makes the member read all its keys.
 */
const parentTriesMax = 4;
/**
 * How long `identify` waits for the founder, the cluster's first member. This is time enough for a
 * pod to be replaced. A member that stays down must not prevent backups.
 */
const founderWait = { msMax: 120_000, pauseMs: 5_000 };

/**
 * The stored histories, and what a member says now. `catalog` must be read first, or it may have
 * revisions that are newer than the member's answer.
 */
type Look = { readonly catalog: Catalog; readonly seen: MemberProbe };

/**
 * Finds the cluster's history, or returns the record for a new history. `left` names a history that
 * the cluster is known to have left.
 *
 * After a restore, only the founder's origin names the history that was restored, and the operator
 * restarts the founder once. A record that is written during that restart would name no parent
 * history, and later restores could not tell that it continues the old one. So this function waits
 * for the founder.
 */
export async function identify(
  { clock, stop, say }: Work,
  look: () => Promise<Look>,
  left?: string,
): Promise<Look & { readonly found: History | HistoryRecord }> {
  let now = await look();
  const found = await identifyBy(now, left);
  const isOrphan = !('backups' in found) && found.began === 'unknown' && !found.parent;
  const mayLearn = ({ catalog, seen }: Look): boolean =>
    catalog.histories.length > 0 &&
    seen.lacksOrigins &&
    seen.origins.every(({ kind }) => kind === 'unknown');
  if (!isOrphan || !mayLearn(now)) return { ...now, found };
  say('waiting up to two minutes for a member that may know which backup this cluster continues');
  const endMs = clock.monotonicMs() + founderWait.msMax;
  while (mayLearn(now) && clock.monotonicMs() < endMs) {
    await clock.after(founderWait.pauseMs, stop);
    now = await look();
  }
  return { ...now, found: await identifyBy(now, left) };
}

async function identifyBy(
  { catalog: { histories, nextNumber }, seen }: Look,
  left: string | undefined,
): Promise<History | HistoryRecord> {
  const { clusterId, mark } = seen;
  const own = histories.filter((one) => one.clusterId === clusterId);
  // A history that only a member without a quorum has written may come from a member that was left
  // behind, so it is tried last.
  const isDoubtful = (one: History): boolean => !isConfirmed(marksOf(one));
  const confirmed = own.filter((one) => !isDoubtful(one)).toReversed();
  for (const history of [...confirmed, ...own.slice(-1).filter(isDoubtful)]) {
    if (history.id !== left && (await isOf(history, seen))) return history;
  }
  const id = historyId(
    nextNumber,
    clusterId,
    ...Object.values(mark.origins).toSorted().slice(0, 1),
  );
  // Data that is put back from a copy of the disk still has the origin of the history in which it
  // was copied. That origin says nothing about how the new history began.
  const isCopy = sharesOrigin(own.filter((one) => !isDoubtful(one)).flatMap(marksOf), seen);
  const origins = isCopy ? [] : seen.origins;
  const origin = origins.find(({ kind }) => kind !== 'unknown');
  const { kind: began = 'unknown', bumpedRevision = 0, source = '' } = origin ?? {};
  const record = { format: 1, id, clusterId, began, replaces: {}, mark } as const;
  const bump = bumpedRevision > 0 && { bumpedRevision };
  if (began === 'moved') {
    const isShared = histories.some((one) => one.clusterId === source);
    return { ...record, ...bump, ...(isShared && { movedFrom: source }) };
  }
  const parent = began === 'founded' ? undefined : await parentOf(histories, { ...seen, origins });
  if (parent === undefined) return { ...record, ...bump };
  // A member without a quorum may only have been left behind, so its history replaces no other.
  const ids = seen.isCurrent ? [clusterId, parent.history.clusterId] : [];
  const { history, revision } = parent;
  const family = familyOf(histories, history);
  const replaces = endsOf(family.filter((one) => ids.includes(one.clusterId)));
  return { ...record, ...bump, parent: { history: history.id, revision }, replaces };
}

async function isOf(history: History, seen: MemberProbe): Promise<boolean> {
  const verdict = judge(marksOf(history), history.end, seen);
  if (verdict === 'other') return false;
  return (await sharesBackup(history, seen)) ?? verdict === 'same';
}

/** Judges the cluster against the marks of a history that has reached revision `end`. */
export function judge(
  marks: readonly Mark[],
  end: number,
  seen: MemberProbe,
): 'same' | 'other' | 'needs-proof' {
  if (contradicts(marks, end, seen)) return 'other';
  if (sharesOrigin(marks, seen)) return 'same';
  // If a member of this history had restored, moved or forced its data (as `--force-new-cluster`
  // does), the marks would have that member's origin. A founder's origin may be missing from them,
  // because the founder was down.
  const kinds = seen.origins.map(({ kind }) => kind);
  if (['restored', 'moved', 'forced'].some((kind) => kinds.includes(kind))) return 'other';
  // Go etcd has no origins. Once it has compacted, no hash can be compared either, so it is enough
  // that nothing contradicts the marks.
  return seen.isCurrent && isConfirmed(marks) && !kinds.includes('founded')
    ? 'same'
    : 'needs-proof';
}

function isConfirmed(marks: readonly Mark[]): boolean {
  return marks.some(({ term }) => term > 0);
}

/** Whether the cluster certainly belongs to another history than the marks do. */
export function contradicts(marks: readonly Mark[], end: number, seen: MemberProbe): boolean {
  const { origins } = seen.mark;
  const isRenewed = ([member, id]: [string, string]): boolean => {
    const before = marks.flatMap((mark) => mark.origins[member] ?? []);
    return before.length > 0 && !before.includes(id);
  };
  const renewed = Object.entries(origins)
    .filter(isRenewed)
    .map(([, id]) => id);
  const hasNewOrigin = seen.origins.some(
    ({ id, kind }) => renewed.includes(id) && kind !== 'unknown',
  );
  // A repaired member has a new data directory. That is no contradiction as long as another member
  // still has an origin from the marks.
  if (hasNewOrigin || (renewed.length > 0 && !sharesOrigin(marks, seen))) return true;
  // A member without a quorum may lag, so only the marks that it has passed count.
  const passed = marks.filter(({ revision }) => seen.isCurrent || revision < seen.revision);
  const wentBack = (mark: Mark): boolean =>
    seen.term < mark.term || seen.indexAheadMost < mark.indexAhead;
  return (seen.isCurrent && seen.revision < end) || passed.some(wentBack);
}

function sharesOrigin(marks: readonly Mark[], { mark }: MemberProbe): boolean {
  const pairs = Object.entries(mark.origins);
  return marks.some(({ origins }) => pairs.some(([member, id]) => origins[member] === id));
}

/** A placeholder for files of 0.2.0, which have no mark. It matches any cluster. */
const noMark: Mark = { revision: 0, term: 1, indexAhead: -Infinity, origins: {} };

export function marksOf({
  adopts,
  mark = adopts && noMark,
  backups,
  series,
}: History): readonly Mark[] {
  return [mark, ...[...backups, ...series].map(({ metadata }) => metadata.mark)].flatMap(
    (one) => one ?? [],
  );
}

/**
 * Compares the member's hash with that of the newest backup at or below its revision. Undefined if
 * the comparison proves nothing.
 */
async function sharesBackup(history: History, seen: MemberProbe): Promise<boolean | undefined> {
  const [metadata] = comparable(history, seen);
  return metadata && (await seen.hasHash(metadata));
}

/**
 * The backups whose hash can be compared, newest first. All empty clusters are alike, so revision 1
 * proves nothing.
 */
function comparable({ backups }: History, seen: MemberProbe) {
  return backups
    .filter((backup) => isIntact(backup) && backup.metadata.hasNoFigures !== true)
    .map(({ metadata }) => metadata)
    .filter(({ revision }) => revision > 1 && revision <= seen.revision)
    .toReversed();
}

type Parent = { readonly history: History; readonly revision: number };

async function parentOf(all: readonly History[], seen: MemberProbe): Promise<Parent | undefined> {
  for (const { kind, source, revision } of seen.origins) {
    const hasSource = (one: History): boolean =>
      kind === 'restored'
        ? one.id === source
        : marksOf(one).some(({ origins }) => Object.values(origins).includes(source));
    const history = all.findLast(hasSource);
    if (history !== undefined) return { history, revision };
  }
  const tries = all
    .flatMap((history) => comparable(history, seen).map((metadata) => ({ history, metadata })))
    .toSorted((a, b) => b.metadata.revision - a.metadata.revision);
  for (const { history, metadata } of tries.slice(0, parentTriesMax)) {
    if ((await seen.hasHash(metadata)) === true) return { history, revision: metadata.revision };
  }
  return undefined;
}

/**
 * Stores the record of a new history. Returns undefined if another program has taken its number,
 * and the caller then looks again.
 */
export async function begin(
  { store }: Work,
  catalog: Catalog,
  found: History | HistoryRecord,
): Promise<History | undefined> {
  await adoptOlder(store, catalog);
  if ('backups' in found) return found;
  const isOurs = await store.create(recordName(found.id), formatJson(found));
  return isOurs ? emptyHistory(found) : undefined;
}

/**
 * Stores records for the histories that were derived from files of 0.2.0. This must happen before
 * any of those files is removed.
 */
export async function adoptOlder(store: Store, { histories }: Catalog): Promise<void> {
  for (const { backups, series, end: _, givenUpMs: __, ...record } of histories) {
    if (record.adopts?.length !== 0) continue;
    const adopts = [...backups, ...series].map(({ name }) => name);
    await store.create(recordName(record.id), formatJson({ ...record, adopts }));
  }
}
