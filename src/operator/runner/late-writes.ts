import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import type { EtcdCluster } from '../api/etcd-cluster.ts';
import type { Action, PlatformAction } from '../core/action.ts';
import { haltReasonOf } from '../core/state.ts';
import { hasStatus, KubernetesError } from '../kubernetes-client/kubernetes-client.ts';
import type { Platform } from '../platform.ts';

/** The API server abandons a request after a minute. */
const WRITE_MS_MAX = 65_000;

type Parts = { readonly platform: Platform; readonly clock: Clock; readonly log: Log };

/**
 * Keeps a write that arrives late from disrupting a second member.
 *
 * A write that got no answer may still arrive, and so may a write of the previous Lease holder.
 * Each such write names the resourceVersion of its object. To revoke such writes, the operator
 * changes the objects, and so their versions. After that revocation, a late write has either
 * landed, and the reconcile pass sees its effect, or it will fail with a conflict.
 */
export class LateWrites {
  readonly #parts: Parts;
  /** Since when an unanswered write may be on its way; undefined if no write can be. */
  #doubtSinceMs: number | undefined;
  #isRevocationDue: boolean;
  /** Whether an action of the last pass has waited for the revocation. */
  #isHoldingBack = false;
  /** Until when a StatefulSet may still be created. A creation has no version to revoke. */
  #creationUntilMs = -Infinity;

  constructor({ status }: EtcdCluster, parts: Parts) {
    this.#parts = parts;
    this.#doubtSinceMs = parts.platform.revokeWrites && parts.clock.monotonicMs();
    if (status !== undefined) this.#creationUntilMs = parts.clock.monotonicMs() + WRITE_MS_MAX;
    // An operation, such as a restart or a removal, is recorded in the status before its writes are
    // sent. A cluster without an operation therefore postpones the revocation until its first
    // disruption, so that a new Lease holder does not write to every cluster.
    this.#isRevocationDue = status === undefined || status.operation !== undefined;
  }

  /** Revokes the unanswered writes, before a pass observes. Throws if the API server is silent. */
  async revoke(cluster: EtcdCluster): Promise<void> {
    const { platform, clock, log } = this.#parts;
    const sinceMs = this.#doubtSinceMs;
    if (sinceMs === undefined || !this.#isRevocationDue) return;
    // A deleted cluster may still have to stop the last pod of an etcd StatefulSet that it was
    // taking over.
    const isHalted = haltReasonOf(cluster) !== undefined && !this.#isHoldingBack;
    this.#isHoldingBack = false;
    if (isHalted || !platform.mayAct(cluster)) return;
    try {
      const time = new Date(clock.wallMs()).toISOString();
      await platform.revokeWrites?.(cluster, platform.snapshot(cluster, []), time);
    } catch (error) {
      // An admission policy may refuse every change of an old StatefulSet, and only a restart with
      // a new template (image, options and pod settings) can fix that. The operator then waits
      // until the late writes have timed out.
      if (clock.monotonicMs() - sinceMs < WRITE_MS_MAX) {
        if (!(error instanceof KubernetesError)) throw error;
        const { namespace, name } = cluster.metadata;
        return log.warn(
          'could not revoke earlier writes; restarts wait until they have timed out',
          { cluster: `${namespace}/${name}`, error },
        );
      }
    }
    this.#doubtSinceMs = undefined;
  }

  /** Whether the action must wait. If it waits for a revocation, the next pass begins with one. */
  holdsBack({ status }: EtcdCluster, action: Action): boolean {
    // A StatefulSet whose creation arrives late would record the deleted claim, and its member
    // would count as lost.
    const recreatesClaim =
      action.kind === 'delete-volume' &&
      status?.operation?.kind === 'Repair' &&
      status.operation.cause === 'StorageClass';
    if (recreatesClaim) return this.#parts.clock.monotonicMs() < this.#creationUntilMs;
    if (this.#doubtSinceMs === undefined || !isDisruptive(action)) return false;
    this.#isRevocationDue = true;
    this.#isHoldingBack = true;
    return true;
  }

  /** Executes an action. Resolves to false if its object has changed since it was observed. */
  async execute(cluster: EtcdCluster, action: PlatformAction): Promise<boolean> {
    try {
      await this.watch(action, this.#parts.platform.execute(cluster, action));
      return true;
    } catch (error) {
      if (hasStatus(error, 409) && namesVersion(action)) return false;
      throw error;
    }
  }

  /** Awaits a write, and remembers a failure other than a refusal: that write may still arrive. */
  async watch<T>(action: Action, write: Promise<T>): Promise<T> {
    const { platform, clock } = this.#parts;
    try {
      return await write;
    } catch (error) {
      const isRefused = error instanceof KubernetesError && error.status < 500;
      if (!isRefused && action.kind === 'ensure-member')
        this.#creationUntilMs = clock.monotonicMs() + WRITE_MS_MAX;
      if (!isRefused && isDisruptive(action) && platform.revokeWrites) {
        this.#doubtSinceMs = clock.monotonicMs();
        this.#isRevocationDue = true;
      }
      throw error;
    }
  }
}

function isDisruptive(action: Action): boolean {
  const { kind } = action;
  return 'permit' in action || kind === 'set-volume-aside' || kind === 'take-volume-back';
}

function namesVersion(action: PlatformAction): boolean {
  if (['ensure-member', 'write-secret', 'delete-instance'].includes(action.kind)) return true;
  return 'workloadName' in action || 'volumeName' in action;
}
