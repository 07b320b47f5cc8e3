/** Formats the output of `kubectl etcd status` (overview.ts) as one screen of text. */

import { durationText } from '../base/page/format.ts';
import type { HistoryRange } from '../base/reports/stream-report.ts';
import { binaryBytes, humanBytes } from '../base/text/human-bytes.ts';
import { printable } from '../base/text/printable.ts';
import { alignColumns } from '../base/text/table.ts';
import type { Overview } from './overview.ts';
import { findingLines } from './remedies.ts';

type Row = readonly (string | undefined)[];

export function renderOverview(overview: Overview, nowMs: number): readonly string[] {
  const { namespace, name, phase, ready, members, certificates, findings } = overview;
  const revision = Math.max(0, ...members.map((one) => one.revision ?? 0));
  const facts = [
    ['Endpoint', overview.endpoint],
    ['Admits', overview.network?.message],
    ['Cluster ID', overview.clusterID],
    ['Revision', revision > 0 ? String(revision) : ''],
    ['Image', overview.image],
    ['Authentication', overview.authentication],
  ];
  const lifetimes = certificates.map(({ secret, notAfter, caNotAfter }) => [
    secret,
    notAfter && `valid until ${notAfter.slice(0, 10)} (${distance(notAfter, nowMs)})`,
    caNotAfter && `CA until ${caNotAfter.slice(0, 10)}`,
  ]);
  const { role = '', isFollowing } = overview.replica ?? {};
  const health = `${phase}${ready && `, ${ready} members ready`}`;
  const following = isFollowing ? 'a replica' : 'a replica that does not follow';
  const summary = ['Replica', 'Promoting'].includes(role) ? `${health}, ${following}` : health;
  const headline = overview.isStale ? `the status is stale (it was: ${summary})` : summary;
  return [
    `${namespace}/${name}: ${headline}`,
    ...indented(columns(facts.filter(([, value]) => value))),
    ...section('Replica', columns(replicaRows(overview, nowMs))),
    ...section('Members', memberLines(overview)),
    ...section('Prefix quotas', prefixLines(overview)),
    ...section('Certificates', overview.hasTls ? columns(lifetimes) : ['none: TLS is off']),
    ...section('Backups', columns(backupRows(overview, nowMs))),
    ...section('Operations', operationLines(overview, nowMs)),
    ...section('In progress', overview.underWay),
    ...section('Needs attention', findings.flatMap(findingLines)),
    ...section(
      'Missing for production',
      columns(overview.productionGaps.map(({ what, field }) => [what, field])),
    ),
    ...section('Not read', overview.unread),
  ];
}

/** The headline, and the sections of a screen that differ from those of the one before. */
export function changedSections(
  before: readonly string[],
  now: readonly string[],
): readonly string[] {
  const [old, fresh] = [sectionsOf(before), sectionsOf(now)];
  const changed = [...new Set([...fresh.keys(), ...old.keys()])].flatMap((title) => {
    const lines = fresh.get(title) ?? section(title, ['none']);
    return lines.join('\n') === old.get(title)?.join('\n') ? [] : lines;
  });
  return [...now.slice(0, 1), ...changed];
}

/** The lines below the headline, by their section's title. The facts at the top have none. */
function sectionsOf([, ...lines]: readonly string[]): ReadonlyMap<string, readonly string[]> {
  let title = '';
  return Map.groupBy(lines, (line, at) => {
    if (line === '') title = lines[at + 1] ?? '';
    return title;
  });
}

function replicaRows({ replica }: Overview, nowMs: number): readonly Row[] {
  if (replica === undefined) return [];
  const { role, sourceClusterID: id, sourceEndpoints, promotion, lagSeconds } = replica;
  if (role === 'Primary') return [['Role', role]];
  const source = [id && `cluster ${id}`, sourceEndpoints?.join(', ')].filter(Boolean).join(' at ');
  if (role === 'Promoted') {
    const { time, message } = promotion ?? {};
    return [
      ['Role', role],
      ['Former source', source],
      ['When', time && `${time} (${distance(time, nowMs)})`],
      ['How', message],
    ];
  }
  const { revision, sourceRevision, verifiedRevision, verifiedTime } = replica;
  const seconds = `${replica.isFollowing ? '' : 'at least '}${lagSeconds} s`;
  const lag = `${seconds}, at revision ${revision} of the source's ${sourceRevision}`;
  const verified = verifiedTime && `${distance(verifiedTime, nowMs)}, revision ${verifiedRevision}`;
  return [
    ['Role', `${role}${role === 'Replica' ? ', which refuses writes' : ''}`],
    ['Source', source],
    ['Lag', lagSeconds === undefined ? 'unknown' : lag],
    ['Verified', verified ?? 'not yet'],
  ];
}

function memberLines({ members }: Overview): readonly string[] {
  if (members.length === 0) return [];
  const isRecorded = (one: (typeof members)[number]) => !one.isLive && one.lag !== undefined;
  const rows = members.map((one) => [
    `${one.name}${isRecorded(one) ? '*' : ''}`,
    one.role,
    one.phase,
    one.node,
    one.zone,
    one.version,
    one.lag?.toString(),
    ...[one.dbSizeInUse, one.dbSize].map((bytes) => (bytes ? humanBytes(bytes) : '')),
    one.quota
      ? `${Math.round(((one.dbSize ?? 0) * 100) / one.quota)}% of ${humanBytes(one.quota)}`
      : '',
  ]);
  const head = [
    'NAME',
    'ROLE',
    'STATE',
    'NODE',
    'ZONE',
    'VERSION',
    'LAG',
    'IN USE',
    'SIZE',
    'QUOTA',
  ];
  return [
    ...columns([head, ...rows]),
    ...(members.some(isRecorded) ? ['* as the operator last saw it'] : []),
  ];
}

function prefixLines({ prefixes, arePrefixesLive }: Overview): readonly string[] {
  if (prefixes.length === 0) return [];
  const rows = prefixes.map(({ prefix, mode, sizeBytes, usedBytes, historyBytes, ...rest }) => [
    printable(prefix),
    mode,
    binaryBytes(sizeBytes),
    usedBytes === undefined
      ? 'counting'
      : `${binaryBytes(usedBytes)} (${Math.floor((usedBytes * 100) / sizeBytes)}%)`,
    historyBytes === undefined
      ? undefined
      : `${binaryBytes(historyBytes)}${rest.isHistoryLimited ? ', refusing writes' : ''}`,
  ]);
  return [
    ...columns([['PREFIX', 'MODE', 'SIZE', 'USED', 'HISTORY'], ...rows]),
    ...(arePrefixesLive ? [] : ['the fullest, as the operator last saw them']),
  ];
}

/**
 * The change of members that the operator is carrying out, such as a restart, and then the changes
 * that wait for their turn.
 */
function operationLines(
  { operation, queuedOperations = [] }: Overview,
  nowMs: number,
): readonly string[] {
  const rows = [operation ?? [], queuedOperations]
    .flat()
    .map((one) => [
      one === operation ? 'now' : 'queued',
      one.kind,
      one.cause,
      one.member,
      one.successor,
      one.phase,
      one.deadline && `${one.deadline} (${distance(one.deadline, nowMs)})`,
    ]);
  const head = ['TURN', 'KIND', 'CAUSE', 'MEMBER', 'SUCCESSOR', 'PHASE', 'DEADLINE'];
  return rows.length === 0 ? [] : columns([head, ...rows]);
}

function backupRows({ backup, schedules = [] }: Overview, nowMs: number): readonly Row[] {
  const { lastSuccessful: last, lastVerified: verified } = backup ?? {};
  const told = ({ name, time, revision }: NonNullable<typeof last>) =>
    `${name}, ${distance(time, nowMs)}, revision ${revision}`;
  const isVerified = verified?.name === last?.name;
  return [
    ['Newest', last ? `${told(last)}, ${isVerified ? '' : 'not '}verified` : 'none'],
    ...(verified && !isVerified ? [['Verified', told(verified)]] : []),
    ...schedules.flatMap(({ name, schedule, timeZone, isSuspended, restorable, ...rest }) => [
      [
        'Schedule',
        [name, schedule, timeZone, isSuspended && 'suspended'].filter(Boolean).join(', '),
      ],
      ...(restorable ? [['Restorable', rangesText(restorable, rest)]] : []),
    ]),
  ];
}

function rangesText(
  { clusterID, fromTime, toTime }: HistoryRange,
  {
    isOtherCluster,
    otherRanges: others,
  }: { readonly isOtherCluster: boolean; readonly otherRanges: number },
): string {
  const more = others === 0 ? '' : `, and ${others} other ${others === 1 ? 'range' : 'ranges'}`;
  const whose = isOtherCluster ? `only cluster ${clusterID}, at ` : '';
  return `${whose}any time from ${fromTime} to ${toTime}${more}`;
}

function distance(time: string, nowMs: number): string {
  const ms = Date.parse(time) - nowMs;
  const text = durationText(Math.abs(ms)) || 'under a minute';
  return ms > 0 ? `in ${text}` : `${text} ago`;
}

function section(title: string, lines: readonly string[]): readonly string[] {
  return lines.length === 0 ? [] : ['', title, ...indented(lines)];
}

function indented(lines: readonly string[]): readonly string[] {
  return lines.map((line) => `  ${line}`);
}

/** An empty cell shows as a dash. */
function columns(rows: readonly Row[]): readonly string[] {
  return alignColumns(rows.map((row) => row.map((cell) => cell || '-')));
}
