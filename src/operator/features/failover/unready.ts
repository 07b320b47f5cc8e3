import { type Action, podNamed } from '../../core/action.ts';
import { quorumOf } from '../../core/state.ts';
import type { StepInput } from '../../core/step.ts';
import { heartbeatOf } from './forget-dead-leader.ts';

/** A member that is silent for this long is taken out of the Service. */
const silence = { msMin: 1_500, heartbeats: 5 };

/**
 * Marks the pods of silent members as not ready. A dead node's kubelet cannot do that, so
 * Kubernetes would send clients there for most of a minute. The operator must hear a majority of
 * the members, or else its own network may be what is broken. A living kubelet corrects a wrong
 * mark by itself.
 */
export function planUnready({ cluster, observed, nowMs }: StepInput): readonly UnreadyAction[] {
  const limitMs = Math.max(
    silence.msMin,
    silence.heartbeats * heartbeatOf(cluster.spec.etcdOptions),
  );
  const open = observed.streams.filter(({ state, last }) => state.kind === 'connected' && last);
  const silent = open.filter(({ last }) => nowMs - (last?.receivedMs ?? nowMs) > limitMs);
  if (open.length - silent.length < quorumOf(observed.streams.length)) return [];
  return observed.pods
    .filter(({ uid, isReady }) => isReady && silent.some(({ podUid }) => podUid === uid))
    .map((pod) => ({ kind: 'mark-unready', ...podNamed(pod) }));
}

export type UnreadyAction = Extract<Action, { readonly podUid: string }>;
