/**
 * Decides where `backup stream` resumes: in the last series of the cluster's history, or in a new
 * series.
 *
 * A history is one unbroken sequence of a cluster's revisions; a restore begins a new one. A series
 * is a gapless sequence of change files within one history.
 */

import type { Position, SeriesEnded } from '../../client/change-feed.ts';
import type { AccessFile } from '../destination/access-names.ts';
import { type Backup, DamagedBackup, isIntact } from '../destination/backups.ts';
import { timeText } from '../destination/metadata.ts';
import { formatJson, type Mark } from '../destination/record.ts';
import { endOf, type Series, type SeriesMetadata, seriesSuffix } from '../destination/series.ts';
import { readChanges } from '../format/changes-file.ts';
import { readCatalog } from '../history/catalog.ts';
import type { History } from '../history/histories.ts';
import { begin, identify, marksOf } from '../history/identify.ts';
import { filesOf, spansWith } from '../history/reach.ts';
import type { MemberProbe } from '../source/source.ts';
import type { Work } from '../work/work.ts';
import type { MemberChoice } from './member-choice.ts';

export type Started = {
  readonly name: string;
  readonly metadata: SeriesMetadata & { readonly history: string };
  readonly position: Position;
  /** The latest time that the series has so far. */
  readonly fromMs: number;
  readonly marks: readonly Mark[];
  /**
   * Set if no stored backup can be restored up to `position`. The new changes are then useless
   * until a backup is saved.
   */
  readonly needsSnapshot: boolean;
  /** The files of users and roles in the history, including those of other series. */
  readonly accessFiles: readonly AccessFile[];
  /** Whether an earlier stream stored the changes up to the position without checking the users. */
  readonly isUnchecked: boolean;
};

/** How the last series of this process ended. */
export type Before = { readonly history: string; readonly end: SeriesEnded };

export async function startSeries(
  work: Work,
  members: MemberChoice,
  before: Before | undefined,
): Promise<Started> {
  const look = async () => ({ catalog: await readCatalog(work.store), seen: await members.look() });
  const left = before?.end.hasDiverged === true ? before.history : undefined;
  const { catalog, seen, found } = await identify(work, look, left);
  const history = await begin(work, catalog, found);
  if (history === undefined) throw new Error('another program began a history at the same time');
  const oldest = before?.history === history.id ? before.end.compactRevision : 0;
  const last = history.series.findLast(({ files }) => files.length > 0);
  const stored = await storedPosition(work, last).catch((error: Error) => {
    if (!(error instanceof DamagedBackup)) throw error;
    return error;
  });
  const isDamaged = stored instanceof DamagedBackup;
  const reason = isDamaged ? stored.message : (before?.end.message ?? '');
  const resumed =
    !isDamaged && stored !== undefined && stored.revision >= oldest ? stored : undefined;
  const intact = history.backups.filter(isIntact);
  const base =
    resumed || isDamaged
      ? undefined
      : intact.findLast(({ metadata }) => metadata.revision >= oldest);
  const revision = resumed?.revision ?? base?.metadata.revision ?? seen.revision;
  const spanFrom = spansWith(isDamaged ? [] : filesOf(history));
  const leadsThere = (backup: Backup): boolean => spanFrom(backup).last >= revision;
  const start = {
    marks: [...marksOf(history), seen.mark],
    needsSnapshot: !intact.some(leadsThere),
    accessFiles: history.series.flatMap(({ access }) => access),
    isUnchecked: resumed !== undefined && (last?.metadata.access?.checkedRevision ?? 0) < revision,
  };
  if (last !== undefined && resumed !== undefined && canResume(work, last, revision)) {
    const { site, protections = last.metadata.protections } = work;
    const metadata = { ...last.metadata, history: history.id, mark: seen.mark, site, protections };
    await work.store.removeUnfinished(last.name);
    return { ...start, name: last.name, metadata, position: resumed, fromMs: endOf(last).atMs };
  }
  const position = { revision, changes: resumed?.changes, isStored: false, completeMs: undefined };
  const about = { firstRevision: revision, base: base?.name ?? '', reason };
  const { name, metadata } = await createSeries(work, history, seen, about);
  return { ...start, name, metadata, position, fromMs: Date.parse(metadata.startedAt) };
}

/**
 * Returns where a series ends. If its files are encrypted, the stream cannot read the last changes
 * to compare them with the cluster's.
 */
async function storedPosition(
  work: Work,
  series: Series | undefined,
): Promise<Position | undefined> {
  const file = series?.files.reduce((most, one) => (one.last > most.last ? one : most));
  if (series === undefined || file === undefined) return undefined;
  const isPlain = series.metadata.recipients === undefined;
  const contents = isPlain ? await readChanges(work, { ...file, recipients: [] }) : undefined;
  const changes = contents?.changes.filter(({ modRevision }) => modRevision === file.last);
  // Take the time from the metadata and not from the last change. That change may have arrived
  // late, and then does not show when the stream last kept up.
  const { completeAt, startedAt } = series.metadata;
  const completeMs = completeAt === startedAt ? undefined : Date.parse(completeAt);
  return { revision: file.last, changes, isStored: true, completeMs };
}

/**
 * A series can be resumed only with the same encryption keys, without a gap in its revisions, and
 * if the clock has not gone back.
 */
function canResume({ clock, encryption }: Work, series: Series, revision: number): boolean {
  const keysOf = (keys: readonly string[] = []): string => keys.toSorted().join();
  const end = endOf(series);
  const hasSameKeys = keysOf(series.metadata.recipients) === keysOf(encryption.recipients);
  return hasSameKeys && end.revision === revision && end.atMs <= clock.wallMs();
}

async function createSeries(
  { store, clock, encryption, site, protections, stop }: Work,
  { id: history, clusterId }: History,
  { mark }: MemberProbe,
  about: Pick<SeriesMetadata, 'firstRevision' | 'base' | 'reason'>,
): Promise<Pick<Started, 'name' | 'metadata'>> {
  const { recipients } = encryption;
  const format =
    recipients.length > 0 ? ({ format: 2, recipients } as const) : ({ format: 1 } as const);
  const names = (await store.list()).map(({ name }) => name);
  for (;;) {
    const startedAt = new Date(clock.wallMs()).toISOString();
    const name = timeText(Date.parse(startedAt)).replaceAll(':', '');
    const complete = { completeAt: startedAt, completeRevision: about.firstRevision };
    const metadata = {
      ...format,
      clusterId,
      history,
      startedAt,
      ...about,
      ...complete,
      mark,
      site,
      protections,
    };
    // The clock may have been set back to a second that was used before. Files of that second may
    // exist even if their metadata is lost.
    const isFree = !names.some((one) => one.startsWith(`${name}.`));
    if (isFree && (await store.create(name + seriesSuffix, formatJson(metadata))))
      return { name, metadata };
    await clock.after(1_000, stop);
  }
}
