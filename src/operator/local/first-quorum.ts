import { conditionIn } from '../api/conditions.ts';
import type { EtcdClusterStatus } from '../api/etcd-cluster.ts';

/** Members that stay silent for this long no longer count as starting. */
const START_MS_MAX = 60_000;

/**
 * Hides the brief lack of a leader at startup. The cluster is shown as starting until it has had a
 * quorum since `etcd-ts up` began, a member has exited, or the time is up.
 */
export class FirstQuorum {
  readonly #startedMs: number;
  #hasBeen = false;

  constructor(startedMs: number) {
    this.#startedMs = startedMs;
  }

  /** Returns the status to display. */
  shown(status: EtcdClusterStatus, hasFailed: boolean, nowMs: number): EtcdClusterStatus {
    // A member may become ready between its report and its probe.
    const isUnseen = conditionIn(status, 'Available')?.status === 'Unknown';
    const phase = isUnseen ? 'QuorumLost' : status.phase;
    if (phase !== 'QuorumLost' && phase !== 'Creating') this.#hasBeen = true;
    const isStarting = !this.#hasBeen && !hasFailed && nowMs - this.#startedMs < START_MS_MAX;
    return phase === 'QuorumLost' && isStarting ? { ...status, phase: 'Progressing' } : status;
  }
}
