import type { Peer } from './policy-rules.ts';

declare module '../../core/observed.ts' {
  interface Observed {
    /**
     * The NetworkPolicies of others that apply to the members; undefined if the namespace's
     * policies are not known.
     */
    readonly foreignPolicies?: readonly ForeignPolicy[] | undefined;
  }
}

/** A NetworkPolicy that is not the operator's, and restricts ingress to the members' pods. */
export type ForeignPolicy = {
  readonly name: string;
  /**
   * Whether the policy has rules, and none of them admits this namespace to the client or peer
   * port. The members could not run under this policy alone, so it is meant as an addition and not
   * as a restriction.
   */
  readonly onlyAdds: boolean;
  /** The peers that it admits to the client port. */
  readonly clients?: readonly Peer[];
};
