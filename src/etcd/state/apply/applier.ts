import { assert, broken } from '../../../base/assert.ts';
import { emptyBytes } from '../../../base/bytes.ts';
import type { Log } from '../../../base/log.ts';
import type { Steps } from '../../../base/steps.ts';
import { DamageError, EtcdError, ReplicaError, StatusError } from '../../../proto/errors.ts';
import {
  type AlarmRequest,
  AlarmRequest_AlarmAction,
  AlarmType,
  decodeInternalRaftRequest,
  type InternalRaftRequest,
  type PutRequest,
  type TxnRequest,
} from '../../../proto/generated/etcdserverpb.ts';
import { type ConfChange, type Entry, EntryType } from '../../../proto/generated/raftpb.ts';
import { formatId } from '../../../proto/ids.ts';
import type { Encoded } from '../../../proto/kv-response.ts';
import { responseParts } from '../../../proto/kv-response.ts';
import { requestKindOf } from '../../../proto/request-kind.ts';
import { limits } from '../../config/limits.ts';
import type { WriteTxn } from '../../storage/backend/backend.ts';
import { type RequestTiming, untimed } from '../../telemetry/timing/timing.ts';
import { hasSpace, leaseGrantCost, putCost, replayCost, txnCost } from '../alarm/quota.ts';
import type { Member } from '../membership/member.ts';
import type { CompactionJob } from '../mvcc/compaction.ts';
import { PrefetchKeys } from '../mvcc/prefetch-keys.ts';
import type { ReadSteps } from '../mvcc/sliced-read.ts';
import type { Change } from '../mvcc/store.ts';
import { type Applied, readApplied, writeApplied } from './applied-index.ts';
import { checkProposer } from './auth.ts';
import type { Bump } from './bump.ts';
import { ApplyContext } from './context.ts';
import {
  confChangeIn,
  decodeRequest,
  maybeDecodeRequest,
  UnreadableEntryError,
} from './entry-request.ts';
import { deletionOf } from './replica.ts';
import { applyRequest, type RequestEffect, stepsOf } from './request.ts';
import type { State } from './state.ts';

export type AppliedConfChange = {
  readonly change: ConfChange;
  readonly members: readonly Member[];
};

export type AppliedCompaction = { readonly revision: number; readonly done: Promise<void> };

export type Outcome =
  | {
      readonly kind: 'answer';
      /** The encoded response without its header (field 1). */
      readonly body: Uint8Array;
      /** The chunks that follow `body` in the response of a `LongEntry`. */
      readonly rest?: readonly Uint8Array[];
      readonly revision: number;
    }
  /**
   * The response is still to be read. Pass `read` to `MvccStore.readAnswer` before anything else is
   * applied.
   */
  | { readonly kind: 'unread'; readonly read: () => ReadSteps<Encoded>; readonly revision: number }
  | { readonly kind: 'error'; readonly error: EtcdError | StatusError }
  | { readonly kind: 'none' };

const none: Outcome = { kind: 'none' };
const noChanges: readonly Change[] = [];

/** The result of applying an entry. It is filled in place, so all instances share one shape. */
export class AppliedEntry {
  readonly index: number;
  readonly term: number;
  /** 0n when no caller on this member is waiting. */
  requestId = 0n;
  outcome: Outcome = none;
  /** For watchers, in (main, sub) order. */
  changes: readonly Change[] = noChanges;
  /**
   * True if the entry made too many changes to keep, so `changes` is empty. Watchers then read the
   * changes from the store.
   */
  hasSpilled = false;
  /** The empty entry that starts a leader's term: the leader promotes its lessor after it. */
  leaderNoop = false;
  /** For raft and the peer transport; `change.nodeId` is 0n when the change was refused. */
  confChange: AppliedConfChange | undefined = undefined;
  /** `done` resolves when the old revisions are gone; rejects only when the member must stop. */
  compaction: AppliedCompaction | undefined = undefined;
  /** The alarm to propose when this entry exceeded the quota and NOSPACE is not yet active. */
  alarmToRaise: AlarmRequest | undefined = undefined;
  /** Set if the entry has made the revision jump ahead, which compacts every watcher's position. */
  bump: Bump | undefined = undefined;
  alarmsChanged = false;
  membersChanged = false;
  clusterVersionChanged = false;

  constructor({ index, term }: Entry) {
    this.index = index;
    this.term = term;
  }
}

export type ApplierOptions = {
  readonly memberId: bigint;
  /** `--quota-backend-bytes`; undefined: no quota. */
  readonly quotaBytes: number | undefined;
  /** Defaults to `limits.answerBytesMax`. */
  readonly answerBytesMax?: number;
  /** Defaults to `limits.applyChangesMax`. */
  readonly changesMax?: number;
  readonly log?: Log;
};

/** A fully decoded client request; exactly one field is set. */
export type DecodedRequest = { readonly put?: PutRequest; readonly txn?: TxnRequest };

/** A request that this member proposed and whose caller is still waiting. */
export type OwnRequest = { readonly requestId: bigint; readonly request: DecodedRequest };

/**
 * An entry that visits so many keys that it is applied in slices, over several turns of the event
 * loop. Readers see none of its changes until the last slice.
 */
export type LongEntry = {
  readonly request: InternalRaftRequest;
  /** 0n when no caller on this member is waiting. */
  readonly requestId: bigint;
  /**
   * Runs one slice. Only the last slice returns the result. Await the backend's `room` between two
   * slices.
   */
  slice(keysMax: number): AppliedEntry | undefined;
  /** Gives the entry up, after an error that stops the member. */
  fail(error: Error): void;
};

type LongParts = Pick<Batch, 'isAwaited' | 'timing'> & {
  readonly nowMs: number;
  /**
   * Once the entry has made more changes than this, all of its changes are passed to `spilled` as
   * they are made, and none is kept.
   */
  readonly changesMax: number;
  readonly spilled: (changes: readonly Change[]) => void;
};

/** A compaction that an entry has scheduled. It starts only when the batch is committed. */
type Scheduled = { readonly entry: AppliedEntry; readonly job: CompactionJob };

/** State shared by all entries of a batch. */
type Batch = {
  readonly context: ApplyContext;
  readonly isAwaited: (requestId: bigint) => boolean;
  readonly ownRequest: (entry: Entry) => OwnRequest | undefined;
  readonly sizeBytes: number;
  readonly timing: Pick<RequestTiming, 'applied'>;
  readonly scheduled: Scheduled[];
  readonly entryKeysMax: number;
  /** An estimate of the keys that the batch's entries have visited. */
  keys: number;
};

/** Upper bound for a request's quota cost beyond its own bytes. */
const quotaMarginBytes = 128 * 256;
const noOwnRequest = (): undefined => undefined;

/**
 * The deterministic state machine behind the log: the same entries give the same state everywhere.
 */
export class Applier {
  readonly #state: State;
  readonly #options: ApplierOptions;
  #applied: Applied;
  #hasMetV2Write = false;
  /** Reused for every request that this member proposed. */
  readonly #own: { -readonly [K in keyof InternalRaftRequest]: InternalRaftRequest[K] } =
    decodeInternalRaftRequest(emptyBytes);

  constructor(state: State, options: ApplierOptions) {
    this.#state = state;
    this.#options = options;
    this.#applied = state.backend.read(readApplied);
  }

  get appliedIndex(): number {
    return this.#applied.index;
  }

  get appliedTerm(): number {
    return this.#applied.term;
  }

  /**
   * Prefetches the data these entries need while the store's pages must be read from the disk.
   * Skipping the prefetch is safe, but the event loop then blocks on the disk.
   */
  readAhead(entries: readonly Entry[]): Promise<void> | undefined {
    const { ahead } = this.#state.store;
    if (!ahead.isWorthwhile) return undefined;
    const requests = entries.flatMap((entry) => maybeDecodeRequest(entry) ?? []);
    const { keys, valued, ranges, leases } = new PrefetchKeys(requests);
    return ahead.all(keys, valued, ranges, leases);
  }

  /**
   * Applies committed entries in order in one backend transaction, which also stores the applied
   * index and term: after a crash an entry is applied entirely or not at all. A rejected request
   * becomes its entry's outcome; any other error (an unreadable entry, a failing disk) is thrown
   * and the member must stop. `ownRequest` saves decoding entries that this member proposed. The
   * batch ends early once it has visited many keys; the caller applies the rest later. It also ends
   * before an entry that may visit more than `entryKeysMax`, which is left to `beginLong`.
   */
  applyBatch(
    entries: readonly Entry[],
    isAwaited: (requestId: bigint) => boolean,
    nowMs: number,
    ownRequest: (entry: Entry) => OwnRequest | undefined = noOwnRequest,
    timing: Pick<RequestTiming, 'applied'> = untimed,
    entryKeysMax = Number.POSITIVE_INFINITY,
  ): readonly AppliedEntry[] {
    if (entries.length === 0) return [];
    const { store } = this.#state;
    const sizeBytes = this.#sizeForQuota(entries);
    const applied: AppliedEntry[] = [];
    const scheduled: Scheduled[] = [];
    let { index, term } = this.#applied;
    let changes = 0;
    store.write((txn) => {
      const { answerBytesMax = limits.answerBytesMax, changesMax = limits.applyChangesMax } =
        this.#options;
      const context = new ApplyContext(this.#state, store.begin(txn), nowMs, answerBytesMax);
      const batch = {
        context,
        isAwaited,
        ownRequest,
        sizeBytes,
        timing,
        scheduled,
        entryKeysMax,
        keys: 0,
      };
      for (const entry of entries) {
        checkFollows(entry, index);
        const result = this.#applyEntry(batch, entry);
        if (result === undefined) break;
        ({ index, term } = entry);
        applied.push(result);
        changes += result.changes.length;
        if (Math.max(changes, batch.keys) >= changesMax) break;
      }
      if (applied.length > 0) writeApplied(txn, { index, term });
    });
    this.#applied = { index, term };
    for (const { entry, job } of scheduled) {
      entry.compaction = { revision: job.to, done: store.startCompaction(job) };
    }
    return applied;
  }

  /**
   * Begins to apply an entry that `applyBatch` found too long. A crash before the last slice loses
   * all of its changes, and the entry is applied again from the log.
   */
  beginLong(entry: Entry, parts: LongParts): LongEntry {
    const { backend, store } = this.#state;
    const { answerBytesMax = limits.answerBytesMax } = this.#options;
    const request = decodeRequest(entry);
    assert(typeof request !== 'string' && backend.beginLongWrite !== undefined, 'it can be sliced');
    checkFollows(entry, this.#applied.index);
    const applied = new AppliedEntry(entry);
    applied.requestId = awaitedId(request, parts.isAwaited);
    const sizeBytes = this.#sizeForQuota([entry]);
    const long = backend.beginLongWrite();
    let context: ApplyContext | undefined;
    let steps: Steps<void> | undefined;
    const run = (txn: WriteTxn, keysMax: number): boolean => {
      context ??= new ApplyContext(this.#state, store.begin(txn), parts.nowMs, answerBytesMax);
      steps ??= this.#longSteps(context, request, sizeBytes, applied);
      const { write } = context;
      write.txn = txn;
      write.budget.renew(keysMax, limits.readSlice.bytesMax);
      const isLast = steps.next().done === true;
      if (write.hasSpilled || write.changes.length > parts.changesMax) parts.spilled(write.spill());
      if (isLast) writeApplied(txn, entry);
      return isLast;
    };
    const slice = (keysMax: number): AppliedEntry | undefined => {
      if (!store.write((txn) => run(txn, keysMax))) return undefined;
      long.end();
      this.#applied = { index: entry.index, term: entry.term };
      this.#end(context as ApplyContext, request, applied, parts.timing);
      return applied;
    };
    return { request, requestId: applied.requestId, slice, fail: (error) => long.fail(error) };
  }

  *#longSteps(
    context: ApplyContext,
    request: InternalRaftRequest,
    sizeBytes: number,
    applied: AppliedEntry,
  ): Steps<void> {
    try {
      this.#begin(context, request, applied);
      context.mayReadLater = context.isAwaited && this.#state.store.mayReadAnswer;
      const steps = stepsOf(context, request);
      assert(steps !== undefined, 'a long entry visits keys');
      const body = yield* steps;
      const { revision } = context.write;
      applied.outcome =
        this.#refusalOf(context, request, sizeBytes, applied) ??
        (typeof body === 'function'
          ? { kind: 'unread', read: body, revision }
          : { kind: 'answer', ...responseParts(body), revision });
    } catch (error) {
      applied.outcome = rejection(context, error);
    }
  }

  /** Returns undefined, and does nothing, if the entry is long. */
  #applyEntry(batch: Batch, entry: Entry): AppliedEntry | undefined {
    const applied = new AppliedEntry(entry);
    if (entry.type === EntryType.EntryConfChange) {
      this.#applyConfChange(batch, entry, applied);
      return applied;
    }
    if (entry.type !== EntryType.EntryNormal) {
      throw new UnreadableEntryError(entry, `it has type ${entry.type}`);
    }
    const own = batch.ownRequest(entry);
    if (entry.data.length === 0) {
      applied.leaderNoop = true;
    } else if (own !== undefined && !this.#state.auth.isEnabled) {
      applied.requestId = own.requestId;
      this.#own.put = own.request.put;
      this.#own.txn = own.request.txn;
      if (isLong(batch, this.#own, applied)) return undefined;
      this.#applyRequest(batch, this.#own, applied);
    } else {
      const request = decodeRequest(entry);
      if (request === 'v2-write') this.#warnOfV2Write(entry);
      if (typeof request === 'string') return applied;
      if (requestKindOf(request) === undefined) {
        throw new UnreadableEntryError(entry, 'its request is of an unknown kind');
      }
      applied.requestId = awaitedId(request, batch.isAwaited);
      if (isLong(batch, request, applied)) return undefined;
      this.#applyRequest(batch, request, applied);
    }
    return applied;
  }

  /**
   * etcd 3.6 stops at a v2 write. If etcd-ts did too, a single v2 client of a 3.5 member could stop
   * every etcd-ts member of the cluster for good.
   */
  #warnOfV2Write({ index }: Entry): void {
    if (this.#hasMetV2Write) return;
    this.#hasMetV2Write = true;
    this.#options.log?.warn(
      "a client writes through etcd's v2 API; etcd-ts neither keeps nor serves those keys",
      { index },
    );
  }

  #applyRequest(batch: Batch, request: InternalRaftRequest, applied: AppliedEntry): void {
    const { context, sizeBytes } = batch;
    try {
      this.#begin(context, request, applied);
      const effect = applyRequest(context, request);
      const { body } = effect;
      const refusal = this.#refusalOf(context, request, sizeBytes, applied);
      applied.outcome = refusal ?? { kind: 'answer', body, revision: context.write.revision };
      // Encoding a kilobyte of a response takes about as long as visiting a key.
      batch.keys += body.length >>> 10;
      noteEffects(batch, effect, applied);
    } catch (error) {
      applied.outcome = rejection(context, error);
    }
    this.#end(context, request, applied, batch.timing);
  }

  /**
   * Throws if an alarm or the proposer's permissions forbid the request, or if it is not allowed on
   * a replica (a read-only copy of another cluster).
   */
  #begin(context: ApplyContext, request: InternalRaftRequest, applied: AppliedEntry): void {
    context.next(applied.index, applied.requestId !== 0n);
    context.write.next();
    checkAlarms(this.#state, request);
    if (this.#state.auth.isEnabled) checkProposer(context, request);
    if (this.#state.replica.isActive && usesKeysOrLeases(request)) throw new ReplicaError();
  }

  /** The error that replaces the response of a request that was applied. */
  #refusalOf(
    { refusal }: ApplyContext,
    request: InternalRaftRequest,
    sizeBytes: number,
    applied: AppliedEntry,
  ): Outcome | undefined {
    if (fitsQuota(request, sizeBytes, this.#options.quotaBytes)) {
      return refusal && { kind: 'error', error: refusal };
    }
    applied.alarmToRaise = this.#alarmToRaise();
    return { kind: 'error', error: new EtcdError('NoSpace') };
  }

  #end(
    { write }: ApplyContext,
    request: InternalRaftRequest,
    applied: AppliedEntry,
    timing: Batch['timing'],
  ): void {
    applied.changes = write.changes;
    applied.hasSpilled = write.hasSpilled;
    this.#state.store.end(write);
    if (applied.alarmsChanged && request.alarm) logAlarm(this.#options.log, request.alarm);
    const { outcome } = applied;
    if (outcome.kind === 'error') timing.applied(request, undefined, outcome.error);
    else timing.applied(request, outcome.kind === 'answer' ? outcome.body : undefined, undefined);
  }

  /**
   * The size to check against the quota. Free pages are slow to count, so they are subtracted only
   * when the file looks too large. Unlike in etcd, space freed by a compaction is available without
   * a defragmentation.
   */
  #sizeForQuota(entries: readonly Entry[]): number {
    const { quotaBytes } = this.#options;
    if (quotaBytes === undefined) return 0;
    const { backend } = this.#state;
    const sizeBytes = backend.sizeBytes();
    let batchBytes = 0;
    for (const { data } of entries) batchBytes += data.length + quotaMarginBytes;
    return sizeBytes + batchBytes < quotaBytes ? sizeBytes : backend.sizeInUseBytes();
  }

  /** A rejected change is still passed to raft, as a no-op, because raft is waiting for it. */
  #applyConfChange({ context, isAwaited }: Batch, entry: Entry, applied: AppliedEntry): void {
    const change = confChangeIn(entry);
    const { membership, store } = this.#state;
    if (change.id !== 0n && isAwaited(change.id)) applied.requestId = change.id;
    try {
      membership.apply(context.write.txn, change);
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      applied.outcome = { kind: 'error', error };
      applied.confChange = { change: { ...change, nodeId: 0n }, members: membership.members() };
      return;
    }
    applied.outcome = { kind: 'answer', body: emptyBytes, revision: store.currentRevision };
    applied.confChange = { change, members: membership.members() };
    applied.membersChanged = true;
  }

  /**
   * Only a voter raises the alarm, because a member that is still joining must not stop the
   * cluster's writes.
   */
  #alarmToRaise(): AlarmRequest | undefined {
    const { alarms, membership } = this.#state;
    if (alarms.has(AlarmType.NOSPACE)) return undefined;
    const { voters } = membership.confState();
    if (voters.length > 0 && !voters.includes(this.#options.memberId)) return undefined;
    return {
      action: AlarmRequest_AlarmAction.ACTIVATE,
      memberID: this.#options.memberId,
      alarm: AlarmType.NOSPACE,
    };
  }
}

function checkFollows({ index }: Entry, appliedIndex: number): void {
  if (index !== appliedIndex + 1)
    throw broken(`entry ${index} follows applied entry ${appliedIndex}`);
}

function awaitedId(request: InternalRaftRequest, isAwaited: Batch['isAwaited']): bigint {
  const id = request.ID !== 0n ? request.ID : (request.header?.ID ?? 0n);
  return id !== 0n && isAwaited(id) ? id : 0n;
}

function isLong(batch: Batch, request: InternalRaftRequest, { requestId }: AppliedEntry): boolean {
  const { context, entryKeysMax } = batch;
  if (request.put !== undefined || entryKeysMax === Number.POSITIVE_INFINITY) return false;
  const replayed = request.replay?.revision;
  const write = replayed === undefined ? request : deletionOf(replayed);
  const keys =
    (replayed?.changes.length ?? 0) +
    (write ? context.write.estimateKeyVisits(write, entryKeysMax, requestId !== 0n) : 0);
  batch.keys += keys;
  return keys > entryKeysMax;
}

/** The outcome of a rejected request. Any other error is thrown again. */
function rejection({ write, index }: ApplyContext, error: unknown): Outcome {
  if (!(error instanceof EtcdError) && !(error instanceof StatusError)) throw error;
  // The other members apply the entry. If this member refused it because of local damage, its state
  // would differ from theirs.
  if (error instanceof DamageError) throw error;
  if (write.hasChanged) throw broken(`refused entry ${index} changed something`);
  return { kind: 'error', error };
}

function noteEffects({ scheduled }: Batch, effect: RequestEffect, applied: AppliedEntry): void {
  const { bumpedFrom: revision, to: bumpedRevision = 0 } = effect.compaction ?? {};
  if (revision !== undefined) applied.bump = { revision, bumpedRevision };
  applied.alarmsChanged = effect.alarmsChanged === true;
  applied.membersChanged = effect.membersChanged === true;
  applied.clusterVersionChanged = effect.clusterVersionChanged === true;
  if (effect.compaction !== undefined) scheduled.push({ entry: applied, job: effect.compaction });
}

/** The messages and their first two fields are those of etcd 3.5. */
function logAlarm(log: Log | undefined, { action, alarm, memberID }: AlarmRequest): void {
  const isSpace = alarm === AlarmType.NOSPACE;
  const fields = { alarm: isSpace ? 'NOSPACE' : 'CORRUPT', from: formatId(memberID) };
  if (action !== AlarmRequest_AlarmAction.ACTIVATE) return log?.warn('alarm disarmed', fields);
  const next = 'delete and compact, or enlarge the quota or the volume; then disarm the alarm';
  log?.warn('alarm raised', isSpace ? { ...fields, next } : fields);
}

function usesKeysOrLeases(request: InternalRaftRequest): boolean {
  const { put, txn, leaseGrant, range, deleteRange, compaction, leaseRevoke } = request;
  return (
    (range ?? put ?? deleteRange ?? txn ?? compaction ?? leaseGrant ?? leaseRevoke) !== undefined
  );
}

/** Throws if an active CORRUPT or NOSPACE alarm forbids the request. */
function checkAlarms({ alarms }: State, request: InternalRaftRequest): void {
  const { put, txn, leaseGrant, replay } = request;
  if (
    alarms.has(AlarmType.CORRUPT) &&
    (usesKeysOrLeases(request) || replay?.revision !== undefined)
  )
    throw new EtcdError('Corrupt');
  if (alarms.has(AlarmType.NOSPACE)) {
    const grows = (put ?? leaseGrant) !== undefined || (replay && replayCost(replay) > 0);
    if (grows || (txn !== undefined && txnCost(txn) > 0)) throw new EtcdError('NoSpace');
  }
}

/**
 * Whether the request fits the quota, given the size before it. A request that does not fit is
 * still applied, since other members may have room, but it returns NoSpace and raises an alarm.
 */
function fitsQuota(
  { put, txn, leaseGrant, replay }: InternalRaftRequest,
  sizeBytes: number,
  quotaBytes: number | undefined,
): boolean {
  if (quotaBytes === undefined) return true;
  if (put !== undefined) return hasSpace(sizeBytes, putCost(put), quotaBytes);
  if (txn !== undefined) return hasSpace(sizeBytes, txnCost(txn), quotaBytes);
  if (leaseGrant !== undefined) return hasSpace(sizeBytes, leaseGrantCost, quotaBytes);
  return replay === undefined || hasSpace(sizeBytes, replayCost(replay), quotaBytes);
}
