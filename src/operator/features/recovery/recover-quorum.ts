import { event } from '../../core/action.ts';
import { memberPlan } from '../../core/member-plans.ts';
import { describeProblem, withReason } from '../../core/member-reason.ts';
import { exempt } from '../../core/operations/gate.ts';
import { stopAll } from '../../core/operations/phases.ts';
import { phaseRequester } from '../../core/operations/request.ts';
import { isRunning } from '../../core/pod-state.ts';
import { isHealthy, isServing } from '../../core/state.ts';
import { act, proceed, waitFor } from '../../core/step.ts';
import { isRestartDue, isUpdatedExceptImage } from '../../core/template/data-format.ts';
import { mayNeedNewTemplate } from '../../core/voting-status.ts';
import { retention } from '../storage/retention.ts';
import { bumpFromOf } from './recovered-revision.ts';
import { recoveryOf } from './recovery.ts';

/**
 * Recovers a permanently lost quorum once that is confirmed. All other members stop, their volumes
 * are retained unchanged, and the survivor restarts as the only member; scaling then adds new
 * members. This order ensures that no old member runs beside the new cluster, even after a crash.
 * The status says `Recovering` before the first action, and each reconcile pass resumes from what
 * it sees.
 */
export const recoverQuorum = phaseRequester(
  { kind: 'Recover', cause: 'QuorumLost', phase: 'Starting' },
  {},
  (input) => {
    const { members } = input.state;
    const recovery = recoveryOf(input);
    if (recovery?.loss.phase !== 'Recovering') return proceed;
    const { survivor: name, confirmation } = recovery.loss;
    const others = members.filter((one) => one.name !== name && (one.identity ?? one.old));
    const stopping = stopAll(
      'Recovery',
      others.map(({ workload }) => workload),
    );
    if (stopping.length > 0) {
      const message = `the quorum is permanently lost; recovering from the data of ${name}`;
      return act('RecoveringQuorum', [...stopping, event('Warning', 'RecoveringQuorum', message)]);
    }
    const running = others.find((one) => isRunning(one, input.nowMs));
    if (running)
      return waitFor('RecoveringQuorum', `waiting for a member to stop: ${withReason(running)}`);
    const kept = others.flatMap(({ volume }) =>
      volume && volume.state !== 'deleting' ? retention(volume) : [],
    );
    if (kept.length > 0) return act('RecoveringQuorum', kept);
    const survivor = members.find((one) => one.name === name);
    const workload = survivor?.workload;
    if (survivor === undefined || workload === undefined) return proceed;
    // A ready pod has recovered even if it does not answer, and it may be restarted only after the
    // usual quorum checks.
    const needsRestart =
      workload.recovery === confirmation
        ? !(survivor.isUpdated || isUpdatedExceptImage(input, survivor) || isServing(survivor))
        : recovery.isCertain;
    if (needsRestart) {
      const bumpFrom = bumpFromOf(input, recovery.loss);
      const forced = { recovery: confirmation, bumpFrom, cutsLog: recovery.loss.hasLogHole };
      const member = { ...memberPlan(input, name, workload), ...forced };
      const permit = exempt('Recovery', workload);
      return act('RecoveringQuorum', [{ kind: 'ensure-member', member, permit }]);
    }
    // A recovery needs a survivor that answers, so the rollout first updates a survivor that is
    // stuck.
    if (isRestartDue(input, survivor) && mayNeedNewTemplate(survivor)) return proceed;
    const why = isHealthy(survivor) ? '' : `: ${describeProblem(survivor)}`;
    return waitFor('RecoveringQuorum', `${name} is restarting as the only member${why}`);
  },
);
