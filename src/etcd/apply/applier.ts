import { broken } from '../../base/assert.ts';
import { emptyBytes } from '../../base/bytes.ts';
import type { Log } from '../../base/log.ts';
import { hasSpace, leaseGrantCost, putCost, txnCost } from '../alarm/quota.ts';
import { limits } from '../config/limits.ts';
import { EtcdError, StatusError } from '../errors.ts';
import type { Member } from '../membership/member.ts';
import type { CompactionJob } from '../mvcc/compaction.ts';
import type { Change } from '../mvcc/store.ts';
import {
  type AlarmRequest,
  AlarmRequest_AlarmAction,
  AlarmType,
  decodeInternalRaftRequest,
  type InternalRaftRequest,
  type PutRequest,
  type TxnRequest,
} from '../proto/generated/etcdserverpb.ts';
import { type ConfChange, type Entry, EntryType } from '../proto/generated/raftpb.ts';
import { requestKindOf } from '../proto/request-kind.ts';
import { type RequestTiming, untimed } from '../timing/timing.ts';
import { type Applied, readApplied, writeApplied } from './applied-index.ts';
import { checkProposer } from './auth.ts';
import { ApplyContext } from './context.ts';
import { confChangeIn, requestIn, UnreadableEntryError } from './entry-request.ts';
import { KeysAhead } from './keys-ahead.ts';
import { applyRequest, type RequestEffect } from './request.ts';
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
      readonly revision: number;
    }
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
  /** The empty entry that starts a leader's term: the leader promotes its lessor after it. */
  leaderNoop = false;
  /** For raft and the peer transport; `change.nodeId` is 0n when the change was refused. */
  confChange: AppliedConfChange | undefined = undefined;
  /** `done` resolves when the old revisions are gone; rejects only when the member must stop. */
  compaction: AppliedCompaction | undefined = undefined;
  /** The alarm to propose when this entry exceeded the quota and NOSPACE is not yet active. */
  alarmToRaise: AlarmRequest | undefined = undefined;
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

/** Background work starts only when the batch is committed. */
type Scheduled = { readonly entry: AppliedEntry; readonly job: CompactionJob };

/** State shared by all entries of a batch. */
type Batch = {
  readonly context: ApplyContext;
  readonly isAwaited: (requestId: bigint) => boolean;
  readonly ownRequest: (entry: Entry) => OwnRequest | undefined;
  readonly sizeBytes: number;
  readonly timing: Pick<RequestTiming, 'applied'>;
  readonly scheduled: Scheduled[];
};

/** Upper bound for a request's quota cost beyond its own bytes. */
const quotaMarginBytes = 128 * 256;
const noOwnRequest = (): undefined => undefined;

/** The deterministic state machine behind the log: the same entries give the same state everywhere. */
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
   * Prefetches the data these entries need while the store is disk-bound. Skipping it is safe, but
   * the event loop then blocks on the disk.
   */
  readAhead(entries: readonly Entry[]): Promise<void> | undefined {
    const { ahead } = this.#state.store;
    if (!ahead.isWorth) return undefined;
    const { keys, valued, ranges, leases } = new KeysAhead(entries);
    return ahead.all(keys, valued, ranges, leases);
  }

  /**
   * Applies committed entries in order in one backend transaction, which also stores the applied
   * index and term: after a crash an entry is applied entirely or not at all. A rejected request
   * becomes its entry's outcome; any other error (an unreadable entry, a failing disk) is thrown
   * and the member must stop. `ownRequest` saves decoding entries that this member proposed. The
   * batch ends early once it has changed many keys; the caller applies the rest later.
   */
  applyBatch(
    entries: readonly Entry[],
    isAwaited: (requestId: bigint) => boolean,
    nowMs: number,
    ownRequest: (entry: Entry) => OwnRequest | undefined = noOwnRequest,
    timing: Pick<RequestTiming, 'applied'> = untimed,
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
      const batch = { context, isAwaited, ownRequest, sizeBytes, timing, scheduled };
      for (const entry of entries) {
        index += 1;
        if (entry.index !== index) {
          throw broken(`entry ${entry.index} follows applied entry ${index - 1}`);
        }
        term = entry.term;
        const result = this.#applyEntry(batch, entry);
        applied.push(result);
        changes += result.changes.length;
        if (changes >= changesMax) break;
      }
      writeApplied(txn, { index, term });
    });
    this.#applied = { index, term };
    for (const { entry, job } of scheduled) {
      entry.compaction = { revision: job.to, done: store.startCompaction(job) };
    }
    return applied;
  }

  #applyEntry(batch: Batch, entry: Entry): AppliedEntry {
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
      this.#applyRequest(batch, this.#own, applied);
    } else {
      const request = requestIn(entry);
      if (request === 'v2-write') this.#warnOfV2Write(entry);
      if (typeof request === 'string') return applied;
      if (requestKindOf(request) === undefined) {
        throw new UnreadableEntryError(entry, 'its request is of an unknown kind');
      }
      const id = request.ID !== 0n ? request.ID : (request.header?.ID ?? 0n);
      if (id !== 0n && batch.isAwaited(id)) applied.requestId = id;
      this.#applyRequest(batch, request, applied);
    }
    return applied;
  }

  /** etcd 3.6 stops here. That would let one v2 client of a 3.5 member end all of ours for good. */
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
    const { write } = context;
    context.next(applied.index, applied.requestId !== 0n);
    write.next();
    try {
      checkAlarms(this.#state, request);
      if (this.#state.auth.isEnabled) checkProposer(context, request);
      const fits = fitsQuota(request, sizeBytes, this.#options.quotaBytes);
      const effect = applyRequest(context, request);
      if (!fits) {
        applied.outcome = { kind: 'error', error: new EtcdError('NoSpace') };
        applied.alarmToRaise = this.#alarmToRaise();
      } else if (context.refusal !== undefined) {
        applied.outcome = { kind: 'error', error: context.refusal };
      } else {
        applied.outcome = { kind: 'answer', body: effect.body, revision: write.revision };
      }
      noteEffects(batch, effect, applied);
    } catch (error) {
      if (!(error instanceof EtcdError) && !(error instanceof StatusError)) throw error;
      if (write.changes.length > 0) {
        throw broken(`refused entry ${applied.index} changed something`);
      }
      applied.outcome = { kind: 'error', error };
    }
    applied.changes = write.changes;
    this.#state.store.end(write);
    const { outcome } = applied;
    if (outcome.kind === 'error') batch.timing.applied(request, undefined, outcome.error);
    else
      batch.timing.applied(
        request,
        outcome.kind === 'answer' ? outcome.body : undefined,
        undefined,
      );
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

  /** Only a voter raises it: a member that is still joining must not stop the cluster's writes. */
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

function noteEffects({ scheduled }: Batch, effect: RequestEffect, applied: AppliedEntry): void {
  applied.alarmsChanged = effect.alarmsChanged === true;
  applied.membersChanged = effect.membersChanged === true;
  applied.clusterVersionChanged = effect.clusterVersionChanged === true;
  if (effect.compaction !== undefined) scheduled.push({ entry: applied, job: effect.compaction });
}

/** Throws if an active CORRUPT or NOSPACE alarm forbids the request. */
function checkAlarms({ alarms }: State, request: InternalRaftRequest): void {
  const { put, txn, leaseGrant, range, deleteRange, compaction, leaseRevoke } = request;
  if (alarms.has(AlarmType.CORRUPT)) {
    const readsOrWrites = range ?? put ?? deleteRange ?? txn ?? compaction;
    if ((readsOrWrites ?? leaseGrant ?? leaseRevoke) !== undefined) throw new EtcdError('Corrupt');
  }
  if (alarms.has(AlarmType.NOSPACE)) {
    const grows = put !== undefined || leaseGrant !== undefined;
    if (grows || (txn !== undefined && txnCost(txn) > 0)) throw new EtcdError('NoSpace');
  }
}

/**
 * Whether the request fits the quota, given the size before it. A request that does not fit is
 * still applied, since other members may have room, but it returns NoSpace and raises an alarm.
 */
function fitsQuota(
  { put, txn, leaseGrant }: InternalRaftRequest,
  sizeBytes: number,
  quotaBytes: number | undefined,
): boolean {
  if (quotaBytes === undefined) return true;
  if (put !== undefined) return hasSpace(sizeBytes, putCost(put), quotaBytes);
  if (txn !== undefined) return hasSpace(sizeBytes, txnCost(txn), quotaBytes);
  if (leaseGrant !== undefined) return hasSpace(sizeBytes, leaseGrantCost, quotaBytes);
  return true;
}
