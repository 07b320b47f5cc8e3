import { systemClock } from '../base/clock.ts';
import { humanBytes } from '../base/text/human-bytes.ts';
import { alignColumns, formatTable } from '../base/text/table.ts';
import type { Call, Command } from '../command-support/session/command.ts';
import { cloudFlags } from './cloud/clouds.ts';
import { type Backup, snapshotFile } from './destination/backups.ts';
import type { BackupMetadata } from './destination/metadata.ts';
import { accessAt } from './format/access-points.ts';
import { readCatalog } from './history/catalog.ts';
import { historyText, lossesOf, orphanText, rangesOf, rangeText } from './history/coverage.ts';
import { movedFromOf } from './history/families.ts';
import type { History } from './history/histories.ts';
import { currentOf, siteOf } from './history/lines.ts';
import { missingIn, reachOf, spanText } from './history/reach.ts';
import { destinationOf } from './work/location.ts';
import { runUntilStopped } from './work/run-until-stopped.ts';

export const list: Command = {
  name: 'list',
  usage: '<destination>',
  about: 'Lists backups and their histories, the oldest first',
  details: `Lists the backups at a destination, oldest first, and then each history with the
revisions and times that can be restored. Use "-w json" for scripts.`,
  flags: [{ name: 'histories', type: 'bool', about: 'List only the histories' }, ...cloudFlags],
  run: runList,
};

const headings = [
  'name',
  'age',
  'revision',
  'keys',
  'size',
  'state',
  'cluster',
  'history',
  'compared',
];

async function runList(call: Call): Promise<void> {
  const { store } = await destinationOf(call);
  await runUntilStopped(async () => {
    const nowMs = systemClock.wallMs();
    const { histories: all, orphans } = await readCatalog(store);
    const histories = all.filter(({ end }) => end > 0);
    const lines = [
      ...histories.flatMap((one) => historyLines(all, one)),
      ...orphans.map((file) => `DAMAGED: ${orphanText(file)}`),
    ];
    // Silence would hide a misspelled prefix. JSON shows an empty array.
    if (lines.length === 0 && call.session.form !== 'json') {
      call.session.output.complaint(`no backups in ${store.location}; subfolders are not searched`);
    }
    if (call.flags.isOn('histories')) {
      const value = histories.map((one) => historyJson(all, one));
      call.session.show({ simple: () => lines, table: () => lines.join('\n'), json: { value } });
      return;
    }
    const rows = histories.flatMap(({ id, backups }) => {
      return backups.map((backup) => [...cellsOf(backup, nowMs), id, comparedText(backup)]);
    });
    const table = rows.length === 0 ? [] : alignColumns([headings.map(upper), ...rows]);
    call.session.show({
      simple: () => [...table, ...lines],
      table: () => [formatTable(headings, rows), ...lines].join('\n'),
      json: { value: histories.flatMap((one) => backupsJson(store.location, one)) },
    });
  });
}

function historyLines(all: readonly History[], history: History): readonly string[] {
  return [
    '',
    historyText(all, history),
    `restorable: ${reachOf(history).map(spanText).join(', ') || 'no revision'}`,
    ...rangesOf(history).map(({ range }) => rangeText(range)),
    ...usersLines(history),
    ...lossesOf(all, history).map((words) => `DAMAGED: ${words}`),
  ];
}

function usersLines({ series }: History): readonly string[] {
  const newest = accessAt(series, undefined)?.file.name;
  return newest === undefined ? [] : [`latest users and roles: ${newest}`];
}

function historyJson(all: readonly History[], history: History): object {
  const { id, clusterId, began, parent, end, givenUpMs } = history;
  return {
    id,
    clusterId,
    began,
    parent,
    lastRevision: end,
    movedFrom: movedFromOf(all, history),
    isCurrent: currentOf(all).includes(history),
    site: siteOf(history),
    givenUpAt: givenUpMs && new Date(givenUpMs).toISOString(),
    restorable: reachOf(history),
    missing: missingIn(history),
    times: rangesOf(history).map(({ range }) => range),
  };
}

function backupsJson(location: string, history: History): readonly object[] {
  const ranges = rangesOf(history).map(({ range }) => range);
  return history.backups.map((backup) => {
    const { mark: _, ...metadata } = backup.metadata;
    const range = ranges.findLast(({ fromRevision, toRevision }) => {
      return fromRevision <= metadata.revision && metadata.revision <= toRevision;
    });
    const changes = range && { changes: { toRevision: range.toRevision, toTime: range.toTime } };
    const file = { location: location + snapshotFile(backup), isWhole: backup.isWhole };
    return { ...file, ...metadata, history: history.id, ...changes };
  });
}

function cellsOf({ name, metadata, isWhole }: Backup, nowMs: number): readonly string[] {
  const { savedAt, revision, keys, bytes, clusterId, hasNoFigures } = metadata;
  const age = ageText(nowMs - Date.parse(savedAt));
  const figures = [String(revision), hasNoFigures ? '?' : String(keys), humanBytes(bytes)];
  return [name, age, ...figures, stateOf(metadata, isWhole), clusterId];
}

function stateOf({ verifiedAt, damage, recipients }: BackupMetadata, isWhole: boolean): string {
  if (!isWhole || damage !== undefined) return 'DAMAGED';
  const state = verifiedAt === undefined ? 'saved' : 'verified';
  return recipients === undefined ? state : `${state},encrypted`;
}

function comparedText({ metadata: { comparison } }: Backup): string {
  return comparison === 'different' ? 'DIFFERENT' : (comparison ?? 'no');
}

function upper(text: string): string {
  return text.toUpperCase();
}

const units = [
  [24 * 3_600, 'd'],
  [3_600, 'h'],
  [60, 'm'],
] as const;

/** Formats an age in the largest unit that fits twice: `5d`, `3h`, `12m`, `8s`. */
function ageText(ms: number): string {
  const seconds = Math.max(0, Math.floor(ms / 1_000));
  const [size, unit] = units.find(([one]) => seconds >= 2 * one) ?? [1, 's'];
  return `${Math.floor(seconds / size)}${unit}`;
}
