import type { PrefixUsage } from '../../api/cluster/quotas.ts';

declare module '../../core/observed.ts' {
  interface Observed {
    /** Absent unless the spec or the status has quotas. */
    readonly quotas?: ObservedQuotas | undefined;
  }
}

export type ObservedQuotas = {
  /** A ConfigMap of this cluster is among `objects`. */
  readonly configMap: 'read' | 'foreign' | 'unread';
  /** Of the voters that have answered, the leader first. */
  readonly members: readonly MemberQuotas[];
};

export type MemberQuotas = {
  readonly name: string;
  /** Undefined if its program has no quotas. */
  readonly usages: readonly PrefixUsage[] | undefined;
  /** Why it has kept the last good file; '' if it has not. */
  readonly fileError: string;
};
