/**
 * Applies the entries of a replica, which is a cluster that is a live copy of another cluster, its
 * source. The entries come from the "follower", which here is not raft's but the process that
 * replays the source's changes. A revision is applied only if it is the next one, and every other
 * step is safe to repeat. So retries and a second follower are harmless.
 */
import { emptyBytes, latin1Text } from '../../../base/bytes.ts';
import { revisionBump } from '../../../base/revision-bump.ts';
import type { Steps } from '../../../base/steps.ts';
import { Code, StatusError } from '../../../proto/errors.ts';
import type {
  Change,
  Leases,
  Promotion,
  ReplicaRecord,
  Report,
  Revision,
  Step,
} from '../../../proto/generated/replicapb.ts';
import { sumOfIds } from '../../../proto/ids.ts';
import type { ReadTxn } from '../../storage/backend/backend.ts';
import { attachedKeys } from '../../storage/backend/lease-keys.ts';
import type { CompactionJob } from '../mvcc/compaction.ts';
import type { Write } from '../mvcc/key-visit-estimator.ts';
import { bumpTo } from './bump.ts';
import type { ApplyContext } from './context.ts';
import { applyDeleteRange } from './kv.ts';
import { applyLeaseRevoke } from './lease.ts';
import { withRevision } from './request-sizes.ts';

/**
 * A lease has this TTL from its first key until the follower has asked the source for the real TTL.
 */
const provisionalTtlSeconds = 60;

/**
 * A revision may be given as a deleted range or a revoked lease, instead of a list of changes.
 * Returns the ordinary request that such a revision stands for.
 */
export function deletionOf({ deletedRange, revokedLease: ID }: Revision): Write | undefined {
  if (deletedRange !== undefined) return { deleteRange: { ...deletedRange, prevKv: false } };
  return ID === 0n ? undefined : { leaseRevoke: { ID } };
}

export function* applyRevision(context: ApplyContext, next: Revision): Steps<Uint8Array> {
  const { state, write } = context;
  const record = followingRecord(context);
  if (record === undefined || next.revision <= write.revision) return emptyBytes;
  if (next.revision !== write.revision + 1)
    throw refusal(`revision ${next.revision} cannot follow the replica's, ${write.revision}`);
  if (!(yield* fits(context, next))) {
    const message = `revision ${next.revision} of the source does not fit the replica's keys`;
    state.replica.store(write.txn, {
      ...record,
      stop: { reason: 'OtherHistory', message, revision: 0 },
    });
    return emptyBytes;
  }
  const sizes = yield* withRevision(record, next.changes, write);
  const { deleteRange, leaseRevoke } = deletionOf(next) ?? {};
  if (deleteRange !== undefined) yield* applyDeleteRange(context, deleteRange);
  if (leaseRevoke !== undefined) yield* applyLeaseRevoke(context, leaseRevoke);
  for (const change of next.changes) {
    if (write.budget.isSpent) yield;
    applyChange(context, change, next.revision);
  }
  state.replica.store(write.txn, { ...record, ...sizes, receivedMs: next.atMs });
  return emptyBytes;
}

function applyChange(
  { state, write, nowMs }: ApplyContext,
  change: Change,
  revision: number,
): void {
  const { key, value, lease } = change;
  if (change.isDeleted) return void write.deleteKey(key);
  if (lease !== 0n && isEmpty(write.txn, lease)) {
    if (!state.lessor.has(lease))
      state.lessor.grant(write.txn, lease, provisionalTtlSeconds, nowMs);
    state.lessor.noteFirstKey(lease, revision);
  }
  write.put(key, value, lease);
  write.budget.spend(1, key.length + value.length);
}

/**
 * Whether the source's revision fits this store: each put would get the same version and create
 * revision as in the source, and each deletion would find its key.
 */
function* fits({ write }: ApplyContext, { revision, changes }: Revision): Steps<boolean> {
  // A transaction with an open-ended range can change one key twice.
  const earlier = new Map<string, Change>();
  for (const change of changes) {
    if (write.budget.spend(1, change.key.length)) yield;
    const name = latin1Text(change.key);
    const twin = earlier.get(name);
    const live = twin === undefined ? write.live(change.key) : twin.isDeleted ? undefined : twin;
    const isNext = change.isDeleted
      ? live !== undefined
      : change.version === (live?.version ?? 0) + 1 &&
        change.createRevision === (live?.createRevision ?? revision);
    if (!isNext) return false;
    earlier.set(name, change);
  }
  return true;
}

/** Applies any step but a revision. */
export function applyStep(context: ApplyContext, step: Step): CompactionJob | undefined {
  const { state, write } = context;
  const { leases, compaction, report, check, stop, request, refusal: refused } = step;
  if (step.hold !== undefined) state.replica.heldUntilMs = context.nowMs + step.hold.ms;
  // A replica that has stopped following still records requests for its promotion, and their
  // refusals. Otherwise a request would stay open forever.
  const isAnswer = (request ?? refused) !== undefined && state.replica.isActive;
  const record = isAnswer ? state.replica.record : followingRecord(context);
  if (record === undefined) return undefined;
  const update = (fields: Partial<ReplicaRecord>): void =>
    state.replica.store(write.txn, { ...record, ...fields });
  if (report !== undefined) state.replica.noteReport(context.nowMs);
  if (leases !== undefined) applyLeases(context, leases);
  else if (report !== undefined) update({ report: merged(record, report) });
  else if (request !== undefined && request.id !== record.request?.id) update({ request });
  else if (refused !== undefined && isOpen(record, refused.id)) update({ request: refused });
  else if (check?.unverified === '') update({ verified: check, unverified: '' });
  else if (check !== undefined) update({ unverified: check.unverified });
  else if (stop !== undefined && write.revision < (stop.revision || Infinity)) update({ stop });
  else if (compaction !== undefined && compaction.revision > state.store.compactRevision)
    return state.store.scheduleCompaction(write.txn, compaction.revision);
  return undefined;
}

function isOpen({ request }: ReplicaRecord, id: string): boolean {
  return request?.id === id && request.reason === '';
}

function applyLeases({ state: { lessor }, write }: ApplyContext, leases: Leases): void {
  for (const lease of leases.granted) lessor.grantOrChange(write.txn, lease, leases.revision);
  for (const id of leases.endedLeases)
    if (isEmpty(write.txn, id) && lessor.has(id)) lessor.revoke(write.txn, id);
}

function isEmpty(txn: ReadTxn, lease: bigint): boolean {
  return attachedKeys(txn, lease, emptyBytes, 1).length === 0;
}

function merged({ report: last, seededMs }: ReplicaRecord, report: Report): Report {
  const before = last ?? report;
  // A stored time that is later than this report came from a clock that was ahead. Only the lag
  // that was measured by that clock is kept.
  const knownMs = before.completeMs || seededMs;
  const lagMs = Math.max(0, before.atMs - knownMs);
  const completeMs = knownMs > report.atMs ? report.atMs - lagMs : before.completeMs;
  return {
    ...report,
    completeMs: Math.max(completeMs, report.completeMs),
    sourceRevision: report.sourceRevision || before.sourceRevision,
    sourceBytes: report.sourceBytes || before.sourceBytes,
    users: report.users || before.users,
    usersLeft: report.users ? report.usersLeft : before.usersLeft,
    mark: report.mark || before.mark,
  };
}

/**
 * Promotes the replica to an ordinary cluster. A forced promotion moves the revision past every
 * revision that the source may have reached.
 */
export function applyPromotion(context: ApplyContext, asked: Promotion): CompactionJob | undefined {
  const { state, write, index, nowMs } = context;
  const { replica, lessor } = state;
  const { record } = replica;
  if (record === undefined || !replica.isActive) return undefined;
  const { revision } = write;
  if (!asked.isForced) {
    if (record.stop !== undefined) throw refusal(`the replica has stopped: ${record.stop.message}`);
    const isLate = asked.atMs > (record.request?.untilMs ?? 0);
    if (asked.requestId !== '' && (isLate || !isOpen(record, asked.requestId)))
      throw refusal('the request for this promotion has expired or was withdrawn');
    const leaseSum = sumOfIds(lessor.list(nowMs).map(({ id }) => id));
    if (revision !== asked.revision || leaseSum !== asked.leaseSum)
      throw refusal('the replica has changed since it was compared with its source: promote again');
  }
  const latest = Math.max(revision, record.report?.sourceRevision ?? 0, asked.revision);
  const bumpedRevision = asked.isForced ? latest + revisionBump : 0;
  const promotion = { ...asked, revision, bumpedRevision };
  replica.store(write.txn, { ...record, promotion, promotedIndex: index });
  lessor.release(write.txn, nowMs);
  return asked.isForced ? bumpTo(context, bumpedRevision) : undefined;
}

/** The record, while the cluster is a replica that has not stopped. */
function followingRecord({ state: { replica } }: ApplyContext): ReplicaRecord | undefined {
  return replica.isActive && replica.record?.stop === undefined ? replica.record : undefined;
}

function refusal(message: string): StatusError {
  return new StatusError(Code.failedPrecondition, `etcdserver: ${message}`);
}
