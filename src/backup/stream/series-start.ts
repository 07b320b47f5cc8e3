/** Decides where a stream goes on: in the last series of the cluster's history, or in a new one. */
import { type Backup, DamagedBackup, isSound } from '../backups.ts';
import { readCatalog } from '../history/catalog.ts';
import type { History } from '../history/histories.ts';
import { begin, identify, marksOf } from '../history/identify.ts';
import { filesOf, spanFrom } from '../history/reach.ts';
import { formatJson, type Mark } from '../history/record.ts';
import { timeText } from '../note.ts';
import type { MemberProbe } from '../source.ts';
import type { Work } from '../work.ts';
import type { Position, SeriesEnded } from './change-feed.ts';
import { readChanges } from './changes-file.ts';
import type { MemberChoice } from './member-choice.ts';
import { endOf, type Series, type SeriesNote, seriesSuffix } from './series.ts';

export type Started = {
  readonly name: string;
  readonly note: SeriesNote & { readonly history: string };
  readonly position: Position;
  /** The series has no later time so far. */
  readonly fromMs: number;
  readonly marks: readonly Mark[];
  /** No stored backup leads to the position, so the changes are useless until one is saved. */
  readonly needsSnapshot: boolean;
};

/** How the last series of this process ended. */
export type Before = { readonly history: string; readonly end: SeriesEnded };

export async function startSeries(
  work: Work,
  members: MemberChoice,
  before: Before | undefined,
): Promise<Started> {
  const catalog = await readCatalog(work.store);
  const seen = await members.look();
  const left = before?.end.hasParted === true ? before.history : undefined;
  const history = await begin(work, catalog, await identify(catalog, seen, left));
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
  const sound = history.backups.filter(isSound);
  const base =
    resumed || isDamaged ? undefined : sound.findLast(({ note }) => note.revision >= oldest);
  const revision = resumed?.revision ?? base?.note.revision ?? seen.revision;
  const files = isDamaged ? [] : filesOf(history);
  const leadsThere = (backup: Backup): boolean => spanFrom(files, backup).last >= revision;
  const start = { marks: [...marksOf(history), seen.mark], needsSnapshot: !sound.some(leadsThere) };
  if (last !== undefined && resumed !== undefined && mayGoOn(work, last, revision)) {
    const note = { ...last.note, history: history.id, mark: seen.mark };
    await work.store.removeUnfinished(last.name);
    return { ...start, name: last.name, note, position: resumed, fromMs: endOf(last).atMs };
  }
  const position = { revision, changes: resumed?.changes, isStored: false, completeMs: undefined };
  const about = { firstRevision: revision, base: base?.name ?? '', reason };
  const { name, note } = await createSeries(work, history, seen, about);
  return { ...start, name, note, position, fromMs: Date.parse(note.startedAt) };
}

/** Where a series ends. Without the key, the last changes cannot be compared with the cluster's. */
async function storedPosition(
  work: Work,
  series: Series | undefined,
): Promise<Position | undefined> {
  const file = series?.files.reduce((most, one) => (one.last > most.last ? one : most));
  if (series === undefined || file === undefined) return undefined;
  const isPlain = series.note.recipients === undefined;
  const contents = isPlain ? await readChanges(work, { ...file, recipients: [] }) : undefined;
  const changes = contents?.changes.filter(({ modRevision }) => modRevision === file.last);
  // A late change says nothing about when the stream last kept up, so the note has to.
  const { completeAt, startedAt } = series.note;
  const completeMs = completeAt === startedAt ? undefined : Date.parse(completeAt);
  return { revision: file.last, changes, isStored: true, completeMs };
}

/** A series has one set of keys, no hole, and no time twice. */
function mayGoOn({ clock, encryption }: Work, series: Series, revision: number): boolean {
  const keysOf = (keys: readonly string[] = []): string => keys.toSorted().join();
  const end = endOf(series);
  const hasSameKeys = keysOf(series.note.recipients) === keysOf(encryption.recipients);
  return hasSameKeys && end.revision === revision && end.atMs <= clock.wallMs();
}

async function createSeries(
  { store, clock, encryption, stop }: Work,
  { id: history, clusterId }: History,
  { mark }: MemberProbe,
  about: Pick<SeriesNote, 'firstRevision' | 'base' | 'reason'>,
): Promise<Pick<Started, 'name' | 'note'>> {
  const { recipients } = encryption;
  const format =
    recipients.length > 0 ? ({ format: 2, recipients } as const) : ({ format: 1 } as const);
  const names = (await store.list()).map(({ name }) => name);
  for (;;) {
    const startedAt = new Date(clock.wallMs()).toISOString();
    const name = timeText(Date.parse(startedAt)).replaceAll(':', '');
    const complete = { completeAt: startedAt, completeRevision: about.firstRevision };
    const note = { ...format, clusterId, history, startedAt, ...about, ...complete, mark };
    // A clock may give a second twice, and the files of that time may have lost their note.
    const isFree = !names.some((one) => one.startsWith(`${name}.`));
    if (isFree && (await store.create(name + seriesSuffix, formatJson(note))))
      return { name, note };
    await clock.after(1_000, stop);
  }
}
