import { emptyBytes, equalBytes, utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import type { Progress } from '../../../base/progress.ts';
import { messageOf } from '../../../base/text/error-text.ts';
import { decodeRole, decodeUser } from '../../../proto/generated/authpb.ts';
import { decodeAlarmMember } from '../../../proto/generated/etcdserverpb.ts';
import { decodeLease } from '../../../proto/generated/leasepb.ts';
import { formatId } from '../../../proto/ids.ts';
import { rootName } from '../../state/auth/auth-info.ts';
import { authRecordKey } from '../../state/auth/auth-record.ts';
import { parseConfStateJson, parseMemberJson } from '../../state/membership/member-json.ts';
import { confStateKey } from '../../state/membership/membership.ts';
import { finishedCompactKey, scheduledCompactKey } from '../../state/mvcc/compaction.ts';
import { keyValueOf } from '../../state/mvcc/history-record.ts';
import { historyKey, parseEtcdRevisionKey } from '../../state/mvcc/revision.ts';
import { type Bucket, buckets, type ReadTxn } from '../../storage/backend/backend.ts';
import { partialMark } from '../../storage/backend/write-behind/commit-parts.ts';
import { checkKeys, type KeyStats } from './check-keys.ts';
import { type Findings, printable } from './findings.ts';
import type { LmdbReads } from './lmdb-reads.ts';

export type TableStats = KeyStats & {
  readonly compactRevision: number;
  readonly appliedIndex: number;
  readonly appliedTerm: number;
  readonly members: readonly string[];
};

/** Checks that the file is a whole store of our format, with all tables. */
export function checkLayout(reads: LmdbReads, findings: Findings, hasChecksums: boolean): void {
  for (const name of buckets) {
    if (reads.root(name) !== undefined || (name === 'checksums' && !hasChecksums)) continue;
    findings.damage('table', { table: name }, 'there is no such table');
  }
  for (const name of reads.tables) {
    if ((buckets as readonly string[]).includes(name)) continue;
    findings.waste('table', { table: name }, 'an unknown table');
  }
  if (partialMark(reads) !== undefined) {
    const message =
      'a commit is only partly in the file, which explains any findings on the index; ' +
      'that is normal after a kill, unless the checkpoint is lost too';
    findings.damage('partial', { table: 'local' }, message);
  }
  checkFormat(reads, findings);
}

/**
 * Cross-checks the contents of all tables, in a file or in memory. Contents count as damage only if
 * neither etcd nor its tools can produce them, because a directory taken over from Go etcd, a
 * restore or a peer's snapshot may bring in anything that etcd can produce.
 */
export function checkTables(reads: ReadTxn, findings: Findings, progress: Progress): TableStats {
  const compactRevision = checkMarks(reads, findings);
  const keys = checkKeys(reads, compactRevision, findings, progress);
  checkLeases(reads, findings);
  checkAuth(reads, findings);
  const members = checkMembers(reads, findings);
  checkEach(reads, 'alarm', findings, (key) => void decodeAlarmMember(key));
  const { index, term } = checkApplied(reads, findings);
  // Before 3.5.16, etcd also removed a deletion at the compacted revision, even if it was the
  // newest record. The history (the table of all versions of keys) may therefore end below the
  // compacted revision.
  const lastRevision = Math.max(keys.lastRevision, compactRevision);
  const applied = { appliedIndex: index, appliedTerm: term };
  return { ...keys, lastRevision, compactRevision, ...applied, members };
}

/** Calls `look` for every entry, and reports an exception as damage to that entry. */
function checkEach(
  reads: ReadTxn,
  table: Bucket,
  findings: Findings,
  look: (key: Uint8Array, value: Uint8Array) => void,
): void {
  for (const [key, value] of reads.range(table, emptyBytes, undefined)) {
    try {
      look(key, value);
    } catch (error) {
      const message = messageOf(error);
      findings.damage('record', { table, key: printable(key) }, message);
    }
  }
}

/** Returns the compacted revision, or -1. */
function checkMarks(reads: ReadTxn, findings: Findings): number {
  const mark = (name: Buffer): number => {
    const value = reads.get('meta', name);
    if (value === undefined) return -1;
    try {
      return parseEtcdRevisionKey(value).main;
    } catch (error) {
      const place = { table: 'meta', key: printable(name) };
      findings.damage('compaction-mark', place, String(error));
      return -1;
    }
  };
  const scheduled = mark(scheduledCompactKey);
  const finished = mark(finishedCompactKey);
  if (finished > scheduled && scheduled !== -1 && !isBump(reads, scheduled)) {
    const message = `a compaction at ${finished} has ended, ${scheduled} is the last that began`;
    findings.damage('compaction-mark', { table: 'meta' }, message);
  }
  return Math.max(scheduled, finished);
}

/**
 * `restore --bump-revision` schedules a compaction at a record without a key. The bump counts from
 * the history's last record, so it may end below the last finished compaction.
 */
function isBump(reads: ReadTxn, revision: number): boolean {
  const record = reads.get('history', historyKey(revision, 0));
  return record !== undefined && keyValueOf(record).length === 0;
}

function checkApplied(reads: ReadTxn, findings: Findings): { index: number; term: number } {
  const number = (name: string): number => {
    const value = reads.get('meta', Buffer.from(name));
    if (value === undefined) return 0;
    const place = { table: 'meta', key: `"${name}"` };
    if (value.length !== 8) {
      findings.damage('applied-index', place, `it has ${value.length} bytes, not 8`);
      return 0;
    }
    const found = Number(Buffer.from(value).readBigUInt64BE());
    if (!Number.isSafeInteger(found)) findings.damage('applied-index', place, 'it is too large');
    return found;
  };
  return { index: number('consistent_index'), term: number('term') };
}

function checkLeases(reads: ReadTxn, findings: Findings): void {
  checkEach(reads, 'lease', findings, (key, value) => {
    const lease = decodeLease(value);
    const id = Buffer.from(key);
    if (id.length !== 8 || id.readBigInt64BE() !== lease.ID) {
      throw new Error(`it is stored under the id ${id.toString('hex')}, not its own`);
    }
    if (lease.TTL <= 0) throw new Error(`it is granted for ${lease.TTL} s`);
  });
}

function checkAuth(reads: ReadTxn, findings: Findings): void {
  checkEach(reads, 'authRoles', findings, (key, value) => {
    const { name } = decodeRole(value);
    if (!equalBytes(authRecordKey(name), key)) throw new Error(`it belongs to ${printable(name)}`);
  });
  checkEach(reads, 'authUsers', findings, (key, value) => {
    const user = decodeUser(value);
    if (!equalBytes(authRecordKey(user.name), key)) {
      throw new Error(`it belongs to ${printable(user.name)}`);
    }
    // etcd revokes a deleted role from its users. The role root needs no record.
    const missing = user.roles.find(
      (role) =>
        role !== rootName && reads.get('authRoles', authRecordKey(utf8Bytes(role))) === undefined,
    );
    if (missing !== undefined) throw new Error(`it has the role ${missing}, which does not exist`);
  });
  checkEach(reads, 'auth', findings, (key, value) => {
    const name = utf8Text(key);
    if (name === 'authEnabled' && (value.length !== 1 || (value[0] as number) > 1)) {
      throw new Error(`it is ${printable(value)}`);
    }
    if (name === 'authRevision' && value.length !== 8) throw new Error(`${value.length} bytes`);
  });
}

function checkMembers(reads: ReadTxn, findings: Findings): readonly string[] {
  const members: string[] = [];
  checkEach(reads, 'members', findings, (key, value) => {
    const { id } = parseMemberJson(utf8Text(value));
    if (utf8Text(key) !== formatId(id)) throw new Error(`it belongs to ${formatId(id)}`);
    if (reads.get('members_removed', key) !== undefined) throw new Error('it was removed');
    members.push(formatId(id));
  });
  checkEach(reads, 'members_removed', findings, (key) => {
    if (!/^[0-9a-f]{1,16}$/.test(utf8Text(key))) throw new Error('it is not a valid id');
  });
  checkEach(reads, 'meta', findings, (key, value) => {
    // The conf state need not match the members, because etcdutl's restore leaves the former
    // cluster's conf state in place.
    if (equalBytes(key, confStateKey)) parseConfStateJson(utf8Text(value));
  });
  return members;
}

function checkFormat(reads: ReadTxn, findings: Findings): void {
  const value = reads.get('local', Buffer.from('format'));
  const place = { table: 'local', key: '"format"' };
  if (value === undefined) findings.damage('record', place, 'the format version is missing');
  else if (utf8Text(value) !== '1') {
    findings.damage('record', place, `the format is ${printable(value)}, not "1"`);
  }
}
