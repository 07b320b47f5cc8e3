/**
 * Brings an urgent change of a Secret to the members' pods. The kubelet refreshes a mounted Secret
 * whenever it syncs the pod: every 60 to 90 seconds, and at once when the pod's annotations change.
 */
import type { ObservedPod } from '../../core/observed.ts';

/**
 * A pod is annotated a second time after this long, because the first annotation may reach the
 * kubelet before the Secret's change does.
 */
const AGAIN_MS = 10_000;
/** The time that a prompted kubelet gets to write the files, and the member to read them. */
const RELOAD_MS = 15_000;

export type Readers = {
  readonly pods: readonly ObservedPod[];
  readonly secretSyncMs: number;
};

export type Delivery = {
  /** The pods to annotate now. */
  readonly stale: readonly ObservedPod[];
  /** When every running member has the files. */
  readonly doneMs: number;
};

export function deliveryOf(
  writtenMs: number,
  { pods, secretSyncMs }: Readers,
  nowMs: number,
): Delivery {
  const [againMs, latestMs] = [writtenMs + AGAIN_MS, writtenMs + secretSyncMs];
  const running = pods.filter(
    ({ container, refreshedMs }) =>
      refreshedMs !== undefined && container.state === 'running' && container.startedMs < againMs,
  );
  const ends = running.map(({ refreshedMs = 0 }) =>
    refreshedMs < againMs ? latestMs : refreshedMs + RELOAD_MS,
  );
  const dueMs = nowMs < againMs ? writtenMs : againMs;
  const isDue = nowMs >= writtenMs && nowMs < latestMs;
  return {
    stale: isDue ? running.filter(({ refreshedMs = 0 }) => refreshedMs < dueMs) : [],
    doneMs: Math.min(Math.max(writtenMs, ...ends), latestMs),
  };
}
