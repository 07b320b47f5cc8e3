/**
 * The requests that features make for operations, and their priorities. An operation is one change
 * to the members, such as a restart or a replacement. Only one runs at a time (arbiter.ts).
 */

import type { Operation, OperationKind, OperationPhase } from '../../api/cluster/operation.ts';
import type { Suggestion } from '../../api/cluster/remedies.ts';
import type { EtcdClusterStatus } from '../../api/etcd-cluster.ts';
import type { MemberState } from '../state.ts';
import type { PlanInput, Step, StepOptions, StepOutcome } from '../step.ts';

type Rule = {
  /**
   * What happens to a less urgent operation that has already begun:
   * - `finishes`: that operation finishes first.
   * - `resumes`: it goes to the queue, and later continues with the same new member.
   * - `ends`: it is dropped, because its members are replaced.
   */
  readonly begun: 'finishes' | 'resumes' | 'ends';
  /** Whether less urgent operations stay queued even while this operation is blocked or overdue. */
  readonly isExclusive?: true;
  /** Whether it begins only while all members are healthy and nothing else is requested. */
  readonly needsRest?: true;
};

export type Rank = OperationKind | 'Canary' | 'Last';

/**
 * The operations, the most urgent first. `Last` is for a request that only waits, or that tells a
 * person what to do.
 */
export const operationTable: Readonly<Record<Rank, Rule>> = {
  Hibernate: { begun: 'resumes', isExclusive: true },
  Restore: { begun: 'ends', isExclusive: true },
  Bootstrap: { begun: 'resumes', isExclusive: true },
  Recover: { begun: 'ends', isExclusive: true },
  Promote: { begun: 'resumes' },
  Fence: { begun: 'resumes' },
  Repair: { begun: 'resumes' },
  Rebuild: { begun: 'resumes' },
  Takeover: { begun: 'resumes', isExclusive: true },
  Rollback: { begun: 'resumes' },
  Canary: { begun: 'resumes', isExclusive: true },
  Replace: { begun: 'resumes' },
  Scale: { begun: 'finishes' },
  Update: { begun: 'finishes' },
  Move: { begun: 'finishes', needsRest: true },
  Defragment: { begun: 'finishes', needsRest: true },
  Last: { begun: 'finishes' },
};

/** What an operation would do in this reconcile pass. It is over if the outcome is `continue`. */
export type Turn = {
  readonly phase: OperationPhase;
  readonly outcome: StepOutcome;
  readonly successor?: string | undefined;
};

/** Kind, cause and member identify an operation across passes. */
export type Subject = Pick<Operation, 'kind' | 'cause' | 'member' | 'memberID'>;

/**
 * Features derive their requests from what they observe, in every pass. The status adds only the
 * active operation and the deadlines, so losing it causes a delay but is safe.
 */
export type OperationRequest = Subject &
  Turn & {
    /** The row of `operationTable` to use, if this phase is more or less urgent than its kind. */
    readonly rank?: Rank;
    /** Whether the cluster may exceed its size by one member during this operation. */
    readonly needsSuccessor?: true;
    /** Whether the feature's own status shows that it has begun. */
    readonly isBegun?: boolean;
    /** The maintenance window that the operation waits for. */
    readonly window?: string | undefined;
    /** How long the phase may take, where the manifest says so. */
    readonly limitMs?: number;
    /**
     * Makes the operation optional. It is undone at this time or at its deadline, and does not
     * stall the cluster.
     */
    readonly undoAtMs?: number | undefined;
    /**
     * What to suggest to the user after the deadline. A feature sets this if it knows a better
     * remedy than the one that follows from the members' problems.
     */
    readonly remedy?: Suggestion | undefined;
    /** How a person withdraws the request. */
    readonly withdrawal?: Suggestion | undefined;
  };

export type Requester = Step<readonly OperationRequest[]>;

export function requester(options: StepOptions, plan: Requester['plan']): Requester {
  return { ...options, plan };
}

/** Requests one phase, for as long as `plan` has something to do. */
export function phaseRequester(
  request: Omit<OperationRequest, 'outcome'>,
  options: StepOptions,
  plan: (input: PlanInput) => StepOutcome,
): Requester {
  return requester(options, (input) => requested(request, plan(input)));
}

export function memberSubject({ name, listed }: MemberState): Pick<Subject, 'member' | 'memberID'> {
  return { member: name, memberID: listed?.id.toString(16) };
}

export function requested(
  request: Omit<OperationRequest, 'outcome'>,
  outcome: StepOutcome,
): readonly OperationRequest[] {
  return outcome.then === 'continue' ? [] : [{ ...request, outcome }];
}

/** The operation and its queue. */
export function operationsIn(status: EtcdClusterStatus | undefined): readonly Operation[] {
  return [status?.operation ?? [], status?.queuedOperations ?? []].flat();
}

/** Whether the status records this operation in a phase other than `Waiting`. */
export function hasBegun(
  status: EtcdClusterStatus | undefined,
  kind: OperationKind,
  cause: string,
  member: MemberState | undefined,
): boolean {
  return operationsIn(status).some(
    (one) =>
      one.kind === kind &&
      one.cause === cause &&
      one.memberID === member?.listed?.id.toString(16) &&
      one.phase !== 'Waiting',
  );
}

export function subjectOf({ kind, cause, member, memberID }: Subject): Subject {
  return { kind, cause, member, memberID };
}
