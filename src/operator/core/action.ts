import type { KubernetesObject } from '@kubernetes/client-node';
import type { RestoreSource } from '../api/cluster/restore.ts';
import type { SecretPlan } from '../resources/secret-plan.ts';
import type { MemberPlan, VolumePlan } from './member-plan.ts';
import type { ObservedPod, ObservedWorkload } from './observed.ts';

/**
 * Everything that a reconcile pass can ask for. Each planning step returns a list of actions. The
 * runner (runner/runner.ts) executes a list in order and stops at the first action that fails; the
 * next pass starts from what is then observed. Every action is safe to repeat: when its effect is
 * already there (etcd answers «peer URL exists» or «member not found»; Kubernetes answers 404 to a
 * delete) it has succeeded.
 */
export type Action = PlatformAction | MembershipAction | Described<FeatureActions> | EmitEvent;

export type ActionOf<Kind extends Action['kind']> = Extract<Action, { readonly kind: Kind }>;

/** A feature adds the fields of each action that it executes itself, under the action's kind. */
export interface FeatureActions {}

/**
 * A feature adds here the actions that Kubernetes and `etcd-ts up` each execute in their own way.
 */
export interface PlatformActions {}

/** `what` says what the action does, for conditions and events. */
type Described<Kinds> = {
  [Kind in keyof Kinds]: { readonly kind: Kind; readonly what: string } & Kinds[Kind];
}[keyof Kinds];

declare const madeByGate: unique symbol;

/** Allows one restart, stop or removal of a member. Only operations/gate.ts issues permits. */
export type Permit = {
  readonly [madeByGate]: true;
  /**
   * Why the permit was issued: `Checked` if the quorum checks have passed, or else the name of the
   * exemption from those checks, such as `Hibernation`.
   */
  readonly ground: string;
  /**
   * The UID and resource version of the workload as operations/gate.ts saw it. The write fails if
   * the workload has changed since.
   */
  readonly uid: string | undefined;
  readonly version: string | undefined;
};

/** A change to StatefulSets, claims and pods, or to the processes and folders of `etcd-ts up`. */
export type PlatformAction =
  /** Server-side apply. `etcd-ts up` only remembers the object's kind, name and hash. */
  | { readonly kind: 'apply-object'; readonly object: KubernetesObject; readonly hash: string }
  | { readonly kind: 'delete-network-policy'; readonly name: string; readonly uid: string }
  /**
   * Writes a Secret, issuing any requested certificates with fresh keys. It fails unless the Secret
   * is still absent, or still has the observed UID and version: a late write could bring a removed
   * CA back.
   */
  | {
      readonly kind: 'write-secret';
      readonly secret: SecretPlan;
      readonly uid?: string | undefined;
      readonly version?: string | undefined;
    }
  | { readonly kind: 'ensure-volume'; readonly volume: VolumePlan }
  /** Requests a larger size. A refusal is recorded on the volume and does not fail the action. */
  | ({ readonly kind: 'grow-volume'; readonly sizeRequest: string } & VolumeNamed)
  /** Requests another VolumeAttributesClass. */
  | ({ readonly kind: 'modify-volume'; readonly attributesClassName: string } & VolumeNamed)
  /** Sets whether the volume is deleted with the cluster. */
  | ({ readonly kind: 'own-volume'; readonly isOwned: boolean } & VolumeNamed)
  /** Gives a claim the manifest's labels and annotations. */
  | ({ readonly kind: 'label-volume' } & VolumeNamed)
  /**
   * Records on a claim whether its member has peer TLS, and which protective defaults, such as
   * https, its cluster started with (base/reports/protections.ts).
   */
  | ({
      readonly kind: 'mark-volume';
      readonly hasPeerTls?: boolean;
      readonly protections?: string;
    } & VolumeNamed)
  /** Adopts a volume that an earlier cluster has left, together with its data. */
  | ({ readonly kind: 'adopt-volume' } & VolumeNamed)
  /**
   * Marks the volume as retained, so that no member uses it. `until` is its expiry time, and
   * `damage` is the damage that its member has found in the store (database).
   */
  | ({
      readonly kind: 'retain-volume';
      readonly until?: string;
      readonly damage?: string;
    } & VolumeNamed)
  | ({ readonly kind: 'delete-volume' } & VolumeNamed)
  /**
   * Retains a volume of the cluster that a restore replaces, and keeps it apart from the volumes of
   * the restored cluster.
   */
  | ({ readonly kind: 'set-volume-aside'; readonly clusterId: string } & VolumeNamed)
  /** Undoes `set-volume-aside`, as long as the restored cluster has not formed. */
  | ({ readonly kind: 'take-volume-back' } & VolumeNamed)
  /**
   * Creates a member's workload, and fails if the workload exists. With a permit it updates the
   * workload instead, which restarts the process gracefully.
   */
  | { readonly kind: 'ensure-member'; readonly member: MemberPlan; readonly permit?: Permit }
  /**
   * Changes a workload without restarting its pod. An initial member then joins the cluster at
   * every later start, instead of bootstrapping a new one. Afterwards, a change of the workload's
   * template restarts the pod only through `ensure-member`.
   */
  | ({ readonly kind: 'settle-member' } & WorkloadNamed)
  /** Scales the workload back to exactly one process, without changing its template. */
  | ({ readonly kind: 'run-member' } & WorkloadNamed)
  /** Deletes the workload; the process ends with SIGTERM. Data stays. */
  | ({ readonly kind: 'delete-member'; readonly permit: Permit } & WorkloadNamed)
  /** Merges the volume's identity into the workload's annotations; restarts nothing. */
  | ({ readonly kind: 'record-volume'; readonly volumeId: string } & WorkloadNamed)
  /** Removes a pod's scheduling gate. */
  | ({ readonly kind: 'start-instance' } & PodNamed)
  /**
   * Deletes an unready pod that its workload should have replaced. The pod stays if it has become
   * ready meanwhile.
   */
  | ({ readonly kind: 'delete-instance'; readonly permit: Permit } & PodNamed)
  /** Annotates a pod with the time, which makes its kubelet refresh the mounted files. */
  | ({ readonly kind: 'refresh-instance'; readonly atMs: number } & PodNamed)
  /** Takes a silent pod out of the client Service until its kubelet says otherwise. */
  | ({ readonly kind: 'mark-unready' } & PodNamed)
  | SaveBackup
  | TrialAction
  | Described<PlatformActions>;

/** Starts a verified backup. `place` is an EtcdBackupSchedule, or a folder for `etcd-ts up`. */
export type SaveBackup = {
  readonly kind: 'save-backup';
  readonly name: string;
  readonly place: string;
};

/** A call to etcd. `via` names the members to ask, best first. */
export type Call = { readonly via: readonly string[] };
export type MemberAction = Extract<Action, Call>;

export type MembershipAction = Call &
  (
    | { readonly kind: 'add-learner'; readonly memberName: string; readonly peerUrl: string }
    | ({ readonly kind: 'promote-member' } & MemberNamed)
    | ({ readonly kind: 'remove-member'; readonly permit: Permit } & MemberNamed)
    | ({ readonly kind: 'update-member'; readonly peerUrls: readonly string[] } & MemberNamed)
    /** `via` must be the leader itself. */
    | {
        readonly kind: 'move-leader';
        readonly fromName: string;
        readonly toName: string;
        readonly toId: bigint;
      }
  );

export type TrialAction =
  /** Starts a trial restore of a backup, which does not affect the running members. */
  | {
      readonly kind: 'try-restore';
      readonly source: RestoreSource;
      readonly image: string;
      /** Whether the trial requests as many resources as a member. */
      readonly isFullSize?: boolean;
      /**
       * The pod template of the member that will restore. After a rollback it differs from the
       * spec's.
       */
      readonly podTemplate?: MemberPlan['podTemplate'];
      /** The node to run on, without asking the scheduler. */
      readonly nodeName?: string | undefined;
    }
  /** Removes the trial and what it has restored. */
  | { readonly kind: 'end-trial'; readonly uid: string };

/** Recorded against the EtcdCluster after the actions before it have succeeded. */
export type EmitEvent = EventNote & { readonly kind: 'emit-event' };

export type EventNote = {
  readonly type: 'Normal' | 'Warning';
  readonly reason: string;
  readonly message: string;
};

/** The resource that an event is about; the kind defaults to EtcdCluster. */
export type EventSubject = {
  readonly kind?: string;
  readonly metadata: { readonly namespace: string; readonly name: string; readonly uid: string };
};

export type MemberNamed = { readonly memberName: string; readonly memberId: bigint };

/** The name locates the object; the id guards against a recreated one. */
type PodNamed = ReturnType<typeof podNamed>;
type VolumeNamed = ReturnType<typeof volumeNamed>;
type WorkloadNamed = ReturnType<typeof workloadNamed>;

export function podNamed({ memberName, name: podName, uid: podUid }: ObservedPod) {
  return { memberName, podName, podUid };
}

export function volumeNamed(volume: Readonly<Record<'memberName' | 'name' | 'id', string>>) {
  return { memberName: volume.memberName, volumeId: volume.id, volumeName: volume.name };
}

export function workloadNamed({ memberName, name: workloadName, uid }: ObservedWorkload) {
  return { memberName, workloadName, uid };
}

export function event(type: EmitEvent['type'], reason: string, message: string): EmitEvent {
  return { kind: 'emit-event', type, reason, message };
}

type CoreKind = Exclude<Action['kind'], 'emit-event' | keyof (FeatureActions & PlatformActions)>;

const actionDescriptions: Readonly<Record<CoreKind, string>> = {
  'apply-object': 'applying',
  'delete-network-policy': 'deleting the NetworkPolicy',
  'label-volume': 'labelling the volume of',
  'mark-volume': 'recording peer TLS on the volume of',
  'write-secret': 'writing certificates',
  'ensure-volume': 'creating the volume of',
  'grow-volume': 'expanding the volume of',
  'modify-volume': 'setting volumeAttributesClassName on the volume of',
  'own-volume': 'applying the retention policy to the volume of',
  'adopt-volume': 'adopting the volume of',
  'retain-volume': 'retaining the volume of',
  'delete-volume': 'deleting the volume of',
  'set-volume-aside': 'retaining the volume of',
  'take-volume-back': 'reusing the volume of',
  'ensure-member': 'starting',
  'settle-member': 'updating the workload of',
  'run-member': 'starting',
  'delete-member': 'stopping',
  'record-volume': 'recording the volume of',
  'start-instance': 'starting',
  'delete-instance': 'deleting the outdated pod of',
  'refresh-instance': 'refreshing the certificates of',
  'mark-unready': 'taking out of the Service',
  'save-backup': 'starting the backup before the update',
  'try-restore': 'starting the trial restore',
  'end-trial': 'removing the trial restore',
  'add-learner': 'adding learner',
  'promote-member': 'promoting',
  'remove-member': 'removing member',
  'update-member': 'changing the peer URL of',
  'move-leader': 'moving the leadership',
};

/** Says what an action does, for conditions and events: `promoting main-3`. */
export function describeAction(action: Exclude<Action, EmitEvent>): string {
  if ('what' in action) return action.what;
  const what = actionDescriptions[action.kind];
  if ('object' in action) return `${what} ${action.object.kind} ${action.object.metadata?.name}`;
  if ('member' in action) return `${what} ${action.member.name}`;
  if (action.kind === 'ensure-volume') return `${what} ${action.volume.memberName}`;
  return 'memberName' in action ? `${what} ${action.memberName}` : what;
}
