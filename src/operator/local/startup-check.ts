import { conditionIn } from '../api/conditions.ts';
import type { EtcdClusterStatus } from '../api/etcd-cluster.ts';
import type { ObservedPod } from '../core/observed.ts';
import { lastExitReason } from '../core/pod-state.ts';

/** What `etcd-ts up -d` waits for. */
export type StartupResult =
  | {
      readonly kind: 'serves';
      readonly clients: string;
      readonly ready: string;
      /** The shell command prefix that reaches the cluster. */
      readonly command?: string;
      /** What the user still has to fix. */
      readonly problems?: readonly string[];
    }
  /**
   * If `isOver` is set, the failure is permanent and `etcd-ts up` ends. Otherwise it keeps trying.
   */
  | { readonly kind: 'fails'; readonly cause: string; readonly isOver: boolean };

/** How long a serving cluster may wait for its remaining members before success is reported. */
const COMPLETE_MS = 10_000;
/** The overall limit. It is long, because a member does not answer while it replays a long log. */
const WAIT_MS_MAX = 300_000;
/** A member that has exited this many times is considered to be crash-looping. */
const ENDS_MIN = 3;

/**
 * Evaluates each reconcile pass while `etcd-ts up` starts, until the start has succeeded or failed.
 */
export class StartupCheck {
  readonly #startedMs: number;
  #servesSinceMs: number | undefined;

  constructor(startedMs: number) {
    this.#startedMs = startedMs;
  }

  judge(
    status: EtcdClusterStatus,
    pods: readonly ObservedPod[],
    nowMs: number,
  ): StartupResult | undefined {
    const available = conditionIn(status, 'Available');
    if (status.phase === 'Hibernated')
      return { kind: 'serves', clients: 'none', ready: status.ready };
    if (available?.status === 'True') {
      this.#servesSinceMs ??= nowMs;
      const isComplete = status.phase === 'Healthy' || nowMs - this.#servesSinceMs >= COMPLETE_MS;
      const { ready, endpoints } = status;
      return isComplete
        ? { kind: 'serves', clients: endpoints.members.join(','), ready }
        : undefined;
    }
    this.#servesSinceMs = undefined;
    // After a quorum loss, members without data exit at every start. That must not end
    // `etcd-ts up`, because the cluster can be recovered only while that command runs.
    const loss = conditionIn(status, 'QuorumLost');
    const isLost = loss?.status === 'True';
    if (isLost && loss.reason !== 'Recovering')
      return { kind: 'fails', cause: loss.message, isOver: false };
    const failing = isLost ? [] : pods.filter(({ restartCount }) => restartCount >= ENDS_MIN);
    const isOver = failing.length > 0;
    if (!isOver && nowMs - this.#startedMs < WAIT_MS_MAX) return undefined;
    const reasons = failing.map((pod) => {
      return `${pod.memberName}: ${lastExitReason(pod) || 'keeps crashing'}`;
    });
    const cause = isOver ? reasons.join('\n') : (available?.message ?? 'no answer');
    return { kind: 'fails', cause, isOver };
  }
}
