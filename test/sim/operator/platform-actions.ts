/**
 * What the operator's writes to Kubernetes do in the world. A refused write throws.
 *
 * The checks of actions, here and in the files that cluster-model.ts names, make these allowances:
 * - a late write that is refused is not judged (it has changed nothing),
 * - a learner or a member that does not run may restart at any time (no quorum counts it),
 * - once too few voters have data, any member may be restarted or stopped (no quorum is left to
 *   protect),
 * - an in-memory cluster may be founded again until its ID is recorded (its client Service has
 *   selected no pod),
 * - a port or an anonymous login may stay open until it has closed once (members close it one by
 *   one, and a write may land two minutes after the edit),
 * - a peer port may be open while the data lists `http` peer URLs (the members could not reach
 *   each other otherwise),
 * - a workload that a person has put back may open a port or be cut off (the operator can only
 *   replace it),
 * - members that start without any workload left may be cut off at first (nothing shows which peer
 *   URLs their data has until they run),
 * - a voter may leave before its successor if that needs its node (two other voters have all
 *   data),
 * - a member that was only given a newer image may be rebuilt (a pod can run and vanish between
 *   two events of a watch),
 * - an older image may refuse data that a newer one has written unseen (it may have run between
 *   two events too, and the refusal changes no data),
 * - a removed member's volume does not count in a recovery (the server exits on it),
 * - a recovery may ignore the longer log of a store that differs (that store is no survivor; the
 *   status names its member among the lost),
 * - such a store is no copy once its claim is retained for the rebuild (the operator has given it
 *   up),
 * - a founder whose creation lands after its restore was taken back may be stopped (no
 *   precondition guards a creation),
 * - the only founder of an unrecorded restore may get a new workload on its own data (the restore
 *   and etcd both ignore the initial flags once there is a log),
 * - an open restore keeps the pod settings of its trial (they may come from an EtcdBackup that has
 *   been deleted).
 */
import type { KubernetesObject } from '@kubernetes/client-node';
import { bytesOf } from '../../../src/base/text/quantity.ts';
import type { Permit, PlatformAction } from '../../../src/operator/core/action.ts';
import type { MemberPlan } from '../../../src/operator/core/member-plan.ts';
import { secretOf } from '../../../src/operator/features/tls/io/secret-of.ts';
import { KubernetesError } from '../../../src/operator/kubernetes-client/kubernetes-client.ts';
import { writeSecret } from './authorities.ts';
import type { World } from './cluster-model.ts';
import { downAmong, type Fact } from './facts.ts';
import { emptyVolume, quorum, type Volume, type Workload, workloadOf } from './objects.ts';
import { judgeReplacement } from './placement.ts';
import { hasNodeFor } from './scheduler.ts';
import { judgeAdoption, judgeSettingAside } from './unused-volumes.ts';
import { noteImage, saveBackup } from './updates.ts';

/** `stored` is what admission has made of the object that the action applies. */
export function execute(world: World, action: PlatformAction, stored: KubernetesObject = {}): void {
  if ('volumeName' in action) return changeVolume(world, action);
  if ('workloadName' in action) return changeWorkload(world, action);
  switch (action.kind) {
    case 'delete-network-policy':
      return world.policies.delete(action.name);
    case 'run-follower':
    case 'stop-follower':
      return world.replica.follower.execute(action);
    case 'apply-object':
      if (stored.metadata?.name === 'main.default' && world.policies.isRefused)
        throw new KubernetesError(403, 'Forbidden', 'exceeded quota: networkpolicies');
      // The caches have no ConfigMaps.
      if (stored.kind === 'ConfigMap') return void world.api.apply(stored);
      return void world.objects.set(`${stored.kind}/${stored.metadata?.name}`, stored);
    case 'write-secret': {
      const present = world.api.get('Secret', action.secret.name);
      if (present?.metadata?.resourceVersion !== action.version) conflict();
      return writeSecret(world, secretOf(world.cluster, action.secret));
    }
    case 'refresh-instance': {
      const pod = world.pods.get(action.memberName);
      if (pod?.uid === action.podUid) pod.refreshedMs = action.atMs;
      return;
    }
    case 'ensure-volume': {
      const {
        memberName,
        replaces,
        sizeRequest,
        isOwned,
        storageClassName: className,
      } = action.volume;
      if (world.volumes.has(memberName)) return;
      world.admission.admitClaim(world);
      const volume = emptyVolume(`disk-${world.nextId()}`, sizeRequest);
      volume.hasPeerTls = action.volume.hasPeerTls === true;
      // A creation has no precondition. One that lands after a twin was used and lost is an emptied
      // disk, which the server refuses.
      const wiped = world.facts.hasChanged(`node ${memberName}`, world.seen.at);
      return void world.volumes.set(memberName, { ...volume, replaces, isOwned, className, wiped });
    }
    case 'ensure-member':
      world.peers.judgePlan(action.member);
      return ensureMember(world, action.member, stored, action.permit);
    case 'start-instance': {
      const pod = world.pods.get(action.memberName);
      if (pod?.uid !== action.podUid) return conflict();
      pod.gated = false;
      return;
    }
    case 'delete-instance':
      return deletePod(world, action.memberName, action.podUid);
    case 'mark-unready': {
      // A kubelet that runs corrects the mark at once.
      const { uid, stale } = world.pods.get(action.memberName) ?? {};
      if (stale !== undefined && uid === action.podUid) stale.isReady = false;
      return;
    }
    case 'save-backup':
      return saveBackup(world, action.name);
    case 'try-restore':
    case 'end-trial':
      if (!world.trials.execute(action)) conflict();
  }
}

/** The deletion names the version at which the pod was unready. */
function deletePod(world: World, name: string, uid: string): void {
  const pod = world.pods.get(name);
  if (pod?.uid !== uid || world.isReady(pod)) return conflict();
  // A late deletion may meet an unready pod whose restart has been taken back meanwhile.
  if (!pod.wasOutdated && !world.isLeaving(name))
    world.accuse(`deletes the pod of ${name}, which is not due for a restart`);
  pod.stopping ||= 1;
}

function settlePod({ pods }: World, name: string): void {
  const pod = pods.get(name);
  if (pod?.clusterState === 'new') pod.clusterState = 'existing';
}

export function conflict(): never {
  throw new KubernetesError(409, 'Conflict', 'the object has been modified');
}

function changeVolume(world: World, action: Extract<PlatformAction, { volumeName: string }>): void {
  const { memberName } = action;
  const volume =
    action.kind === 'take-volume-back'
      ? world.aside.get(action.volumeName)?.volume
      : world.volumes.get(memberName);
  if (volume?.id !== action.volumeId) return;
  switch (action.kind) {
    case 'grow-volume':
      // A late write may have asked for the same size, and a second one then changes nothing.
      if (bytesOf(action.sizeRequest) < bytesOf(volume.sizeRequest))
        world.accuse('shrinks a volume');
      volume.sizeRequest = action.sizeRequest;
      return;
    case 'label-volume':
    case 'modify-volume':
      return;
    case 'mark-volume':
      if (action.hasPeerTls !== undefined) volume.hasPeerTls = action.hasPeerTls;
      if (action.protections !== undefined) volume.protections = action.protections;
      return;
    case 'own-volume':
      volume.isOwned = action.isOwned;
      return;
    case 'adopt-volume':
      judgeAdoption(world);
      return void Object.assign(volume, { isEarlier: false, origin: 'earlier' });
    case 'retain-volume':
      if (action.until !== undefined) {
        judgeReplacement(world, memberName);
        volume.keptUntilMs = Date.parse(action.until);
      } else delete volume.keptUntilMs;
      if (action.damage) volume.damage = action.damage;
      Object.assign(volume, { retained: true, retainedMs: world.clock.wallMs() });
      return;
    case 'set-volume-aside': {
      const { clusterId } = action;
      const pod = world.pods.get(memberName);
      if (pod && pod.endsByMs === undefined) world.accuse(`takes the disk of ${memberName} away`);
      judgeSettingAside(world, clusterId, volume);
      world.aside.set(`${clusterId}/${memberName}`, { memberName, clusterId, volume });
      return void world.volumes.delete(memberName);
    }
    case 'take-volume-back':
      if (world.volumes.has(memberName)) world.accuse('mixes two clusters’ disks');
      world.volumes.set(memberName, volume);
      return void world.aside.delete(action.volumeName);
    case 'delete-volume':
      judgeDeletion(world, memberName, volume);
      volume.deleting = true;
  }
}

function judgeDeletion(world: World, name: string, volume: Volume): void {
  const nowMs = world.clock.wallMs();
  const {
    retained,
    retainedMs = nowMs,
    keptUntilMs = Infinity,
    owedRetentionMs = 0,
    memberId,
  } = volume;
  if (retained && keptUntilMs > nowMs) world.accuse(`deletes the kept volume of ${name}`);
  if (volume.isOwedForGood) world.accuse(`deletes the damaged volume of ${name}`);
  if (memberId !== 0n && nowMs - retainedMs < owedRetentionMs) {
    world.accuse(`deletes the data of ${name} at once`);
  }
  if (world.isVoter(name) && !isUnbound(world, name))
    world.accuse(`deletes the volume of voter ${name}`);
}

/** Whether the member's claim has never had a volume. */
function isUnbound(world: World, name: string): boolean {
  return !world.isMemory() && world.volumes.has(name) && !world.volumes.get(name)?.selectedNode;
}

function changeWorkload(
  world: World,
  action: Extract<PlatformAction, { workloadName: string }>,
): void {
  const { memberName: name } = action;
  const workload = world.workloads.get(name);
  if (workload?.uid !== action.uid) return action.kind === 'delete-member' ? undefined : conflict();
  switch (action.kind) {
    case 'run-member':
      return;
    case 'settle-member':
      workload.bootstrap = { ...workload.bootstrap, initialClusterState: 'existing' };
      return settlePod(world, name);
    case 'record-volume':
      if (workload.volumeId !== '' && workload.volumeId !== action.volumeId)
        world.accuse(`re-binds ${name}`);
      workload.volumeId = action.volumeId;
      return;
    case 'delete-member':
      if (!isLateFounder(world, name, workload))
        judgeStop(world, name, workload.restore !== undefined);
      // The deletion propagates in the background: the workload goes at once, and its pod later.
      world.workloads.delete(name);
  }
}

/** Whether this founder of a restore was made for another volume than its member now has. */
function isLateFounder({ volumes, token }: World, name: string, workload: Workload): boolean {
  const { restore, volumeId, bootstrap } = workload;
  const isOther = volumeId !== '' && volumeId !== (volumes.get(name)?.id ?? volumeId);
  return restore !== undefined && isOther && bootstrap.initialClusterToken !== token;
}

function judgeStop(world: World, name: string, isRestoring: boolean): void {
  if (!world.isVoter(name) || world.isUnused || isUnbound(world, name)) return;
  // A restoring founder without data is not a voter yet.
  const isUnstarted = isRestoring && world.volumes.get(name)?.memberId === 0n;
  if (!world.isGivenUp() && !isUnstarted && !world.isQuorumGone()) return judgePause(world, name);
  const isFirst = world.voters().every((one) => world.workloads.has(one.name));
  const isServing = isFirst && world.leader !== 0n;
  if (isServing && world.isGivenUp() && !world.trials.isPassed(world.cluster)) {
    judgePause(world, name, ' for a backup that was not tried');
  }
}

/** A voter that is still needed stops only for a hibernation, or a fence that leaves a quorum. */
function judgePause(world: World, name: string, what = ''): void {
  const { hibernate, fencedMembers = [] } = world.cluster.spec;
  if (
    world.volumes.get(name)?.deleting &&
    world.voters().some((one) => one.name === name && world.runs(one.id))
  )
    world.accuse(`stops ${name}, whose deleted claim then goes`);
  if (hibernate === true) return;
  if (!fencedMembers.includes(name))
    return world.blame(
      `stops voter ${name}${what}`,
      'spec.hibernate',
      'spec.fencedMembers',
      'spec.restore',
      'spec.replica',
      'formed',
    );
  const others = world
    .voters()
    .filter((one) => one.name !== name && world.runs(one.id) && !world.isLeaving(one.name));
  const lacking = quorum(world.voters().length) - others.length;
  if (lacking > 0)
    world.blame(
      `fences ${name} at the cost of the quorum`,
      'spec.hibernate',
      ...downAmong(world, world.voters(), lacking),
    );
}

function ensureMember(
  world: World,
  plan: MemberPlan,
  stored: KubernetesObject,
  permit?: Permit,
): void {
  const { name, bootstrap } = plan;
  const present = world.workloads.get(name);
  const hasServed =
    world.isFormed && world.members.some((one) => one.name === name && one.hasServed);
  const isNew = bootstrap.initialClusterState === 'new' && present === undefined;
  const isResumed =
    plan.restore !== undefined &&
    world.members.length === 1 &&
    world.volumes.get(name)?.memberId === world.members[0]?.id &&
    world.cluster.status?.clusterID !== world.clusterId.toString(16);
  const isOfThis = bootstrap.initialClusterToken === world.token;
  if (isNew && hasServed && !world.isUnused && !isResumed && isOfThis) {
    world.blame(`bootstraps ${name} again`, 'formed', `process ${name}`);
  }
  world.replica.judge.judgeMember(plan);
  const next = workloadOf(plan, present?.uid ?? `workload-${world.nextId()}`, stored);
  if (present !== undefined && present.revision !== next.revision)
    judgeRestart(world, name, next, permit?.ground);
  if (present === undefined) world.ports.noteCreation();
  world.ports.noteWorkloads();
  world.workloads.set(name, { ...next, hasHadPod: present?.hasHadPod === true });
  noteImage(world, world.volumes.get(name), plan.image);
}

function judgeRestart(world: World, name: string, next: Workload, ground?: Permit['ground']): void {
  const isChecked = ground === 'Checked';
  const listed = world.members.find((one) => one.name === name);
  // Restarts are harmless before the first leader is elected.
  if (!world.isFormed || world.isUnused || listed === undefined || listed.isLearner) return;
  if (world.isQuorumGone() || !world.runs(listed.id)) return;
  // A member that is unready and cut off from the operator looks hung. No quorum depends on it.
  if (!isChecked && !world.hasQuorum && world.strains.has('unseen', name)) return;
  // If no founder answers, only a ready pod shows that they have formed. No Service has one before.
  const isBlind = ground === 'NotFormed' && !world.isQuorumSeen;
  if (isBlind && !world.hasReadyPod) return;
  // An exemption rests on a member or a cluster that does not run, which may have started since.
  const grounds: Fact[] = isChecked ? [] : ['formed', `process ${name}`];
  if (isBlind) grounds.push('ready pod');
  const blame = (what: string, ...facts: Fact[]) =>
    world.blame(`restarts ${name} ${what}`, ...grounds, ...facts);
  const others = [...world.ourDown].filter((other) => other !== name && !world.isBack(other));
  if (others.length > 0) blame(`while ${others.join()} is down for it`);
  for (const voter of world.hasQuorum ? world.voters() : []) {
    if (!world.runs(voter.id)) blame(`while ${voter.name} is down`, `process ${voter.name}`);
  }
  // Without a login or an answer nothing can ask for a handover. The leader makes one as it stops.
  // Nor does a leader hand over to a damaged member.
  const hasHeir = world
    .voters()
    .some((one) => one !== listed && !world.findings.isRecorded(one.name));
  const mayHandOver = hasHeir && !world.isLoginRefused && !isBlind;
  if (listed.id === world.leader && mayHandOver) blame('while it leads', 'leader');
  if (world.hasQuorum && !hasNodeFor(world, name, next.manifest.spec))
    blame('although no node takes its next pod', 'cordons', 'power');
  world.ourDown.add(name);
}
