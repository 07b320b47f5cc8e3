/**
 * What a takeover observes, and its actions. A takeover migrates an existing etcd StatefulSet to
 * the operator. The old objects are that StatefulSet and its pods, claims and Services.
 */

import type {
  KubernetesObject,
  V1EndpointSlice,
  V1PersistentVolumeClaim,
  V1Pod,
  V1Secret,
  V1Service,
  V1StatefulSet,
} from '@kubernetes/client-node';
import type { Source, TakeoverStatus } from '../../api/cluster/takeover.ts';
import type { Permit } from '../../core/action.ts';

declare module '../../core/action.ts' {
  interface FeatureActions {
    'take-over': TakeoverChange | (TakeoverChange & { readonly permit: Permit });
  }
}

declare module '../../core/observed.ts' {
  interface Observed {
    /** The old objects; absent unless the spec has `bootstrap.adopt`. */
    readonly takeover?: ObservedTakeover | undefined;
    /** The pods of the old StatefulSet. */
    readonly oldPods?: readonly ObservedPod[] | undefined;
  }
}

/**
 * What the old objects show about the etcd to take over. `source` is the record of that etcd, and
 * is absent if the objects cannot be interpreted.
 */
export type Survey = Pick<
  TakeoverStatus,
  'found' | 'carriedOver' | 'dropped' | 'obstacles' | 'source'
>;

/** A change that has failed. The operator pauses between attempts, so that other steps can run. */
type Failure = { readonly why: string; readonly forMs: number; readonly isBackingOff: boolean };

type WrittenSpec = {
  readonly restore?: { readonly replaces?: string };
  readonly bootstrap?: { readonly adopt?: { readonly backup?: object } };
};

/** The old objects, read from the API server before the members are asked. */
export type ObservedTakeover = {
  /**
   * Why the objects could not be read. The other fields are then those of an earlier reconcile
   * pass, or empty.
   */
  readonly problem?: string | undefined;
  /** The EtcdCluster as it is stored. */
  readonly stored?: (KubernetesObject & { readonly spec?: WrittenSpec }) | undefined;
  readonly statefulSet?: V1StatefulSet | undefined;
  readonly pods: readonly V1Pod[];
  readonly claims: readonly V1PersistentVolumeClaim[];
  /** All Services of the namespace. */
  readonly services: readonly V1Service[];
  readonly aliases?: V1EndpointSlice | undefined;
  readonly hookJob?: KubernetesObject | undefined;
  /** The two objects that safeguards.ts explains. */
  readonly anchor?: KubernetesObject | undefined;
  readonly record?: V1Secret | undefined;
  /** The names of the copied Secrets that exist. */
  readonly copies: readonly string[];
  /** `survey` and `users` exist only until the takeover is confirmed. */
  readonly survey?: Survey | undefined;
  readonly users?: { readonly areOn: boolean } | { readonly refusal: string } | undefined;
  /** The last comparison of the voters' data hashes, while it is recent. */
  readonly hashes?: { readonly voters: string; readonly difference: string } | undefined;
  /** The failed changes, by their `what`. */
  readonly failures?: ReadonlyMap<string, Failure>;
};

/** A deletion and a patch apply only to the version that was observed. */
export type TakeoverChange =
  | { readonly do: 'create' | 'delete'; readonly object: KubernetesObject }
  | { readonly do: 'patch'; readonly object: KubernetesObject; readonly patch: ObjectPatch }
  | { readonly do: 'copy-secret'; readonly name: string; readonly from: Source['copies'][string] }
  | {
      readonly do: 'compare';
      readonly voters: string;
      readonly names: readonly string[];
      readonly revision: number;
    };

export type ObjectPatch = {
  readonly metadata?: object;
  readonly spec?: object;
  readonly data?: object;
  readonly endpoints?: object;
};

export type TakeoverAction = { readonly kind: 'take-over'; readonly what: string } & TakeoverChange;

/**
 * An action that stops an old member. It applies only to the observed resourceVersion of its
 * object, which is the old StatefulSet or an old pod.
 */
export type StopOldMember = TakeoverAction & { readonly permit: Permit };

export function change(what: string, how: TakeoverChange): TakeoverAction {
  return { kind: 'take-over', what, ...how };
}
