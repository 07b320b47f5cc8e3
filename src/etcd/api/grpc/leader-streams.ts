import type { Clock } from '../../../base/clock.ts';
import { EtcdError, OutageError } from '../../../proto/errors.ts';
import type { Consensus } from '../../consensus/consensus.ts';
import type { Call, RpcStream } from '../../transport/rpc.ts';
import { AbortableStream } from '../forwarded-stream.ts';

export type LeaderStreamsOptions = {
  readonly consensus: Consensus;
  readonly clock: Clock;
  readonly electionTimeoutMs: number;
  readonly drainsWhenUnhealthy?: boolean;
};

/**
 * Streams are ended only after this many election timeouts without a leader, because reconnecting
 * them is expensive.
 */
const CHECKS_WITHOUT_LEADER_MAX = 3;

export function requiresLeader(call: Call): boolean {
  return call.metadata('hasleader') === 'true';
}

/**
 * Ends streams that would stay silent while there is no leader. These are the streams whose client
 * has set `hasleader` and, with `--drain-when-unhealthy`, all watches and lease renewals.
 */
export class LeaderStreams {
  readonly #options: LeaderStreamsOptions;
  readonly #open = new Map<AbortableStream, { needsLeader: boolean; isDrained: boolean }>();
  #checksWithoutLeader = 0;
  #stops: (() => void)[] = [];

  constructor(options: LeaderStreamsOptions) {
    this.#options = options;
  }

  /**
   * Wraps a stream and its call if they may have to be ended. Throws while the member drains, that
   * is, while it cannot serve and sends its clients to the other members.
   */
  bind(stream: RpcStream, call: Call, followsCluster: boolean): { stream: RpcStream; call: Call } {
    const { consensus, drainsWhenUnhealthy = false } = this.#options;
    const isDrained = followsCluster && drainsWhenUnhealthy;
    const { refusal } = consensus;
    if (isDrained && refusal !== undefined) {
      // A Lock call has already written its key when it opens its inner watch, so that call must
      // not be reported as refused.
      throw call.isInner === true ? new OutageError(refusal.outage, 'ended') : refusal;
    }
    const needsLeader = requiresLeader(call);
    if ((!needsLeader && !isDrained) || call.signal.aborted) return { stream, call };
    const bound: AbortableStream = new AbortableStream(stream, call, () => this.#forget(bound));
    if (this.#open.size === 0) this.#startChecks();
    this.#open.set(bound, { needsLeader, isDrained });
    return { stream: bound, call: bound.call };
  }

  #startChecks(): void {
    const { consensus, clock, electionTimeoutMs } = this.#options;
    this.#checksWithoutLeader = 0;
    this.#stops = [
      clock.every(electionTimeoutMs, () => this.#checkLeader()),
      consensus.onChange(() => this.#checkDrain()),
    ];
  }

  #forget(stream: AbortableStream): void {
    this.#open.delete(stream);
    if (this.#open.size === 0) for (const stop of this.#stops.splice(0)) stop();
  }

  #checkLeader(): void {
    const hasLeader = this.#options.consensus.leader !== 0n;
    this.#checksWithoutLeader = hasLeader ? 0 : this.#checksWithoutLeader + 1;
    if (this.#checksWithoutLeader < CHECKS_WITHOUT_LEADER_MAX) return;
    const error = new EtcdError('NoLeader');
    for (const [stream, { needsLeader }] of this.#open) if (needsLeader) stream.abort(error);
  }

  /**
   * The error is not `no leader`, because etcd's client gives up a watch for good on that error.
   */
  #checkDrain(): void {
    const { refusal } = this.#options.consensus;
    if (refusal === undefined) return;
    const error = new OutageError(refusal.outage, 'ended');
    for (const [stream, { isDrained }] of this.#open) if (isDrained) stream.abort(error);
  }
}
