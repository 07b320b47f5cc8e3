/** Resolves the target of a restore: a revision, a time, or the latest change. */
import type { Call, Flag } from '../../ctl/command.ts';
import { badArguments } from '../../ctl/failure.ts';
import { formatId, maybeParseId } from '../../etcd/proto/ids.ts';
import { backupsIn } from '../backups.ts';
import type { Location } from '../location.ts';
import type { Store } from '../store.ts';
import { readBytes } from '../store.ts';
import { decodeChanges } from './changes-file.ts';
import { endOf, isSound, type Kept, type Route, routesTo, unreachableWords } from './reach.ts';
import { type Series, seriesIn } from './series.ts';

export const targetFlags: readonly Flag[] = [
  { name: 'to-revision', type: 'integer', about: 'Restore to this revision' },
  { name: 'to-time', type: 'text', about: 'Restore to this time: 2026-12-23T13:00:00Z' },
  { name: 'latest', type: 'bool', about: 'Restore every change that "stream" has stored' },
  {
    name: 'cluster-id',
    type: 'text',
    about: 'Cluster id in hexadecimal, if the destination holds several clusters',
  },
];

export type Target = {
  readonly revision: number;
  /** Best first. The next route is tried if a backup belongs to another history. */
  readonly routes: readonly Route[];
  /** Set if the revision may be earlier than requested. */
  readonly warning: string | undefined;
};

/** Returns undefined if no target flag was given. Throws if the target is unreachable. */
export async function targetOf({ flags }: Call, at: Location): Promise<Target | undefined> {
  const given = ['to-revision', 'to-time', 'latest'].filter((name) => flags.isGiven(name));
  if (given.length > 1) throw badArguments(`say only one of --${given.join(' and --')}`);
  const timeText = flags.text('to-time');
  const timeMs = timeText === '' ? undefined : parseTime(timeText);
  const revision = flags.isGiven('to-revision') ? flags.number('to-revision') : undefined;
  if (revision !== undefined && revision < 1) throw badArguments('revisions begin with 1');
  if (revision === undefined && timeMs === undefined && !flags.isOn('latest')) return undefined;
  const kept = await keptOf(at, flags.text('cluster-id'));
  if (revision !== undefined) return targetAt(kept, revision);
  return timeMs === undefined ? latestOf(kept) : await targetAtTime(at.store, kept, timeMs);
}

/** Requires a time zone, because the machine's zone may not be the one the user meant. */
function parseTime(text: string): number {
  const isWhole = /^\d{4}-\d\d-\d\dT\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d)$/.test(text);
  const ms = isWhole ? Date.parse(text) : Number.NaN;
  if (!Number.isNaN(ms)) return ms;
  throw badArguments(`--to-time ${text} is not a time such as 2026-12-23T13:00:00Z`);
}

async function keptOf({ store, name }: Location, givenId: string): Promise<Kept> {
  const all = await backupsIn(store);
  const backups = name === undefined ? all : all.filter((backup) => backup.name === name);
  const ids = [...new Set(backups.map(({ note }) => note.clusterId))];
  const id = givenId === '' ? ids[0] : formatId(maybeParseId(givenId) ?? 0n);
  if (givenId === '' && ids.length > 1) {
    throw badArguments(
      `there are backups of several clusters: say --cluster-id, one of ${ids.join(', ')}`,
    );
  }
  if (ids.length > 0 && !ids.includes(id ?? '')) {
    throw badArguments(`there is no backup of cluster ${givenId}, only of ${ids.join(', ')}`);
  }
  const series = await seriesIn(store);
  return {
    backups: backups.filter(({ note }) => note.clusterId === id),
    series: series.filter(({ note }) => note.clusterId === id),
  };
}

function targetAt(kept: Kept, revision: number, warning?: string): Target {
  const routes = routesTo(kept, revision);
  if (routes.length === 0) throw new Error(unreachableWords(kept, revision));
  return { revision, routes, warning };
}

/** The end of the newest changes, or the newest backup when that is newer. */
function latestOf(kept: Kept): Target {
  const series = kept.series.findLast(({ files }) => files.length > 0);
  const backup = kept.backups.findLast(isSound);
  if (backup === undefined) throw new Error('there is no sound backup');
  const end = series === undefined ? undefined : endOf(series);
  if (series === undefined || end === undefined || Date.parse(backup.note.savedAt) > end.atMs) {
    const { revision } = backup.note;
    return { revision, routes: [{ backup, files: [], series: undefined }], warning: undefined };
  }
  const { completeRevision } = series.note;
  const missing = `the changes of revisions ${end.revision + 1} to ${completeRevision} are missing`;
  const warning = completeRevision > end.revision ? missing : undefined;
  return targetAt({ ...kept, series: [series] }, end.revision, warning);
}

async function targetAtTime(store: Store, kept: Kept, timeMs: number): Promise<Target> {
  const series = kept.series.findLast(({ note }) => Date.parse(note.startedAt) <= timeMs);
  const end = series === undefined ? undefined : endOf(series);
  if (series === undefined || end === undefined || end.atMs < timeMs) {
    throw new Error(noMomentWords(kept, timeMs, end));
  }
  const { revision, isUnsure } = await revisionAt(store, series, timeMs);
  const warning = isUnsure
    ? `the changes after revision ${revision} arrived after an interruption, and may predate ` +
      'that time: restore to a revision to include them'
    : undefined;
  return targetAt({ ...kept, series: [series] }, revision, warning);
}

function noMomentWords(
  kept: Kept,
  timeMs: number,
  end: ReturnType<typeof endOf> | undefined,
): string {
  const timeOf = (ms: number): string => new Date(ms).toISOString();
  const before = kept.backups.findLast((backup) => {
    return isSound(backup) && Date.parse(backup.note.savedAt) <= timeMs;
  });
  const next = kept.series.find(({ note }) => Date.parse(note.startedAt) > timeMs);
  const near = [
    ...(end === undefined ? [] : [`before it ${timeOf(end.atMs)}, revision ${end.revision}`]),
    ...(next === undefined ? [] : [`after it ${next.note.startedAt}`]),
    ...(before === undefined ? [] : [`the last backup before it is ${before.name}`]),
    ...(end !== undefined && next === undefined ? ['--latest takes everything there is'] : []),
  ];
  return `no changes were kept at ${timeOf(timeMs)}; the nearest: ${near.join('; ') || 'none'}`;
}

type Moment = { readonly revision: number; readonly isUnsure: boolean };

/** The last revision received by that time. Throws if a missing file could hold a later one. */
async function revisionAt(store: Store, series: Series, timeMs: number): Promise<Moment> {
  const at = series.files.findIndex(({ toMs }) => toMs > timeMs);
  const before = series.files[at === -1 ? series.files.length - 1 : at - 1];
  const known = before?.last ?? series.note.firstRevision;
  const file = series.files[at];
  const assertNoGap = (last: number): void => {
    if (last <= known || before?.toMs === timeMs) return;
    const missing = `the changes of revisions ${known + 1} to ${last} were pruned or lost`;
    throw new Error(`${new Date(timeMs).toISOString()} cannot be restored: ${missing}`);
  };
  if (file === undefined) {
    assertNoGap(series.note.completeRevision);
    return { revision: known, isUnsure: false };
  }
  const { changes } = await decodeChanges(await readBytes(store, file.name));
  const next = changes.findIndex(({ atMs }) => atMs > timeMs);
  if (next <= 0) assertNoGap(file.first - 1);
  const revision = Math.max(known, changes[next - 1]?.modRevision ?? 0);
  return { revision, isUnsure: changes[next]?.isLate === true };
}
