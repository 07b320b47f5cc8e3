import type { Clock } from '../../../base/clock.ts';
import { Code, EtcdError, StatusError } from '../../../proto/errors.ts';
import {
  type ChangeUsersRequest,
  encodeChangeUsersResponse,
  encodeReplicaStateResponse,
  type PromoteRequest,
  type ReplayRequest,
  type ReplicaStateRequest,
  type UnsureLeases,
  type UserChange,
} from '../../../proto/generated/etcdtspb.ts';
import type { ReplicaRecord, Step } from '../../../proto/generated/replicapb.ts';
import { formatId } from '../../../proto/ids.ts';
import { limits } from '../../config/limits.ts';
import type { Answer, Consensus } from '../../consensus/consensus.ts';
import { replayCost } from '../../state/alarm/quota.ts';
import type { AuthStore } from '../../state/auth/auth-store.ts';
import type { MvccStore } from '../../state/mvcc/store.ts';
import type { ReplicaRole } from '../../state/replica/replica-role.ts';
import { type Access, inNameOf, type ServiceCall } from './access.ts';
import type { SpaceGuard } from './space-guard.ts';

type ReplicaServiceOptions = {
  readonly consensus: Consensus;
  readonly access: Access;
  readonly space: SpaceGuard;
  readonly clock: Clock;
  readonly auth: () => AuthStore;
  readonly role: () => ReplicaRole;
  readonly unsureLeases: () => readonly bigint[];
  readonly flagAdvice: (record: ReplicaRecord) => string[];
  readonly store: () => Pick<MvccStore, 'currentRevision' | 'compactRevision' | 'checkWrite'>;
  readonly storeBytes: () => number;
};

const holdStepMs = 20;

/**
 * The RPCs of a replica, which is a cluster that is a live copy of another cluster, its source.
 * They serve the "follower", which here is not raft's but the process that replays the source's
 * changes, and the promotion, which makes the replica an ordinary cluster.
 *
 * Only a replica proposes the log entries of these RPCs. So the entries never reach the log of a
 * cluster whose members may be Go etcd or an earlier release.
 */
export class ReplicaService {
  readonly #options: ReplicaServiceOptions;

  constructor(options: ReplicaServiceOptions) {
    this.#options = options;
  }

  async state(request: ReplicaStateRequest, { signal }: ServiceCall): Promise<Answer> {
    if (!request.serializable) await this.#options.consensus.readBarrier(signal);
    const { role, unsureLeases, flagAdvice } = this.#options;
    const { record, isActive } = role();
    const advice = record !== undefined && isActive ? flagAdvice(record) : [];
    return this.#answer(request.unsureLeases ? { ids: unsureLeases() } : undefined, advice);
  }

  async replay({ sourceId, steps }: ReplayRequest, call: ServiceCall): Promise<Answer> {
    const { access, space, store } = this.#options;
    const record = this.#record();
    if (sourceId !== record.sourceId) {
      const ids = `${formatId(record.sourceId)}, not of ${formatId(sourceId)}`;
      throw new StatusError(Code.failedPrecondition, `etcdserver: this is a replica of ${ids}`);
    }
    if (steps.length > limits.replay.stepsMax) throw new EtcdError('TooManyOps');
    for (const step of steps) checkStep(step);
    await this.#waitForHold(steps, call);
    if (this.#record().promotion !== undefined) return this.#answer();
    await space.ensureSpace(steps.reduce((sum, step) => sum + replayCost(step), 0));
    const checks = steps.flatMap((replay) => store().checkWrite({ replay }) ?? []);
    if (checks.length > 0) await Promise.all(checks);
    await Promise.all(steps.map((replay) => access.propose({ replay }, call)));
    return this.#answer();
  }

  /**
   * Nothing is awaited between the check and the proposals, so the changes enter the log together.
   */
  async changeUsers({ authRevision, changes }: ChangeUsersRequest, call: ServiceCall) {
    const { access, auth, consensus, store } = this.#options;
    if (changes.length > limits.replay.stepsMax) throw new EtcdError('TooManyOps');
    for (const change of changes) checkUserChange(change);
    const caller = await access.identify(call);
    await consensus.readBarrier(call.signal);
    const { stop, promotion } = this.#record();
    const isMade = (stop ?? promotion) === undefined && authRevision === auth().revision;
    const propose = (change: UserChange) =>
      consensus.propose(inNameOf(caller, change), call.signal).catch((error: unknown) => {
        // Another follower has made the same change.
        if (!(error instanceof EtcdError && error.code === Code.failedPrecondition)) throw error;
      });
    if (isMade) await Promise.all(changes.map(propose));
    const { isEnabled: enabled, revision } = auth();
    const fields = { isMade, enabled, authRevision: revision, caller: caller?.username };
    return { body: encodeChangeUsersResponse(fields), revision: store().currentRevision };
  }

  async promote({ promotion }: PromoteRequest, call: ServiceCall): Promise<Answer> {
    if (promotion === undefined) throw invalid('the promotion is not provided');
    if (this.#record().promotion === undefined)
      await this.#options.access.propose({ promotion }, call);
    return this.#answer();
  }

  /**
   * Waits while a promotion under way has asked for a pause of the follower's changes (a hold). The
   * hold only saves the promotion some retries. Correctness does not depend on it, and the applier
   * does not enforce it.
   */
  async #waitForHold(steps: readonly Step[], { signal }: ServiceCall): Promise<void> {
    const { role, clock } = this.#options;
    if (steps.some(({ hold }) => hold) || !steps.some((one) => one.revision ?? one.leases)) return;
    while (role().isActive && clock.monotonicMs() < role().heldUntilMs)
      await clock.after(holdStepMs, signal);
  }

  #record(): ReplicaRecord {
    const { record } = this.#options.role();
    if (record !== undefined) return record;
    throw new StatusError(Code.failedPrecondition, 'etcdserver: this cluster is not a replica');
  }

  #answer(unsureLeases?: UnsureLeases, flagAdvice: readonly string[] = []): Answer {
    const { role, store, storeBytes, clock } = this.#options;
    const record = role().recordAt(clock.monotonicMs());
    const { currentRevision: revision, compactRevision } = store();
    const fields = {
      record: record && { ...record, flagAdvice },
      compactRevision,
      storeBytes: storeBytes(),
      unsureLeases,
    };
    return { body: encodeReplicaStateResponse(fields), revision };
  }
}

/** Refuses a step of the replay that the applier could apply only in part. */
function checkStep({ revision, leases, hold }: Step): void {
  if (hold !== undefined && hold.ms > limits.replay.holdMsMax)
    throw invalid('the hold is too long');
  const { changes = [], deletedRange, revokedLease = 0n } = revision ?? {};
  const forms = [changes.length > 0 || deletedRange !== undefined, revokedLease !== 0n];
  if (revision !== undefined && forms.filter(Boolean).length !== 1)
    throw invalid('a revision has either changes and a range, or a lease');
  if (changes.some(({ key }) => key.length === 0)) throw new EtcdError('EmptyKey');
  for (const { ID, TTL } of leases?.granted ?? []) {
    if (ID === 0n) throw new EtcdError('LeaseNotFound');
    if (TTL > limits.leaseTtlSecondsMax) throw new EtcdError('LeaseTTLTooLarge');
  }
}

function checkUserChange(change: UserChange): void {
  if (Object.values(change).filter(Boolean).length !== 1) throw invalid('a change has one request');
  const { password = '' } = change.authUserAdd ?? change.authUserChangePassword ?? {};
  if (password !== '') throw invalid('only the hash of a password may enter the log');
}

function invalid(message: string): StatusError {
  return new StatusError(Code.invalidArgument, `etcdserver: ${message}`);
}
