/**
 * A simulated copy of a cluster, in which every action of the operator takes effect at once. The
 * copy decides nothing. It only gives reconcile the observation that would come next.
 *
 * `kubectl etcd diff` predicts what a manifest would do by running the operator's reconcile on a
 * simulated cluster; that prediction is the forecast (forecast.ts).
 */

import { optionConflict, optionError } from '../../operator/api/cluster/etcd-options.ts';
import type { EtcdCluster } from '../../operator/api/etcd-cluster.ts';
import { type Action, describeAction, type PlatformAction } from '../../operator/core/action.ts';
import { readObject } from '../../operator/core/apply-objects.ts';
import type { MemberPlan } from '../../operator/core/member-plan.ts';
import type { ObservedSecret } from '../../operator/core/observed/tls.ts';
import type { Observed, ObservedWorkload } from '../../operator/core/observed.ts';
import { awaitsRestart } from '../../operator/core/pod-state.ts';
import { isInMemory } from '../../operator/core/state.ts';
import type { ReconcileSettings, StepInput } from '../../operator/core/step.ts';
import { lastGoodOf } from '../../operator/core/template/last-good.ts';
import { observedSecret } from '../../operator/features/tls/io/read-secrets.ts';
import { secretOf } from '../../operator/features/tls/io/secret-of.ts';
import { readMemoryVolume, readWorkload } from '../../operator/kubernetes-client/read-objects.ts';
import { restoreHash } from '../../operator/resources/founder-restore.ts';
import { memberStatefulSet } from '../../operator/resources/member-stateful-set.ts';
import { AssumedIssuer } from './assumed-certificates.ts';
import { AssumedMembers } from './assumed-members.ts';
import { addedTolerations, nextPod } from './assumed-pods.ts';
import { AssumedReplica } from './assumed-replica.ts';
import { newVolume, withVolumeChange } from './assumed-volumes.ts';

/**
 * The API server refuses the operator's write, or admits a StatefulSet and then refuses its pod.
 */
export type Refusal = { readonly of: 'write' | 'pod'; readonly why: string };

const uidPrefix = 'assumed-';

export class AssumedCluster {
  readonly members: AssumedMembers;
  readonly replica: AssumedReplica;
  cluster: EtcdCluster;
  nowMs: number;
  readonly #settings: ReconcileSettings;
  readonly #issuer = new AssumedIssuer();
  readonly #tolerations: ReturnType<typeof addedTolerations>;
  #observed: Observed;
  #serial = 0;

  /**
   * Members that are starting are assumed to come up. Members that are down stay down until they
   * get a new pod.
   */
  constructor({ cluster, observed, nowMs, settings }: StepInput) {
    this.cluster = cluster;
    this.nowMs = nowMs;
    this.#settings = settings;
    this.#observed = observed;
    this.#tolerations = addedTolerations(observed);
    this.members = new AssumedMembers(cluster.status, observed.workloads);
    this.replica = new AssumedReplica(cluster);
    for (const { name, state, phase } of cluster.status?.members ?? []) {
      const workload = observed.workloads.find(({ memberName }) => memberName === name);
      const pod = observed.pods.find(({ memberName }) => memberName === name);
      // The operator writes the status before it restarts a member, so the status may still call a
      // restarting member healthy.
      const isRestarting =
        workload && (pod?.isBeingDeleted !== false || awaitsRestart(pod, workload));
      const willBeReady =
        state === 'Starting' || state === 'Unready' || (state === 'Healthy' && isRestarting);
      if (phase === 'Removing' || workload?.isBeingDeleted !== false) this.#stop(name);
      else if (willBeReady) this.#start({ ...workload, revision: undefined });
    }
  }

  get input(): StepInput {
    const { cluster, nowMs, members } = this;
    const pods = this.#observed.pods.map((pod) =>
      members.running.has(pod.memberName)
        ? { ...pod, isReady: members.hasQuorum && members.isVoter(pod.memberName) }
        : pod,
    );
    const replica = this.replica.observed(members, nowMs);
    // The operator runs Jobs that inspect unused volumes. Assume that they find each volume empty.
    const { volumes } = this.#observed;
    const volumeReadings = new Map(volumes.map(({ id }) => [id, { kind: 'empty' } as const]));
    const assumed = { ...replica, pods, volumeReadings, views: members.views() };
    const observed = { ...this.#observed, ...assumed, keptData: undefined };
    return { cluster, observed, nowMs, settings: this.#settings };
  }

  execute(action: Action, refusal: Refusal | undefined): void {
    const { cluster } = this;
    const { objects, volumes } = this.#observed;
    if (refusal?.of !== 'write') this.replica.execute(action, this.nowMs);
    if ('via' in action) return this.members.call(action);
    if ('volumeName' in action)
      return this.#set(withVolumeChange(cluster, this.#observed, action, refusal?.why));
    if (refusal?.of === 'write' && action.kind !== 'emit-event') {
      const refused = { what: describeAction(action), why: refusal.why, atMs: this.nowMs };
      return this.#set({ refusedWrites: [refused] });
    }
    if ('workloadName' in action) return this.#changeWorkload(action);
    switch (action.kind) {
      case 'ensure-member':
        return this.#ensureMember(
          action.member,
          refusal?.why ?? this.#optionProblem(action.member),
        );
      case 'ensure-volume':
        return this.#set({
          volumes: [...volumes, newVolume(cluster, action.volume, this.#uid())],
        });
      case 'apply-object':
        return this.#applyObject(action);
      case 'delete-network-policy':
        return this.#set({ objects: objects.filter(({ uid }) => uid !== action.uid) });
      case 'write-secret':
        return this.#putSecret(
          observedSecret(cluster, action.secret.name, secretOf(cluster, action.secret)),
        );
      case 'save-backup':
        return this.#set({ updateBackup: { name: action.name, state: 'verified', message: '' } });
      case 'try-restore': {
        const trial = { uid: this.#uid(), hash: restoreHash(action.source), message: '' };
        return this.#set({ trial: { ...trial, state: 'passed', isBeingDeleted: false } });
      }
      case 'end-trial':
        return this.#set({ trial: undefined });
      case 'refresh-instance': {
        const pods = this.#observed.pods.map((pod) => ({
          ...pod,
          refreshedMs: action.atMs,
        }));
        return this.#set({ pods });
      }
      case 'change-access':
        return this.#switchAuthentication(action.change.do === 'enable');
      // Other actions need nothing here. In the simulation no pod needs repair and no leader dies,
      // and taking over another StatefulSet is not simulated. AssumedReplica has already handled
      // the actions of a replica cluster.
      default:
        return;
    }
  }

  /**
   * Turns authentication on or off. Users and roles are assumed to be as declared from the start,
   * so no other change of them is simulated.
   */
  #switchAuthentication(isEnabled: boolean): void {
    const { access } = this.#observed;
    if (access?.found) this.#set({ access: { ...access, found: { ...access.found, isEnabled } } });
  }

  #applyObject({ object }: Extract<Action, { kind: 'apply-object' }>): void {
    const { objects, tls } = this.#observed;
    const applied = readObject(object);
    const others = objects.filter(
      ({ kind, name }) => kind !== applied.kind || name !== applied.name,
    );
    this.#set({ objects: [...others, applied] });
    if (object.kind !== 'Certificate') return;
    const issued = this.#issuer.issue(this.cluster, object, this.nowMs);
    if (!tls?.secrets.some(({ name }) => name === issued.name)) this.#putSecret(issued);
  }

  #putSecret(secret: ObservedSecret): void {
    const { tls } = this.#observed;
    const others = tls?.secrets.filter(({ name }) => name !== secret.name) ?? [];
    this.#set({ tls: tls && { ...tls, secrets: [...others, secret] } });
  }

  #changeWorkload(action: Extract<PlatformAction, { workloadName: string }>): void {
    const { workloads, pods } = this.#observed;
    const workload = workloads.find(({ uid }) => uid === action.uid);
    if (workload === undefined) return;
    switch (action.kind) {
      case 'delete-member':
        this.#stop(action.memberName);
        // The deleted pod may have kept another pod from being scheduled on its node.
        for (const waiting of this.#observed.workloads) {
          const pod = pods.find(({ memberName }) => memberName === waiting.memberName);
          if (pod?.nodeName === '' && pod.uid.startsWith(uidPrefix)) this.#start(waiting);
        }
        return;
      case 'run-member':
        return this.#start({ ...workload, replicas: 1 });
      case 'record-volume':
        return this.#putWorkload({ ...workload, volumeId: action.volumeId });
      case 'settle-member': {
        const bootstrap = { ...workload.bootstrap, initialClusterState: 'existing' } as const;
        this.#set({ pods: pods.map((pod) => ({ ...pod, isFounder: false })) });
        return this.#putWorkload({ ...workload, bootstrap, isRolling: false });
      }
    }
  }

  /**
   * Returns why a member would refuse its new `etcdOptions`. They are checked only if the member
   * runs the plugin's own release, because the plugin knows the flags of no other.
   */
  #optionProblem({ image, etcdOptions }: MemberPlan): string | undefined {
    const proven = lastGoodOf(this.cluster)?.etcdOptions;
    const added = etcdOptions.filter((option) => !proven?.includes(option));
    if (image !== this.#settings.defaultImage || added.length === 0) return undefined;
    return added.map(optionError).find(Boolean) ?? optionConflict(etcdOptions);
  }

  #ensureMember(plan: MemberPlan, refusal: string | undefined): void {
    const workload = { ...readWorkload(memberStatefulSet(this.cluster, plan)), uid: this.#uid() };
    this.members.configure(plan);
    if (refusal === undefined) return this.#start(workload);
    this.#stop(plan.name);
    this.#putWorkload({ ...workload, refusal });
  }

  #start(workload: ObservedWorkload): void {
    const { memberName } = workload;
    const inMemory = isInMemory(this.cluster);
    // A volume in memory has the identity of its pod.
    const uid = (inMemory && workload.volumeId) || this.#uid();
    const pod = nextPod(this.input, workload, uid, this.#tolerations);
    this.#stop(memberName);
    this.#putWorkload(workload);
    const { pods } = this.#observed;
    const volumes = this.#observed.volumes.map((volume) =>
      pod.isReady && volume.id === workload.volumeId
        ? ({ ...volume, state: 'bound', awaits: undefined } as const)
        : volume,
    );
    const memory = inMemory
      ? [{ ...readMemoryVolume({}), memberName, name: pod.name, id: pod.uid }]
      : [];
    this.#set({ pods: [...pods, pod], volumes: [...volumes, ...memory] });
    if (pod.isReady) this.members.start(memberName);
  }

  #stop(name: string): void {
    const { workloads, pods, volumes } = this.#observed;
    const isOther = ({ memberName }: { readonly memberName: string }) => memberName !== name;
    // A member that was added by hand has no pod here, and goes on running.
    if (!pods.every(isOther)) this.members.running.delete(name);
    const isHeld = ({ state }: (typeof volumes)[number]) =>
      state === 'deleting' || isInMemory(this.cluster);
    this.#set({
      workloads: workloads.filter(isOther),
      pods: pods.filter(isOther),
      volumes: volumes.filter((volume) => isOther(volume) || !isHeld(volume)),
    });
  }

  #putWorkload(workload: ObservedWorkload): void {
    const others = this.#observed.workloads.filter(({ name }) => name !== workload.name);
    this.#set({ workloads: [...others, workload] });
  }

  #set(fields: Partial<Observed>): void {
    this.#observed = { ...this.#observed, ...fields };
  }

  #uid(): string {
    this.#serial += 1;
    return `${uidPrefix}${this.#serial}`;
  }
}
