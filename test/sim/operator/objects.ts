/** The objects of the model in cluster-model.ts. */

import { isDeepStrictEqual } from 'node:util';
import type { V1PodTemplateSpec, V1StatefulSet } from '@kubernetes/client-node';
import { bytesOf } from '../../../src/base/text/quantity.ts';
import type { RestoreSource } from '../../../src/operator/api/cluster/restore.ts';
import {
  type MemberAddress,
  type MemberBootstrap,
  type MemberPlan,
  type MemberTemplate,
  type MemberTls,
  templateIn,
} from '../../../src/operator/core/member-plan.ts';
import type { ListedMember, ObservedPod } from '../../../src/operator/core/observed.ts';
import { readWorkload } from '../../../src/operator/kubernetes-client/read-objects.ts';

export type Workload = {
  uid: string;
  /** Its resourceVersion. */
  version: string;
  address: MemberAddress;
  template: MemberTemplate;
  ordinal: number;
  bootstrap: MemberBootstrap;
  templateHash: string;
  image: string;
  volumeId: string;
  tls: MemberTls | undefined;
  recovery: string | undefined;
  restore: RestoreSource | undefined;
  volumeBytes: number | undefined;
  /** The template's revision; a change restarts the process. */
  revision: string;
  /** Whether its controller has yet to see the change of that revision. */
  isUnobserved?: boolean;
  /** The pod as admission has stored it. */
  manifest: V1PodTemplateSpec;
  isAltered: boolean;
  /** Why its last pod was refused. */
  refusal?: string | undefined;
  hasHadPod?: boolean;
};
export type Volume = {
  id: string;
  version?: string;
  /** The requested size, which the disk reaches after a delay. */
  sizeRequest: string;
  bytes: number;
  retained: boolean;
  deleting: boolean;
  /** Whether a fault, and not the operator, emptied the volume. */
  wiped: boolean;
  /** Whether the volume dates from before the cluster was recreated. */
  isEarlier: boolean;
  origin: string;
  memberId: bigint;
  index: number;
  /** What restores and recoveries have added to the revision. */
  bumps?: number;
  term: number;
  /** Whether the data belongs to the current cluster, and not to one from before a recovery. */
  isOfLast: boolean;
  /** The confirmation code of the last recovery from this volume. */
  recovery: string | undefined;
  /** The id of the cluster that this volume's restore replaces. */
  replaces: string | undefined;
  isOwned?: boolean;
  hasPeerTls?: boolean;
  protections?: string;
  className?: string | undefined;
  /** Set once the claim is bound. */
  selectedNode?: string;
  /** The label of the nodes that reach it; without one, all do. */
  affinity?: { readonly key: string; readonly value: string };
  /** The format of the image that has last opened it. */
  format?: number;
  /** Whether its workload has had a newer image, which the operator cannot tell from a run. */
  wasGivenNewer?: boolean;
  /** Whether an older image may come to refuse it: the newer ran unseen, or the manifest asked. */
  mayRefuse?: boolean;
  /** The size at which the disk has filled up. */
  fullBytes?: number;
  /** Whether the server refuses to start on it. */
  isDamaged?: boolean;
  /** What its member has found damaged, and whether a stream has said so. */
  finding?: string | undefined;
  isFindingKnown?: boolean;
  /** Whether its member was removed with a known finding, and the one that it is retained for. */
  isOwedForGood?: boolean;
  damage?: string;
  /** Since when its pod has had no running node. */
  strandedSinceMs?: number | undefined;
  /** How long the spec promised to keep it when its member was replaced while it had data. */
  owedRetentionMs?: number;
  retainedMs?: number;
  keptUntilMs?: number;
};
export type Pod = {
  uid: string;
  /** Its workload's UID. */
  owner: string;
  /** Absent for a workload's first pod, which is as old as the workload. */
  createdMs?: number;
  recovery: string | undefined;
  tls: MemberTls | undefined;
  hash: string;
  revision: string;
  /** Whether its workload has ever asked for another pod. */
  wasOutdated?: boolean;
  gated: boolean;
  refreshedMs?: number;
  /** A founder's annotation, which its containers read when they start. */
  clusterState?: 'new' | 'existing';
  ticksToRun: number;
  /** Kubelet's probe notices a promotion only after these ticks. */
  ticksToReady?: number;
  stopping: number;
  manifest: V1PodTemplateSpec;
  /** '' until the pod is scheduled. */
  nodeName: string;
  /** Whether the scheduler has looked at the pod. */
  wasTried?: boolean;
  /** What kubelet last reported, while its node is down. */
  stale?: { readonly container: ObservedPod['container']; isReady: boolean } | undefined;
  /** The end of the grace period of a pod that no kubelet stops. */
  endsByMs?: number;
  memberId: bigint;
  exited: boolean;
  restarts: number;
  lastOutput: string;
  /** The pod's restore source; a correction reaches only the next pod. */
  restore: RestoreSource | undefined;
  restored: boolean;
  /** What a test shows of a process that does not run. */
  symptoms?: Partial<ObservedPod> | undefined;
};
export type Listed = {
  id: bigint;
  name: string;
  peerUrl: string;
  isLearner: boolean;
  hasServed: boolean;
};

const stuckReason = 'CrashLoopBackOff';

export function emptyVolume(id: string, sizeRequest = ''): Volume {
  const fresh = { retained: false, deleting: false, wiped: false, isEarlier: false, origin: '' };
  const log = { index: 0, term: 0, isOfLast: false };
  const disk = { sizeRequest, bytes: bytesOf(sizeRequest) };
  return { id, ...disk, ...fresh, ...log, memberId: 0n, recovery: undefined, replaces: undefined };
}

export function isOutdated(pod: Pod, workload: Workload): boolean {
  return (
    pod.owner !== workload.uid ||
    pod.revision !== workload.revision ||
    (workload.bootstrap.initialClusterState === 'new' &&
      !isDeepStrictEqual(pod.restore, workload.restore)) ||
    (workload.recovery !== undefined && pod.recovery !== workload.recovery)
  );
}

export function endAsRemoved(pod: Pod, endedMs: number): void {
  const container = { state: 'waiting', reason: stuckReason } as const;
  const symptoms = { container, endedMs, lastEnd: 'Completed (exit code 0)' };
  Object.assign(pod, { memberId: 0n, exited: true, symptoms });
}

export function quorum(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

export function workloadOf(plan: MemberPlan, uid: string, stored: V1StatefulSet): Workload {
  const { ordinal, bootstrap, templateHash, image, volumeId, tls, recovery, restore } = plan;
  const { volumeBytes, quotaBytes } = plan;
  const given = { ordinal, bootstrap, templateHash, image, volumeId, tls, recovery, restore };
  const revision = `${templateHash} ${quotaBytes}${plan.replacedPod ?? ''}`;
  const records = {
    template: templateIn(plan),
    manifest: stored.spec?.template ?? {},
    isAltered: readWorkload(stored).isAltered,
    address: { peerUrl: plan.peerUrl, clientUrl: plan.clientUrl },
  };
  return { uid, version: '', ...given, ...records, volumeBytes, revision };
}

export function listOf(members: readonly Listed[]): readonly ListedMember[] {
  return members.map(({ id, name, peerUrl, isLearner }) => {
    return { id, name, peerUrls: [peerUrl], isLearner };
  });
}

export function containerOf(pod: Pod): ObservedPod['container'] {
  const { exited, memberId, lastOutput, stale, nodeName, wasTried } = pod;
  if (stale !== undefined) return stale.container;
  if (nodeName === '')
    return { state: 'waiting', reason: wasTried ? 'Unschedulable' : 'SchedulingGated' };
  if (exited) return { state: 'terminated', reason: 'Error', exitCode: 1 } as const;
  if (memberId !== 0n) return { state: 'running', startedMs: 0 } as const;
  const reason = lastOutput === '' ? 'ContainerCreating' : stuckReason;
  return { state: 'waiting', reason } as const;
}
