import type { Clock } from '../../../base/clock.ts';
import { memoryShare } from '../../../base/system/memory-share.ts';
import { DamageError, EtcdError } from '../../../proto/errors.ts';
import type { RequestOp } from '../../../proto/generated/etcdserverpb.ts';
import { limits } from '../../config/limits.ts';
import type { Caller, Cancelable } from '../../consensus/caller.ts';
import type { Answer, DecodedRequest } from '../../consensus/consensus.ts';
import type { Release } from '../../scheduling/fair-gate.ts';
import { FairGate } from '../../scheduling/fair-gate.ts';
import { Job } from '../../scheduling/job.ts';
import type { Sharing } from '../../scheduling/sharing.ts';
import type { Write } from '../../state/mvcc/key-visit-estimator.ts';
import type { MvccStore } from '../../state/mvcc/store.ts';
import type { Client } from '../../telemetry/calls/client.ts';
import type { Access, ServiceCall } from './access.ts';
import type { PrefixGuard } from './prefix-guard.ts';

type CostlyWritesOptions = {
  readonly access: Access;
  /** Undefined without `--prefix-quota-file`. */
  readonly prefixes: PrefixGuard | undefined;
  readonly sharing: Sharing;
  readonly store: () => Pick<MvccStore, 'estimateKeyVisits' | 'checkWrite'>;
  /** Returns the error for clients while this member sends them to other members. */
  readonly refusal: () => Error | undefined;
  readonly electionTimeoutMs: number;
  readonly clock: Clock;
  readonly requestTimeoutMs: number;
};

/** Visiting one key delays the entries behind a write as much as writing this many bytes does. */
const bytesPerKey = 512;
/** The memory of a waiting call besides its keys and values. */
const requestBytesMin = 4 * 1024;
/**
 * A write that needs a damaged record waits up to two election timeouts for this member to begin
 * sending its clients elsewhere (a drain). It checks for that this many times.
 */
const drainLooks = 20;

/**
 * Admission control for writes that are large or visit many keys: they queue fairly, and only a few
 * are proposed at a time. The log is first come, first served, so every later write waits for
 * those already proposed.
 */
export class CostlyWrites {
  readonly #options: CostlyWritesOptions;
  readonly #writes: FairGate;
  /**
   * The queue for writes whose only costly part is the response. Limiting their number ensures that
   * each response can be read from the store after its entry is applied, when the read no longer
   * delays the following entries.
   */
  readonly #answers: FairGate;

  constructor(options: CostlyWritesOptions) {
    const waitingMax = memoryShare(limits.pendingProposalBytesMax, 1 / 4);
    const bounds = { insideMax: limits.sharing.writesBytes, waitingMax };
    this.#options = options;
    this.#writes = new FairGate('writes', bounds, options.sharing);
    const answers = { insideMax: limits.lateAnswersMax / 2, waitingMax, admitsFirstOfHost: true };
    this.#answers = new FairGate('writes', answers, options.sharing);
  }

  /** Like `Access.proposeFor`, for a request of about `bytes`. */
  proposeFor(
    request: Write & DecodedRequest,
    bytes: number,
    call: ServiceCall,
    caller: Caller<Answer>,
  ): void {
    const { access } = this.#options;
    const { costlyWriteBytes } = limits.sharing;
    const isRanged = hasRange(request);
    if (!isRanged && bytes <= costlyWriteBytes) return this.#propose(request, bytes, call, caller);
    const [gate, weight] = isRanged ? this.#gateOf(request, bytes) : [this.#writes, bytes];
    const job = new Job(access.clientOf(call), () => 'a write');
    const propose = (release: Release): void => {
      const releasing = new ReleasingCaller(caller, job.client, release, gate === this.#answers);
      try {
        job.throwIfEnded();
        this.#propose(request, bytes, call, releasing);
      } catch (error) {
        releasing.failed(error);
      }
    };
    if (gate === undefined) return propose(() => {});
    const entered = gate.enter(job, weight, Math.max(bytes, requestBytesMin));
    if (!(entered instanceof Promise)) return propose(entered);
    caller.waitsFor(job);
    this.#waitFor(entered, job, bytes).then(propose, (error: unknown) => caller.failed(error));
  }

  /** Refuses a write that needs a damaged record, which this member could not apply. */
  #propose(
    request: Write & DecodedRequest,
    bytes: number,
    call: ServiceCall,
    caller: Caller<Answer>,
  ): void {
    const { access, store } = this.#options;
    let checked: Promise<void> | undefined;
    try {
      const job = () => new Job(access.clientOf(call), () => 'a write');
      checked = store().checkWrite(request, access.isEnabled, job);
    } catch (error) {
      checked = Promise.reject(error);
    }
    if (checked === undefined) return this.#admit(request, bytes, call, caller);
    checked
      .then(
        () => this.#admit(request, bytes, call, caller),
        (error) => this.#refuse(error),
      )
      .catch((error: unknown) => caller.failed(error));
  }

  /**
   * A member that has just found damage is about to drain, if another member serves. So wait for
   * the drain's refusal, because that is the only error after which clients retry a write.
   */
  async #refuse(error: unknown): Promise<never> {
    const { clock, refusal, electionTimeoutMs } = this.#options;
    if (!(error instanceof DamageError && error.hasOtherCopies)) throw error;
    for (let look = 0; look < drainLooks && refusal() === undefined; look++) {
      await clock.after((2 * electionTimeoutMs) / drainLooks);
    }
    throw refusal() ?? error;
  }

  /** Quotas are checked after the queue, so that waiting writes do not add to an overshoot. */
  #admit(
    request: Write & DecodedRequest,
    bytes: number,
    call: ServiceCall,
    caller: Caller<Answer>,
  ): void {
    const { access, prefixes } = this.#options;
    const decoded = request.put !== undefined || request.txn !== undefined ? request : undefined;
    const admitted = prefixes?.admit(request, bytes, call);
    if (admitted === undefined) return access.proposeFor(request, call, caller, decoded);
    const propose = (release: Release): void => {
      const releasing = new ReleasingCaller(
        caller,
        caller.client ?? access.clientOf(call),
        release,
        false,
      );
      try {
        access.proposeFor(request, call, releasing, decoded);
      } catch (error) {
        releasing.failed(error);
      }
    };
    admitted.then(propose, (error: unknown) => caller.failed(error));
  }

  #gateOf(request: Write, bytes: number): [gate: FairGate | undefined, weight: number] {
    const { costlyWriteBytes, writesBytes } = limits.sharing;
    const keysMax = limits.applySliceKeysMax;
    const store = this.#options.store();
    const weightOf = (keys: number): number =>
      keys > keysMax ? writesBytes : bytes + keys * bytesPerKey;
    const withAnswer = store.estimateKeyVisits(request, keysMax, true);
    if (weightOf(withAnswer) <= costlyWriteBytes) return [undefined, 0];
    const weight = weightOf(store.estimateKeyVisits(request, keysMax, false));
    if (weight > costlyWriteBytes) return [this.#writes, weight];
    return [withAnswer > keysMax ? this.#answers : undefined, 1];
  }

  #waitFor(entered: Promise<Release>, job: Job, bytes: number): Promise<Release> {
    const { sharing, clock, requestTimeoutMs } = this.#options;
    const hold = sharing.memory.hold();
    const stopTimer = clock.every(requestTimeoutMs, () => job.end(new EtcdError('Timeout')));
    hold.set(bytes);
    return entered.finally(() => {
      hold.set(0);
      stopTimer();
    });
  }
}

/** Whether the request may visit keys that it does not name. */
function hasRange({ txn, deleteRange, leaseRevoke }: Write): boolean {
  if (txn === undefined) return leaseRevoke !== undefined || isRange(deleteRange);
  return txn.compare.some(isRange) || txn.success.some(opHasRange) || txn.failure.some(opHasRange);
}

function opHasRange({ requestRange, requestDeleteRange, requestTxn }: RequestOp): boolean {
  return requestTxn !== undefined || isRange(requestRange ?? requestDeleteRange);
}

function isRange(keys: { readonly rangeEnd: Uint8Array } | undefined): boolean {
  return keys !== undefined && keys.rangeEnd.length > 0;
}

/** Releases its slot when answered. */
class ReleasingCaller implements Caller<Answer> {
  readonly client: Client;
  readonly #caller: Caller<Answer>;
  readonly #release: Release;
  readonly #staysForAnswer: boolean;
  #isInside = true;

  constructor(caller: Caller<Answer>, client: Client, release: Release, staysForAnswer: boolean) {
    this.client = client;
    this.#caller = caller;
    this.#release = release;
    this.#staysForAnswer = staysForAnswer;
  }

  answered(answer: Answer): void {
    this.#leave();
    this.#caller.answered(answer);
  }

  failed(error: unknown): void {
    this.#leave();
    this.#caller.failed(error);
  }

  /**
   * If the work is a `Job`, the entry is applied and only its response is being read, which does
   * not hold up the log.
   */
  waitsFor(work: Cancelable): void {
    if (work instanceof Job && !this.#staysForAnswer) this.#leave();
    this.#caller.waitsFor(work);
  }

  #leave(): void {
    if (this.#isInside) this.#release();
    this.#isInside = false;
  }
}
