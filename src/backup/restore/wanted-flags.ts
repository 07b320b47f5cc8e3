/** The flags that choose what is restored. Each is obeyed or refused; an empty value is refused. */
import { isHistoryId } from '../../base/reports/history-summary.ts';
import { maybeZonedTime } from '../../base/text/zoned-time.ts';
import type { Flag, FlagValues } from '../../command-line/flag-values.ts';
import { badArguments } from '../../command-support/failure.ts';
import { formatId, maybeParseId } from '../../proto/ids.ts';
import type { Point, Wanted } from '../history/select.ts';

export const wantedFlags: readonly Flag[] = [
  { name: 'to-revision', type: 'integer', about: 'Restore to this revision' },
  { name: 'to-time', type: 'text', about: 'Restore to this time: 2026-12-23T13:00:00Z' },
  {
    name: 'latest',
    type: 'bool',
    about: 'Restore every stored change (the default, unless a backup is named)',
  },
  {
    name: 'cluster-id',
    type: 'text',
    about: 'Cluster id in hexadecimal, if the destination holds several clusters',
  },
  { name: 'history', type: 'text', about: 'Id of a history, as "list" shows it' },
  {
    name: 'users-from',
    type: 'text',
    about: "Take users and roles from 'snapshot', or from the stream's record with this file name",
  },
];

export function wantedOf(
  flags: FlagValues,
  name: string | undefined,
  usersFrom = flags.text('users-from') || undefined,
): Wanted {
  const history = givenHistory(flags, 'history');
  return {
    point: pointOf(flags, name),
    name,
    clusterId: givenClusterId(flags),
    history,
    usersFrom,
  };
}

function pointOf(flags: FlagValues, backup: string | undefined): Point {
  const given = ['to-revision', 'to-time'].filter((name) => flags.isGiven(name));
  if (flags.isOn('latest')) given.push('latest');
  if (given.length > 1) throw badArguments(`say only one of --${given.join(' and --')}`);
  const isDefault = given.length === 0 && backup === undefined && !flags.isGiven('latest');
  if (flags.isOn('latest') || isDefault) return { kind: 'latest' };
  if (flags.isGiven('to-time')) return { kind: 'time', atMs: parseTime(flags.text('to-time')) };
  if (!flags.isGiven('to-revision')) return { kind: 'snapshot' };
  const revision = flags.number('to-revision');
  if (revision < 1) throw badArguments('revisions begin with 1');
  return { kind: 'revision', revision };
}

function parseTime(text: string): number {
  const time = maybeZonedTime(text);
  if (time !== undefined) return Date.parse(time);
  throw badArguments(`--to-time ${text || '""'} is not a time such as 2026-12-23T13:00:00Z`);
}

export function givenClusterId(flags: FlagValues): string | undefined {
  if (!flags.isGiven('cluster-id')) return undefined;
  const text = flags.text('cluster-id');
  const id = maybeParseId(text.trim());
  if (id === undefined) throw badArguments(`--cluster-id ${text || '""'} is not a hexadecimal id`);
  return formatId(id);
}

export function givenHistory(flags: FlagValues, name: string): string | undefined {
  return flags.isGiven(name) ? historyIdIn(flags.text(name), name) : undefined;
}

export function historyIdIn(text: string, name: string): string {
  const id = text.trim().toLowerCase();
  if (isHistoryId(id)) return id;
  throw badArguments(`--${name} ${text || '""'} is not a history's id, as "list" shows them`);
}
