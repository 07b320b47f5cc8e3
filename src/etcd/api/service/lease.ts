import { concatBytes } from '../../../base/bytes.ts';
import type { Clock } from '../../../base/clock.ts';
import type { Budget, Steps } from '../../../base/steps.ts';
import { EtcdError, isEtcdError, ReplicaError } from '../../../proto/errors.ts';
import {
  encodeLeaseKeepAliveResponse,
  encodeLeaseLeasesResponse,
  encodeLeaseTimeToLiveResponse,
  type LeaseGrantRequest,
  type LeaseKeepAliveRequest,
  type LeaseLeasesRequest,
  type LeaseRevokeRequest,
  type LeaseTimeToLiveRequest,
  type LeaseTimeToLiveResponseInit,
} from '../../../proto/generated/etcdserverpb.ts';
import { limits } from '../../config/limits.ts';
import { callAsPromise } from '../../consensus/caller.ts';
import type { Answer, Consensus } from '../../consensus/consensus.ts';
import { SequentialIds } from '../../consensus/sequential-ids.ts';
import { internalClient, Job } from '../../scheduling/job.ts';
import type { Sharing } from '../../scheduling/sharing.ts';
import { leaseGrantCost } from '../../state/alarm/quota.ts';
import {
  type AuthContext,
  checkLeaseReadAllowed,
  checkLeaseWriteAllowed,
} from '../../state/auth/request-permission.ts';
import { byExpiry, type LeaseExpiry, type RenewResult } from '../../state/lease/lessor.ts';
import { SlicedSort } from '../../state/mvcc/sliced-sort.ts';
import type { Client } from '../../telemetry/calls/client.ts';
import type { Access, ServiceCall } from './access.ts';
import type { CostlyWrites } from './costly-writes.ts';
import { type LeaderAttempt, retryOnLeader } from './leader-retry.ts';
import { LeaseOwners } from './lease-owners.ts';
import type { SpaceGuard } from './space-guard.ts';

/** The part of the lessor that requests look at. */
export interface LeaseView {
  readonly size: number;
  has(id: bigint): boolean;
  status(
    id: bigint,
    nowMs: number,
  ): { readonly ttlSeconds: number; readonly remainingSeconds: number } | undefined;
  list(nowMs: number): LeaseExpiry[];
  renew(id: bigint, nowMs: number): RenewResult;
}

export type LeaseServiceOptions = {
  readonly consensus: Consensus;
  readonly access: Access;
  readonly lessor: () => LeaseView;
  readonly attachedKeys: (id: bigint, job: Job) => Promise<readonly Uint8Array[]>;
  readonly currentRevision: () => number;
  readonly isReplica: () => boolean;
  readonly space: SpaceGuard;
  readonly writes: CostlyWrites;
  readonly sharing: Sharing;
  readonly clock: Clock;
  readonly requestTimeoutMs: number;
  /** etcd's FastLeaseKeepAlive gate. When it is off, a renewal waits for a read barrier. */
  readonly renewsFast: boolean;
  /** Asks the leader by its peer URL; throws EtcdError LeaseNotFound, anything else is retried. */
  readonly renewAtLeader: (id: bigint, signal?: AbortSignal) => Promise<number>;
  readonly timeToLiveAtLeader: (
    id: bigint,
    keys: boolean,
    signal?: AbortSignal,
  ) => Promise<LeaseTimeToLiveResponseInit>;
};

/**
 * The memory that one lease takes during LeaseLeases: its copy, its entries in the arrays of the
 * sort, and its encoded bytes.
 */
const listedLeaseBytes = 100;

/**
 * Serves leases. Grants and revocations go through the log. Renewals and TTL queries go to the
 * leader, because only its lessor tracks expiry times.
 */
export class LeaseService {
  readonly #options: LeaseServiceOptions;
  readonly #ids: SequentialIds;
  readonly #owners: LeaseOwners;

  constructor(options: LeaseServiceOptions) {
    this.#options = options;
    this.#owners = new LeaseOwners(options.sharing.memory, options.lessor);
    this.#ids = new SequentialIds(options.consensus.memberId, options.clock.wallMs());
  }

  /** etcd checks the quota before it checks rights. */
  beforeGrant(): Promise<never> | undefined {
    return this.#options.space.ensureSpace(leaseGrantCost);
  }

  async grant(request: LeaseGrantRequest, call: ServiceCall): Promise<Answer> {
    const ID = request.ID === 0n ? this.#unusedId() : request.ID;
    const leaseGrant = { ID, TTL: request.TTL };
    const { access } = this.#options;
    const propose = (): Promise<Answer> => access.propose({ leaseGrant }, call);
    return await this.#owners.admit(access.clientOf(call), ID, propose);
  }

  async revoke(request: LeaseRevokeRequest, call: ServiceCall): Promise<Answer> {
    const { writes } = this.#options;
    return await callAsPromise(call.signal, (to) =>
      writes.proposeFor({ leaseRevoke: request }, 0, call, to),
    );
  }

  /**
   * The synchronous fast path, for a leader that has the lease. Returns the granted TTL in seconds,
   * or undefined if nothing was done and `keepAlive` must be called.
   */
  keepAliveAtOnce(id: bigint): number | undefined {
    const { access, consensus, lessor, clock, renewsFast } = this.#options;
    if (access.isEnabled || !renewsFast) return undefined;
    const nowMs = clock.monotonicMs();
    if (!consensus.hasLeaderLease(nowMs)) return undefined;
    const renewed = lessor().renew(id, nowMs);
    return typeof renewed === 'number' ? renewed : undefined;
  }

  /** The revision for the header of a response from `keepAliveAtOnce`. */
  get currentRevision(): number {
    return this.#options.currentRevision();
  }

  /** A lease that does not exist is answered with TTL 0, not with an error. */
  async keepAlive({ ID: id }: LeaseKeepAliveRequest, call: ServiceCall): Promise<Answer> {
    const { consensus, isReplica } = this.#options;
    // A replica (a read-only copy of another cluster) may have been promoted to an ordinary cluster
    // by an entry that this member has not applied yet.
    if (isReplica()) await consensus.readBarrier(call.signal);
    if (isReplica()) throw new ReplicaError();
    // The revision is read first, as in etcd, so that it is not newer than the renewal.
    const revision = this.#options.currentRevision();
    const TTL = await this.renew(id, call.signal, () => this.#checkRenewal(id, call)).catch(
      zeroWhenNotFound,
    );
    return { body: encodeLeaseKeepAliveResponse({ ID: id, TTL }), revision };
  }

  /**
   * Returns the granted TTL in seconds. Throws LeaseNotFound, NotPrimaryLessor, Timeout, or the
   * error of `check`. Forwarded renewals have no `check`, because the peer has already run it.
   */
  async renew(id: bigint, signal?: AbortSignal, check?: () => Promise<void>): Promise<number> {
    const attempt = async (outdated: () => AbortSignal): Promise<LeaderAttempt<number>> => {
      if (this.#isLeader()) return await this.#tryRenew(id, signal, check);
      if (check !== undefined) await check();
      return await this.#forward(() => this.#options.renewAtLeader(id, outdated()));
    };
    return await retryOnLeader(this.#options, attempt, signal);
  }

  /** Listing the keys of a lease requires read permission for all of them. */
  async timeToLive(request: LeaseTimeToLiveRequest, call: ServiceCall): Promise<Answer> {
    const { access } = this.#options;
    const { signal } = call;
    const client = access.clientOf(call);
    if (!access.isEnabled || !request.keys)
      return await this.timeToLiveForPeer(request, signal, client);
    const { revision } = access;
    checkLeaseReadAllowed(await access.asking(call), request.ID);
    const answer = await this.timeToLiveForPeer(request, signal, client);
    if (access.isEnabled && access.revision !== revision) throw new EtcdError('AuthOldRevision');
    return answer;
  }

  /** Skips the permission check, which the forwarding member has already made. */
  async timeToLiveForPeer(
    request: LeaseTimeToLiveRequest,
    signal?: AbortSignal,
    client = internalClient,
  ): Promise<Answer> {
    const { timeToLiveAtLeader, currentRevision } = this.#options;
    const revision = currentRevision();
    const attempt = (outdated: () => AbortSignal) =>
      this.#isLeader()
        ? this.#tryTimeToLive(request, client, signal)
        : this.#forward(() => timeToLiveAtLeader(request.ID, request.keys, outdated()));
    const response = await retryOnLeader(this.#options, attempt, signal).catch((error: unknown) => {
      if (!isEtcdError(error, 'LeaseNotFound')) throw error;
      return { ID: request.ID, TTL: -1 };
    });
    return { body: encodeLeaseTimeToLiveResponse({ ...response, header: undefined }), revision };
  }

  /** The leases this member knows, least remaining time first; not linearizable, as in etcd. */
  async leases(_request: LeaseLeasesRequest, call: ServiceCall): Promise<Answer> {
    const { lessor, currentRevision, access, sharing, clock } = this.#options;
    const { scheduler, memory } = sharing;
    const asking = access.isEnabled ? await access.asking(call) : undefined;
    const job = new Job(access.clientOf(call), () => 'LeaseLeases').until(call.signal);
    const build = await memory.build(job, lessor().size * listedLeaseBytes);
    const list = (budget: Budget): Steps<Answer> =>
      listLeases(lessor().list(clock.monotonicMs()), currentRevision(), asking, budget);
    return await scheduler.steps(job, list).finally(() => build.release());
  }

  /** A renewal keeps the lease's keys alive, so it requires write permission for all of them. */
  async #checkRenewal(id: bigint, call: ServiceCall): Promise<void> {
    const { access } = this.#options;
    if (!access.isEnabled) return;
    await access.requireUser(call);
    checkLeaseWriteAllowed(await access.asking(call), id);
  }

  async #tryRenew(
    id: bigint,
    signal: AbortSignal | undefined,
    check: (() => Promise<void>) | undefined,
  ): Promise<LeaderAttempt<number>> {
    if (!(await this.#options.consensus.ensureLeadership(signal))) {
      if (!this.#isLeader()) return 'try-again';
      throw new EtcdError('NotPrimaryLessor');
    }
    // A lease that is not here yet may have been granted by an entry that is not applied yet.
    if (!this.#options.renewsFast || !this.#options.lessor().has(id))
      await this.#options.consensus.readBarrier(signal);
    if (check !== undefined) await check();
    const renew = (): RenewResult =>
      this.#options.lessor().renew(id, this.#options.clock.monotonicMs());
    let renewed = renew();
    if (renewed === 'checkpointed') {
      // Clear the lease's checkpoint first, or a new leader would resume from the old remaining
      // TTL.
      const leaseCheckpoint = { checkpoints: [{ ID: id, remainingTTL: 0 }] };
      await this.#options.consensus.propose({ leaseCheckpoint }, signal);
      renewed = renew();
    }
    switch (renewed) {
      case 'unknown':
        throw new EtcdError('LeaseNotFound');
      case 'checkpointed':
      case 'not-primary':
      // The lease's revocation is on its way through the log, so the next attempt finds it gone.
      case 'expired':
        return 'try-again';
      default:
        return { kind: 'answer', value: renewed };
    }
  }

  async #forward<T>(ask: () => Promise<T>): Promise<LeaderAttempt<T>> {
    const { leader, refusal } = this.#options.consensus;
    if (refusal !== undefined) throw refusal;
    if (leader === 0n) return 'try-again';
    try {
      return { kind: 'answer', value: await ask() };
    } catch (error) {
      if (isEtcdError(error, 'LeaseNotFound')) throw error;
      return 'try-again';
    }
  }

  async #tryTimeToLive(
    request: LeaseTimeToLiveRequest,
    client: Client,
    signal?: AbortSignal,
  ): Promise<LeaderAttempt<LeaseTimeToLiveResponseInit>> {
    const { consensus, lessor, clock, attachedKeys } = this.#options;
    const { ID, keys } = request;
    await consensus.readBarrier(signal);
    if (!this.#isLeader()) return 'try-again';
    const status = lessor().status(ID, clock.monotonicMs());
    if (status === undefined) throw new EtcdError('LeaseNotFound');
    const { remainingSeconds: TTL, ttlSeconds: grantedTTL } = status;
    const job = new Job(client, () => 'LeaseTimeToLive');
    const attached = keys ? await attachedKeys(ID, job.until(signal)) : [];
    // The call may have waited for memory, and the lease may have ended during that wait.
    if (!lessor().has(ID)) throw new EtcdError('LeaseNotFound');
    return { kind: 'answer', value: { ID, TTL, grantedTTL, keys: attached } };
  }

  #isLeader(): boolean {
    return this.#options.consensus.status().role === 'leader';
  }

  /**
   * Returns a positive 63-bit id that no known lease has. Ids ascend so that a lock's keys, which
   * end in their lease id, list the holder first.
   */
  #unusedId(): bigint {
    for (;;) {
      const id = BigInt.asUintN(63, this.#ids.next());
      if (id !== 0n && !this.#options.lessor().has(id)) return id;
    }
  }
}

function zeroWhenNotFound(error: unknown): number {
  if (isEtcdError(error, 'LeaseNotFound')) return 0;
  throw error;
}

/** Sorts the leases by expiry and encodes them. Throws if `asking` may not read one of them. */
function* listLeases(
  all: readonly LeaseExpiry[],
  revision: number,
  asking: AuthContext | undefined,
  budget: Budget,
): Steps<Answer> {
  const { keysMax } = limits.readSlice;
  const sort = new SlicedSort(byExpiry, all.length, budget);
  for (let at = 0; at < all.length; at += keysMax) {
    const some = all.slice(at, at + keysMax);
    if (asking !== undefined) for (const { id } of some) checkLeaseReadAllowed(asking, id);
    yield* sort.add(some);
    if (budget.spend(some.length)) yield;
  }
  const sorted = yield* sort.result();
  const parts: Uint8Array[] = [];
  for (let at = 0; at < sorted.length; at += keysMax) {
    const leases = sorted.slice(at, at + keysMax).map(({ id }) => ({ ID: id }));
    parts.push(encodeLeaseLeasesResponse({ leases }));
    if (budget.spend(leases.length)) yield;
  }
  return { body: concatBytes(parts), revision };
}
