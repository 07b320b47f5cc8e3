import { systemClock } from '../base/clock.ts';
import { humanBytes } from '../base/human-bytes.ts';
import { formatTable } from '../base/table.ts';
import type { Call, Command } from '../ctl/command.ts';
import { type Backup, backupsIn } from './backups.ts';
import { destinationOf } from './location.ts';
import { type Note, snapshotSuffix } from './note.ts';
import { runUntilStopped } from './run-until-stopped.ts';
import { s3Flags } from './s3-settings.ts';
import { changesFrom, coverageLines } from './stream/coverage.ts';
import { seriesIn } from './stream/series.ts';

export const list: Command = {
  name: 'list',
  usage: '<destination>',
  about: 'Lists backups, the oldest first',
  details: `Lists the backups at a destination, oldest first, and the changes that "stream" has stored. Use "-w json" for scripts.`,
  flags: s3Flags,
  run: runList,
};

const headings = ['name', 'age', 'revision', 'keys', 'size', 'state', 'cluster'];

async function runList(call: Call): Promise<void> {
  const { store } = await destinationOf(call);
  await runUntilStopped(async () => {
    const nowMs = systemClock.wallMs();
    const backups = await backupsIn(store);
    const series = await seriesIn(store);
    const rows = backups.map((backup) => cellsOf(backup, nowMs));
    const json = backups.map((backup) => {
      const { name, note, isWhole } = backup;
      const changes = changesFrom(series, backup);
      const location = `${store.location}${name}${snapshotSuffix}`;
      return { location, isWhole, ...note, ...(changes && { changes }) };
    });
    const table = rows.length === 0 ? [] : columns([headings.map(upper), ...rows]);
    call.session.show({
      simple: () => [...table, ...series.flatMap(coverageLines)],
      table: () => [formatTable(headings, rows), ...series.flatMap(coverageLines)].join('\n'),
      json: { value: json },
    });
  });
}

function cellsOf({ name, note, isWhole }: Backup, nowMs: number): readonly string[] {
  const { savedAt, revision, keys, bytes, clusterId } = note;
  const age = ageText(nowMs - Date.parse(savedAt));
  return [
    name,
    age,
    String(revision),
    String(keys),
    humanBytes(bytes),
    stateOf(note, isWhole),
    clusterId,
  ];
}

function stateOf({ verifiedAt, damage }: Note, isWhole: boolean): string {
  if (!isWhole || damage !== undefined) return 'DAMAGED';
  return verifiedAt === undefined ? 'saved' : 'verified';
}

function columns(rows: readonly (readonly string[])[]): readonly string[] {
  const widths = headings.map((_, at) => Math.max(...rows.map((row) => row[at]?.length ?? 0)));
  return rows.map((row) =>
    row
      .map((cell, at) => cell.padEnd(widths[at] ?? 0))
      .join('  ')
      .trimEnd(),
  );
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
