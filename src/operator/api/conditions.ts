import { formatRemedy, type Remedy, type Suggestion } from './cluster/remedies.ts';
import type { Condition, EtcdClusterStatus } from './etcd-cluster.ts';
import type { Reason } from './reasons.ts';
import { kstatusTypes } from './resource.ts';

/** The conditions of the operator's five custom resources. */

export type Cause = {
  readonly reason: Reason;
  readonly message: string;
  /**
   * The commands to suggest to the user. For an EtcdCluster they are listed in `status.remedies`.
   */
  readonly remedies?: readonly Remedy[] | undefined;
};

/**
 * Accepts a reason that another program chose. There are two such cases, and the manual names both:
 * why a backup's pod is pending, and the members' storage warnings.
 */
export function foreignReason(reason: string): Reason {
  return reason as Reason;
}

/**
 * Adds suggested commands (remedies) to a condition or to the result of a planning step, both as
 * data and at the end of its message.
 */
export function withRemedies<T extends Cause>(
  cause: T,
  ...suggestions: readonly Suggestion[]
): T & Cause {
  const message = joinSentences(cause.message, ...suggestions.map(formatRemedy));
  return { ...cause, message, remedies: remediesFor(cause, ...suggestions) };
}

export function remediesFor(
  { reason, message }: { readonly reason: Remedy['cause']; readonly message: string },
  ...suggestions: readonly Suggestion[]
): readonly Remedy[] {
  return suggestions.map((suggestion) => ({ cause: reason, problem: message, ...suggestion }));
}

/** Joins sentences with one full stop each; the texts of other programs may end with their own. */
export function joinSentences(first: string, ...more: readonly string[]): string {
  return more.reduce((text, next) => `${text.replace(/\.$/, '')}. ${next}`, first);
}

/** A condition without `observedGeneration` and `lastTransitionTime`. */
export type BareCondition<Type extends string = Condition['type']> = Cause & {
  readonly type: Type;
  readonly status: 'True' | 'False' | 'Unknown';
};

type WithConditions<C> = { readonly conditions: readonly C[] } | undefined;

export function conditionIn<C extends { readonly type: string }>(
  status: WithConditions<C>,
  type: C['type'],
): C | undefined {
  return status?.conditions.find((one) => one.type === type);
}

/** Adds the generation and the transition time, which changes only with the condition's status. */
export function stampConditions<Type extends string>(
  resource: {
    readonly metadata: { readonly generation: number };
    readonly status: WithConditions<
      BareCondition<string> & { readonly lastTransitionTime: string }
    >;
  },
  { type, status, reason, message }: BareCondition<Type>,
  now: string,
) {
  const before = conditionIn(resource.status, type);
  const lastTransitionTime = before?.status === status ? before.lastTransitionTime : now;
  const { generation: observedGeneration } = resource.metadata;
  return { type, status, reason, message, observedGeneration, lastTransitionTime };
}

/**
 * Formats a time as Kubernetes does, in whole seconds. Milliseconds would make every status differ.
 */
export function isoSeconds(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 19)}Z`;
}

/**
 * Returns the conditions that have this reason, with their message replaced by a feature's more
 * specific message.
 */
export function withMessage(
  status: EtcdClusterStatus,
  reason: Reason,
  message: string,
  remedies?: readonly Remedy[],
): readonly BareCondition[] {
  return status.conditions
    .filter((one) => one.reason === reason)
    .map((one) => ({ ...one, message, remedies }));
}

export type KstatusType = (typeof kstatusTypes)[number];

/**
 * Returns the conditions Ready, Reconciling and Stalled, all with the same reason. The condition
 * named by `kstatus` is True and the others are False. If `kstatus` is undefined, all are False.
 */
export function kstatusConditions(
  kstatus: KstatusType | undefined,
  { reason, message }: Cause,
): readonly BareCondition<KstatusType>[] {
  return kstatusTypes.map((type) => ({
    type,
    status: type === kstatus ? 'True' : 'False',
    reason,
    message: type === kstatus || type === 'Ready' ? message : '',
  }));
}

export function timeOf(text: string | undefined): number | undefined {
  return text === undefined ? undefined : Date.parse(text);
}
