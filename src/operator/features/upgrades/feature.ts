import type { Remedy } from '../../api/cluster/remedies.ts';
import type { UpdateStatus } from '../../api/cluster/upgrades.ts';
import type { Cause } from '../../api/conditions.ts';
import { type Action, event } from '../../core/action.ts';
import { describeMemberProblems } from '../../core/member-reason.ts';
import { remediesOf } from '../../core/operations/remedy.ts';
import type { PlanInput, Reporter } from '../../core/step.ts';
import { dataImagesOf } from '../../core/template/data-format.ts';
import type { Feature } from '../../feature.ts';
import { waitingReport } from '../maintenance/windows.ts';
import { blockedByData, progressOf, stallOf } from './explain.ts';
import { withHeldSpec } from './held-spec.ts';
import { awaitCanary, awaitUpdate, backUpFirst } from './steps.ts';
import { mayRestoreQuorum, updateOf } from './update.ts';

/**
 * Explains an outage in which the members' image is too old to open their data. This covers a
 * manifest that was reverted by hand, for which the status records no failed update.
 */
function newerData(input: PlanInput): Cause | undefined {
  if (updateOf(input)?.phase === 'RolledBack') return undefined;
  return blockedByData(
    input,
    ['no quorum of members answers', ...describeMemberProblems(input.state)].join('; '),
  );
}

const report: Reporter = (input, outcome, soFar) => {
  const { cluster, state, requestedUpdate } = input;
  const dataImages = dataImagesOf(input);
  const next = updateOf(input);
  if (next === undefined) return { status: { dataImages } };
  if (next.phase === 'Rolling' && soFar.lastGoodTemplate?.hash === state.templateHash) {
    const message = `all members run template ${state.templateHash}, with image ${state.template.image}`;
    return { status: { dataImages }, events: [event('Normal', 'Updated', message)] };
  }
  const stall = stallOf(input, next);
  const message = stall?.message ?? progressOf(input, next);
  const update = { ...next, reason: stall?.reason, message };
  return {
    ...(next.phase === 'Pending' && waitingReport(outcome, message)),
    remedies: stall ? remediesOf(input, stall) : outageRemedies(input, next),
    status: {
      dataImages,
      update,
      // A template (image, options and pod settings) is recorded as good only after the first
      // updated member (the canary) has been healthy for the canary time, even in a cluster of one
      // member.
      lastGoodTemplate: cluster.status?.lastGoodTemplate,
      ...(requestedUpdate?.isHeld && { updatedMembers: 0 }),
    },
    events: notices(cluster.status?.update, update),
  };
};

/** A new image waits for its backup even during an outage that the image might end. */
function outageRemedies(input: PlanInput, { phase }: UpdateStatus): readonly Remedy[] {
  if ((phase !== 'Pending' && phase !== 'BackingUp') || !mayRestoreQuorum(input)) return [];
  return [
    {
      cause: 'BackupNeedsQuorum',
      problem: 'the update waits for a backup, which needs a quorum',
      action: 'Keep the old image, or update without a backup',
      command: input.settings.advice.patch(input.cluster, { updateStrategy: { backup: null } }),
    },
  ];
}

function notices(before: UpdateStatus | undefined, update: UpdateStatus): readonly Action[] {
  const { reason, message = '', phase } = update;
  if (reason !== undefined)
    return reason === before?.reason ? [] : [event('Warning', reason, message)];
  return phase === 'Rolling' && before?.phase !== phase
    ? [event('Normal', 'CanaryPassed', 'the canary has passed; the others follow, the leader last')]
    : [];
}

export const upgrades: Feature = {
  prepare: withHeldSpec,
  subReconcilers: [backUpFirst],
  requests: [awaitCanary, awaitUpdate],
  blocker: { order: 'First', notDuring: 'Hibernated', plan: newerData },
  reports: [report],
};
