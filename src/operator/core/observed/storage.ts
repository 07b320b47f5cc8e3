export type ObservedVolume = {
  readonly memberName: string;
  /** Object or directory name, for people. */
  readonly name: string;
  /** Identity of the disk: a claim's UID, a marker file's content, a Memory pod's UID. */
  readonly id: string;
  readonly state: 'pending' | 'bound' | 'lost' | 'deleting';
  /** Whether the volume is deliberately kept and must not be used by any member. */
  readonly isRetained: boolean;
  /** When a retained volume expires; undefined if it is kept until a user deletes it. */
  readonly keptUntilMs?: number;
  /**
   * The damage that the member found in its database, if the volume is retained for that reason.
   */
  readonly damage?: string;
  /** Whether the volume is deleted with the cluster; undefined unless it is a claim. */
  readonly isOwned: boolean | undefined;
  /** The node that the volume was provisioned for, which is never updated. */
  readonly selectedNode?: string | undefined;
  /** The UID of the earlier cluster whose data it has; '' for a volume that began empty. */
  readonly origin: string;
  /** For a volume created by a restore, the id of the cluster being replaced. */
  readonly replaces?: string | undefined;
  /** A claim's storage class, '' if it has none; absent for other volumes. */
  readonly className?: string | undefined;
  /** A Kubernetes quantity; '' where a volume has no size of its own. */
  readonly sizeRequest: string;
  /** The current size, which lags the request while the disk grows; undefined if it has no size. */
  readonly bytes?: number | undefined;
  /** What the driver has provided, which may be more than the request. */
  readonly capacityBytes?: number | undefined;
  /**
   * The claim's record of the labels and annotations that it got from the manifest. Absent for
   * other volumes.
   */
  readonly added?: string;
  /** Whether a claim records that its member has peer TLS; absent for other volumes. */
  readonly hasPeerTls?: boolean | undefined;
  /**
   * The protective defaults, such as https, that the claim records (base/reports/protections.ts);
   * '' if it records none. Absent for a volume that is not a claim.
   */
  readonly protections?: string | undefined;
  /** Whether the operator has expanded the volume. */
  readonly hasGrown?: boolean | undefined;
  /** Why the driver fails to expand the volume; '' if nothing is wrong. */
  readonly resizeProblem?: string | undefined;
  readonly resizeFailure?: ResizeFailure | undefined;
  /** Whether the resizer is waiting for the driver to expand the disk. */
  readonly isResizing?: boolean | undefined;
  /** The VolumeAttributesClass that a claim requests, '' for none; absent for other volumes. */
  readonly attributesClassName?: string | undefined;
  /** The driver's progress in applying that class; undefined once the volume has the class. */
  readonly modification?: string | undefined;
  /**
   * The storage class and the attributes class that the manifest named. Set only while the claim
   * has never been bound to a volume.
   */
  readonly awaits?:
    | { readonly className: string | undefined; readonly attributesClassName?: string }
    | undefined;
  /** Why a pending claim gets no volume, in the provisioner's words. */
  readonly refusal?: string | undefined;
  /** The last refused size request, and the reason. */
  readonly refusedSize: { readonly size: string; readonly why: string } | undefined;
};

/**
 * Why an expansion fails: the driver has `refused` the size, or cannot expand a volume that is
 * `in-use`. Any other error is `unclear`, because Amazon EBS reports a temporary rate limit with
 * the same code as a permanent fault.
 */
export type ResizeFailure = 'refused' | 'in-use' | 'unclear';

const resizeFailures = new Map<string | undefined, ResizeFailure>([
  ['FailedPrecondition', 'in-use'],
  ['InvalidArgument', 'refused'],
  ['OutOfRange', 'refused'],
  ['Unimplemented', 'refused'],
  ['ResourceExhausted', 'refused'],
]);

/** Decides by the driver's gRPC status code, which the resizer records only in its message. */
export function resizeFailureIn(message: string): ResizeFailure {
  return resizeFailures.get(/\bcode = (\w+)/.exec(message)?.[1]) ?? 'unclear';
}

export type KeptVolume = {
  readonly memberName: string;
  readonly name: string;
  readonly id: string;
  /** The UID of the cluster that left it. */
  readonly clusterUid: string;
  /** Whether a StatefulSet or process of that cluster is still there. */
  readonly isInUse: boolean;
  readonly hasPeerTls?: boolean | undefined;
  readonly protections?: string | undefined;
};
