import { type Action, event } from '../../core/action.ts';
import type { Feature } from '../../core/step.ts';
import { waitingReport } from '../maintenance/windows.ts';
import { dataImagesOf, rebuildIntent } from './data-format.ts';
import { progressOf, stallOf } from './explain.ts';
import { withHeldSpec } from './held-spec.ts';
import type { UpdateStatus } from './spec.ts';
import { updateOf } from './update.ts';

export const upgrades: Feature = {
  prepare: withHeldSpec,
  intent: rebuildIntent,
  report: (input, outcome, soFar) => {
    const { cluster, state, askedUpdate } = input;
    const dataImages = dataImagesOf(input, outcome.then === 'act' ? outcome.actions : []);
    const next = updateOf(input);
    if (next === undefined) return { status: { dataImages } };
    if (next.phase === 'Rolling' && soFar.lastGoodTemplate?.hash === state.templateHash) {
      const message = `all members run template ${state.templateHash}`;
      return { status: { dataImages }, events: [event('Normal', 'Updated', message)] };
    }
    const cause = stallOf(input, next) ?? { reason: undefined, message: progressOf(input, next) };
    const update = { ...next, ...cause };
    return {
      ...(next.phase === 'Pending' && waitingReport(outcome, cause.message)),
      status: {
        ...{ dataImages, update },
        // A template is good only after its canary time, also in a cluster of one.
        lastGoodTemplate: cluster.status?.lastGoodTemplate,
        ...(askedUpdate?.isHeld && { updatedMembers: 0 }),
      },
      events: notices(cluster.status?.update, update),
    };
  },
};

function notices(before: UpdateStatus | undefined, update: UpdateStatus): readonly Action[] {
  const { reason, message = '', phase } = update;
  if (reason !== undefined)
    return reason === before?.reason ? [] : [event('Warning', reason, message)];
  return phase === 'Rolling' && before?.phase !== phase
    ? [event('Normal', 'CanaryPassed', message)]
    : [];
}
