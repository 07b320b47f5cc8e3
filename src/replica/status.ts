/**
 * `etcd-ts replica status`, and the summary line that the follower prints. A replica is a cluster
 * that is kept as a live copy of another cluster, its source. The follower is the process that
 * replays the source's changes on the replica (not a raft follower).
 */
import { deadlineOf } from '../backup/source/source.ts';
import { changedUsersText } from '../base/reports/different-users.ts';
import { humanBytes } from '../base/text/human-bytes.ts';
import { plural } from '../base/text/plural.ts';
import { methods } from '../proto/generated/descriptors.ts';
import type { ReplicaRecord } from '../proto/generated/replicapb.ts';
import { formatId } from '../proto/ids.ts';
import { lagMsOf, sourceName, whyNotFollowing } from '../proto/replica-text.ts';
import { promotionText } from './promote.ts';
import {
  isRefusedBySource,
  Refusal,
  type Replica,
  reachSource,
  type Sides,
  withHint,
} from './sides.ts';
import { findWrites, lateWritesText } from './source-writes.ts';
import { UserCopy } from './users/user-copy.ts';
import { usersLeftText } from './users.ts';

export type Status = {
  readonly rows: readonly (readonly [title: string, text: string])[];
  /** The command fails if there is any problem. */
  readonly problems: readonly string[];
  readonly notes: readonly string[];
  readonly fields: object;
};

/**
 * The follower confirms about once a second that the replica has every change, so a lag below this
 * is not shown.
 */
const shownLagMsMin = 3_000;

const time = (ms: number): string => new Date(ms).toISOString();

export async function statusOf(sides: Sides): Promise<Status> {
  const { record, revision } = sides.replica;
  const status = await (record.promotion ? promotedStatus(sides) : replicaStatus(sides));
  const role = record.promotion ? 'promoted' : record.stop ? 'stopped' : 'replica';
  const source = { clusterId: formatId(record.sourceId), endpoints: record.sourceEndpoints };
  const { problems, notes } = status;
  return { ...status, fields: { role, source, revision, ...status.fields, problems, notes } };
}

async function replicaStatus(sides: Sides): Promise<Status> {
  const { replica, clock } = sides;
  const seen = await askSource(sides).catch((error: Error) => error);
  // Read the replica again, or the time that the source took to answer would look like lag.
  await replica.refresh(true);
  const { record, revision, storeBytes } = replica;
  const { report, verified, unverified, stop } = record;
  const now = seen instanceof Error ? report : { ...report, ...seen };
  const { sourceRevision = 0, sourceBytes = 0, users = '', usersLeft = '' } = now ?? {};
  const hasOtherUsers = users !== '' && users !== record.seededUsers;
  const refusal = seen instanceof Refusal && stop === undefined ? seen.message : undefined;
  const problem = refusal ?? whyNotFollowing(record, clock.wallMs());
  const lag = lagText(replica, sourceRevision, clock.wallMs());
  const reported = "the source's figures are those of the follower's last report";
  return {
    rows: [
      ['role', `${stop ? 'stopped ' : ''}replica of ${sourceName(record)}`],
      ['revision', `${revision}, ${seen instanceof Error ? 'at least ' : ''}${lag}`],
      ['verified', verifiedText(record)],
      ['size', sizesText(sourceBytes, storeBytes)],
    ],
    problems: problem === undefined ? [] : [problem],
    notes: [
      ...record.flagAdvice,
      ...(hasOtherUsers ? [changedUsersText(users, usersLeft)] : []),
      ...(seen instanceof Error ? [refusal ? reported : `${reported}: ${withHint(seen)}`] : []),
    ],
    fields: {
      sourceRevision,
      sourceBytes,
      storeBytes,
      users,
      usersMatch: !hasOtherUsers,
      completeUntil: time(report?.completeMs || record.seededMs),
      verifiedRevision: verified?.revision ?? 0,
      ...(unverified !== '' && { unverified }),
      ...(stop && { stopReason: stop.reason }),
    },
  };
}

async function askSource(sides: Sides) {
  const { source } = sides;
  const { connection, revision: sourceRevision } = await reachSource(sides);
  const { dbSize } = await connection.call(methods.Maintenance.Status, {}, deadlineOf(source));
  // Comparing the users fails if the replica has no quorum, or if the caller lacks the role root
  // there. The follower's last report is used instead.
  const users = await new UserCopy(sides).look(connection, 'read').catch(() => undefined);
  return { sourceRevision, sourceBytes: dbSize, ...users };
}

async function promotedStatus(sides: Sides): Promise<Status> {
  const { record } = sides.replica;
  const { revision = 0, isForced = false } = record.promotion ?? {};
  const late = await findWrites(sides, revision).catch((error: Error) => error);
  const fields = { promotedRevision: revision, isForced };
  const rows = [
    ['role', `ordinary cluster, ${promotionText(record)}`],
    ['former source', sourceName(record)],
  ] as const;
  const users = isForced ? usersLeftText(record) : undefined;
  const notes = users === undefined ? [] : [users];
  if (late instanceof Error) {
    const unchecked = `the former source could not be checked for later writes: ${withHint(late)}`;
    return isRefusedBySource(late)
      ? { rows, problems: [unchecked], notes, fields }
      : { rows, problems: [], notes: [...notes, unchecked], fields };
  }
  const problem = lateWritesText(late, isForced);
  const runs = 'the former source has taken no write, but still runs: stop it';
  const listed = (wanted: boolean) =>
    late.writes.flatMap(({ isDeletion, ...write }) => (isDeletion === wanted ? [write] : []));
  return {
    rows,
    problems: problem === undefined ? [] : [problem],
    notes: problem === undefined ? [...notes, runs] : notes,
    fields: { ...fields, latePuts: listed(false), lateDeletions: listed(true) },
  };
}

/**
 * Sums up the replica in one line. The source's figures are those of the follower's last report.
 */
export function summaryLine(replica: Replica, nowMs: number): string {
  const { record, revision, storeBytes } = replica;
  const { sourceRevision = 0, sourceBytes = 0 } = record.report ?? {};
  const { verified, unverified } = record;
  const proof = verified && !unverified ? `verified at ${verified.revision}` : verifiedText(record);
  const lag = lagText(replica, sourceRevision, nowMs);
  return `revision ${revision}, ${lag}; ${proof}; ${sizesText(sourceBytes, storeBytes)}`;
}

function lagText({ record, revision }: Replica, sourceRevision: number, nowMs: number): string {
  const lagMs = lagMsOf(record, nowMs);
  const behind = `${plural(Math.max(0, sourceRevision - revision), 'revision')} behind`;
  return lagMs < shownLagMsMin
    ? behind
    : `${behind}, last complete ${Math.round(lagMs / 1_000)} s ago`;
}

function verifiedText({ verified, unverified }: ReplicaRecord): string {
  const last = verified && `equal at revision ${verified.revision} (${time(verified.atMs)})`;
  if (unverified === '' && last !== undefined) return last;
  return `unverified, because ${unverified}${last === undefined ? '' : `; last ${last}`}`;
}

function sizesText(sourceBytes: number, storeBytes: number): string {
  return `source ${humanBytes(sourceBytes)}, replica ${humanBytes(storeBytes)}`;
}
