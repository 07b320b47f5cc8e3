import type { PrefixUsage } from '../../api/cluster/quotas.ts';

declare module '../../core/observed.ts' {
  interface Observed {
    /** The state of the key prefixes' quotas; absent unless the spec or the status has quotas. */
    readonly quotas?: ObservedQuotas | undefined;
  }
}

export type ObservedQuotas = {
  /** If the ConfigMap belongs to this cluster, it is among `Observed.objects`. */
  readonly configMap: 'read' | 'foreign' | 'unread';
  /** The quotas of the voters that have answered, the leader first. */
  readonly members: readonly MemberQuotas[];
};

export type MemberQuotas = {
  readonly name: string;
  /** The usage of each prefix; undefined if the member's release does not support quotas. */
  readonly usages: readonly PrefixUsage[] | undefined;
  /** Why the member has refused the quota file and kept the last good file; '' if it has not. */
  readonly fileError: string;
};
