/**
 * A file of changes, as `backup stream` writes it: lines of JSON, compressed by gzip, so that
 * `zcat` shows what changed. `series` names the gapless sequence of files that this one belongs to.
 *
 *     {"format":"etcd-ts changes 1","clusterId":"…","series":"…","first":88121,"last":88190}
 *     {"lease":"694d…","ttl":60}                         a lease that keys below have
 *     {"at":"…","key":"a","value":"x","createRevision":…,"modRevision":88121,"version":…}
 *     {"at":"…","key":"b","modRevision":88122,"deleted":true}
 *     {"sha256":"…"}                                     the checksum of all lines before it
 *
 * A put also has the field `lease` if its key has a lease. Changes appear in the order in which
 * they were made. The changes of one revision are never split between two files.
 *
 * `at` is when the change was received. With `"late":true`, the change was made at an unknown time
 * before that, but after `since` if that is given. An encrypted file has the same lines.
 */
import { buffer } from 'node:stream/consumers';
import type { ReceivedChange } from '../../client/change-feed.ts';
import type { HistoryChange } from '../../proto/history-change.ts';
import { formatId } from '../../proto/ids.ts';
import { DamagedBackup } from '../destination/backups.ts';
import { type ChangesFile, changesFileName } from '../destination/series.ts';
import type { Work } from '../work/work.ts';
import {
  bytesField,
  bytesOfField,
  countOf,
  type Fields,
  fieldsOf,
  keyFields,
  leaseOf,
  recordOf,
} from './key-line.ts';
import { decodeLines, fetchLines, writeLines } from './lines-file.ts';

const format = 'etcd-ts changes 1';

export type ChangesHeader = {
  readonly clusterId: string;
  readonly series: string;
  /** All revisions from the first to the last are in the file. */
  readonly first: number;
  readonly last: number;
};

export type ChangesContents = ChangesHeader & {
  /** Lease TTLs in seconds; 0 if the lease had already ended. */
  readonly leaseTtls: ReadonlyMap<bigint, number>;
  readonly changes: readonly ReceivedChange[];
};

function changeFields(change: HistoryChange): Fields {
  const { key, modRevision, isDeleted } = change;
  if (!isDeleted) return keyFields(change);
  return { ...bytesField('key', key), modRevision, deleted: true };
}

/**
 * What is known of a file before it is read: its name, and the series and revisions in that name.
 */
type Listed = Pick<ChangesFile, 'name' | 'series' | 'first' | 'last'>;
type Stored = Listed & { readonly recipients: readonly string[] };

/**
 * Stores the changes as one file. Repeating this is harmless, because the same changes get the same
 * name.
 */
export async function writeChanges(
  work: Pick<Work, 'store' | 'encryption'>,
  contents: ChangesContents & { readonly toMs: number },
  stop: AbortSignal,
): Promise<void> {
  const { clusterId, first, last } = contents;
  const name = changesFileName(contents, work.encryption.recipients.length > 0);
  const about = { clusterId, first: String(first), last: String(last) };
  await writeLines(work, name, changesLines(contents), { about, stop });
}

export async function readChanges(
  work: Pick<Work, 'store' | 'encryption'>,
  file: Stored,
): Promise<ChangesContents> {
  return decodeChanges(await buffer(fetchLines(work, file)), file, work.store.location);
}

function changesLines(contents: ChangesContents): readonly string[] {
  const { clusterId, series, first, last, leaseTtls, changes } = contents;
  const lines = [JSON.stringify({ format, clusterId, series, first, last })];
  for (const [id, ttl] of leaseTtls) lines.push(JSON.stringify({ lease: formatId(id), ttl }));
  for (const change of changes) {
    const at = new Date(change.atMs).toISOString();
    const since = change.sinceMs !== undefined && { since: new Date(change.sinceMs).toISOString() };
    const late = change.isLate && { late: true, ...since };
    lines.push(JSON.stringify({ at, ...late, ...changeFields(change) }));
  }
  return lines;
}

/** Throws DamagedBackup if the file is truncated or altered, or is not what its name says. */
export function decodeChanges(bytes: Uint8Array, file: Listed, location: string): ChangesContents {
  try {
    const contents = parseChanges(decodeLines(bytes));
    const { series, first, last } = contents;
    if (series === file.series && first === file.first && last === file.last) return contents;
    throw new Error('it holds other changes than its name says');
  } catch (cause) {
    const words = `${location}${file.name} is damaged: ${(cause as Error).message}`;
    throw Object.assign(new DamagedBackup(words), { soundRevision: file.first - 1 || undefined });
  }
}

function parseChanges([head = '', ...lines]: readonly string[]): ChangesContents {
  const header = headerOf(fieldsOf(head));
  const leaseTtls = new Map<bigint, number>();
  const changes: ReceivedChange[] = [];
  for (const line of lines) {
    const fields = fieldsOf(line);
    if ('ttl' in fields) leaseTtls.set(leaseOf(fields['lease']), countOf(fields, 'ttl'));
    else changes.push(changeOf(fields));
  }
  return { ...header, leaseTtls, changes };
}

function headerOf(fields: Fields): ChangesHeader {
  const { clusterId, series } = fields;
  if (fields['format'] !== format) throw new Error(`its format is not "${format}"`);
  if (typeof clusterId !== 'string' || typeof series !== 'string') {
    throw new Error('its header is incomplete');
  }
  return { clusterId, series, first: countOf(fields, 'first'), last: countOf(fields, 'last') };
}

const nothing = { value: Buffer.alloc(0), createRevision: 0, version: 0, lease: 0n };

function changeOf(fields: Fields): ReceivedChange {
  const atMs = Date.parse(String(fields['at']));
  if (Number.isNaN(atMs)) throw new Error('a change lacks its time');
  const since = 'since' in fields && { sinceMs: Date.parse(String(fields['since'])) };
  const received = { atMs, isLate: fields['late'] === true, ...since };
  if (fields['deleted'] !== true) return { ...recordOf(fields), ...received, isDeleted: false };
  const key = bytesOfField(fields, 'key');
  const modRevision = countOf(fields, 'modRevision');
  return { ...nothing, key, modRevision, ...received, isDeleted: true };
}
