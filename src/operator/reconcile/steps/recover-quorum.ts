import type { Action } from '../../model/action.ts';
import type { StepOutcome } from '../../model/outcome.ts';
import type { PictureMember } from '../../model/picture.ts';
import type { PlanInput } from '../../model/step.ts';
import { event, waitFor } from '../member-changes.ts';
import { memberPlan } from '../member-plans.ts';

/**
 * Recovers a permanently lost quorum once that is confirmed. All other members stop, their volumes
 * are retained unchanged, and the survivor restarts as the only member; scaling then adds new ones.
 * This order ensures that no old member runs beside the new cluster, even after a crash. The status
 * says `Recovering` before the first action, and each pass resumes from what it sees.
 */
export function recoverQuorum(input: PlanInput): StepOutcome {
  const { picture, recovery } = input;
  if (recovery?.loss.phase !== 'Recovering') return { then: 'continue' };
  const { survivor: name, confirmation } = recovery.loss;
  const others = picture.members.filter((one) => one.name !== name && one.ordinal !== undefined);
  const stopping = others.flatMap(deletionOf);
  if (stopping.length > 0) {
    const message = `the quorum is lost for good; the cluster goes on with what ${name} has`;
    return act([...stopping, event('Warning', 'RecoveringQuorum', message)]);
  }
  const running = others.find(({ workload, instance }) => workload ?? instance);
  if (running !== undefined) {
    const why = running.health.isHealthy ? '' : `: ${running.health.reason}`;
    return wait(`waiting for the end of ${running.name}${why}`);
  }
  const kept = others.flatMap(retentionOf);
  if (kept.length > 0) return act(kept);
  const survivor = picture.members.find((one) => one.name === name);
  const workload = survivor?.workload;
  if (survivor === undefined || workload === undefined) return { then: 'continue' };
  const isTold = workload.recovery === confirmation && survivor.isUpdated;
  if (!isTold && (recovery.isCertain || workload.recovery === confirmation)) {
    const { birth, volumeId, ordinal } = workload;
    const plan = memberPlan(input, picture, { name, ordinal, birth, volumeId });
    return act([{ kind: 'ensure-member', member: { ...plan, recovery: confirmation } }]);
  }
  const why = survivor.health.isHealthy ? '' : `: ${survivor.health.reason}`;
  return wait(`${name} is restarting as the only member${why}`);
}

function deletionOf({ name: memberName, workload }: PictureMember): readonly Action[] {
  if (workload === undefined || workload.isBeingDeleted) return [];
  return [{ kind: 'delete-member', memberName, uid: workload.uid }];
}

function retentionOf({ name: memberName, volume }: PictureMember): readonly Action[] {
  if (volume === undefined || volume.state === 'deleting') return [];
  const message = `kept the volume of ${memberName} as it is; its name is not used again`;
  return [
    { kind: 'retain-volume', memberName, volumeId: volume.id, volumeName: volume.name },
    event('Normal', 'VolumeRetained', message),
  ];
}

function act(actions: readonly Action[]): StepOutcome {
  return { then: 'act', reason: 'RecoveringQuorum', actions };
}

function wait(message: string): StepOutcome {
  return waitFor('RecoveringQuorum', message);
}
