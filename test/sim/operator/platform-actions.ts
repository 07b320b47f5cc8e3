/** What the operator's writes to Kubernetes do in the world. A refused write throws. */
import type { PlatformAction } from '../../../src/operator/core/action.ts';
import type { MemberPlan } from '../../../src/operator/core/member-plan.ts';
import { secretOf } from '../../../src/operator/features/tls/io/secret-of.ts';
import { askForMore, emptyVolume, quorum, workloadOf } from './objects.ts';
import type { World } from './world.ts';

export function execute(world: World, action: PlatformAction): void {
  if ('volumeName' in action) return changeVolume(world, action);
  if ('workloadName' in action) return changeWorkload(world, action);
  switch (action.kind) {
    case 'delete-network-policy':
      return;
    case 'apply-object': {
      const { kind = '', metadata: { name = '' } = {} } = action.object;
      return void world.objects.set(`${kind}/${name}`, { kind, name, hash: action.hash });
    }
    case 'write-secret':
      return void world.api.apply(secretOf(world.cluster, action.secret));
    case 'ensure-volume': {
      const { memberName, replaces, sizeRequest } = action.volume;
      if (world.volumes.has(memberName)) return;
      const volume = emptyVolume(`disk-${world.nextId()}`, sizeRequest);
      return void world.volumes.set(memberName, { ...volume, replaces });
    }
    case 'ensure-member':
      return ensureMember(world, action.member);
    case 'start-instance': {
      const instance = world.instances.get(action.memberName);
      if (instance?.uid !== action.instanceUid) return conflict();
      instance.gated = false;
      return;
    }
    case 'mark-unready':
      return;
    case 'try-restore':
    case 'end-trial':
      if (!world.trials.execute(action)) conflict();
  }
}

function conflict(): never {
  throw new Error('the object has been modified');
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
      if (!askForMore(volume, action.sizeRequest)) world.accuse('shrinks a volume');
      return;
    case 'label-volume':
    case 'own-volume':
      return;
    case 'adopt-volume':
      return void Object.assign(volume, { isEarlier: false, origin: 'earlier' });
    case 'retain-volume':
      volume.retained = true;
      return;
    case 'set-volume-aside': {
      const { clusterId } = action;
      if (world.instances.has(memberName)) world.accuse(`takes the disk of ${memberName} away`);
      world.aside.set(`${clusterId}/${memberName}`, { memberName, clusterId, volume });
      return void world.volumes.delete(memberName);
    }
    case 'take-volume-back':
      if (world.volumes.has(memberName)) world.accuse('mixes two clusters’ disks');
      world.volumes.set(memberName, volume);
      return void world.aside.delete(action.volumeName);
    case 'delete-volume':
      if (volume.retained) world.accuse(`deletes the kept volume of ${memberName}`);
      if (world.isVoter(memberName)) world.accuse(`deletes the volume of voter ${memberName}`);
      volume.deleting = true;
  }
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
      return;
    case 'record-volume':
      if (workload.volumeId !== '') world.accuse(`re-binds ${name}`);
      workload.volumeId = action.volumeId;
      return;
    case 'delete-member':
      judgeStop(world, name, workload.restore !== undefined);
      workload.deleting = true;
  }
}

function judgeStop(world: World, name: string, isRestoring: boolean): void {
  if (!world.isVoter(name)) return;
  // A restoring founder without data is not a voter yet.
  const isUnstarted = isRestoring && world.volumes.get(name)?.memberId === 0n;
  if (!world.isGivenUp() && !isUnstarted && !world.isQuorumGone()) return judgePause(world, name);
  const isFirst = [...world.workloads.values()].every(({ deleting }) => !deleting);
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
  if (!fencedMembers.includes(name)) return world.accuse(`stops voter ${name}${what}`);
  const others = world
    .voters()
    .filter((one) => one.name !== name && world.runs(one.id) && !world.isLeaving(one.name));
  if (others.length < quorum(world.voters().length))
    world.accuse(`fences ${name} at the cost of the quorum`);
}

function ensureMember(world: World, plan: MemberPlan): void {
  const { name, bootstrap } = plan;
  const present = world.workloads.get(name);
  if (present?.deleting === true) conflict();
  const hasServed =
    world.isFormed && world.members.some((one) => one.name === name && one.hasServed);
  const isNew = bootstrap.initialClusterState === 'new' && present === undefined;
  if (isNew && hasServed && bootstrap.initialClusterToken === world.token) {
    world.accuse(`bootstraps ${name} again`);
  }
  const next = workloadOf(plan, present?.uid ?? `workload-${world.nextId()}`);
  if (present !== undefined && present.revision !== next.revision) judgeRestart(world, name);
  world.workloads.set(name, next);
}

function judgeRestart(world: World, name: string): void {
  const listed = world.members.find((one) => one.name === name);
  // Restarts are harmless before the first leader is elected.
  if (!world.isFormed || listed === undefined || listed.isLearner) return;
  if (world.isQuorumGone() || !world.runs(listed.id)) return;
  const others = [...world.ourDown].filter((one) => one !== name && !world.isBack(one));
  if (others.length > 0) world.accuse(`restarts ${name} while ${others.join()} is down for it`);
  if (listed.id === world.leader && world.voters().length > 1)
    world.accuse(`restarts leader ${name}`);
  world.ourDown.add(name);
}
