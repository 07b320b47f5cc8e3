import { describeAction } from '../../core/action.ts';
import { type Feature, fail, type PlanInput, type StepOutcome } from '../../core/step.ts';
import { type RefusedWrite, recentRefusals } from './observed.ts';

/** Reports what the API server refuses, in its own words: a write, a member's pod, or a volume. */
export const admission: Feature = {
  review: (input, outcome) => {
    const { observed, nowMs, state } = input;
    if (outcome.then === 'fail' || state.mode === 'Paused' || state.mode === 'Deleting') {
      return outcome;
    }
    if (outcome.then === 'continue') {
      return refusedWrites(recentRefusals(observed.refusedWrites, nowMs)) ?? outcome;
    }
    if (outcome.then === 'wait') return refusedPods(input) ?? outcome;
    const planned = outcome.actions.flatMap((one) =>
      one.kind === 'emit-event' ? [] : describeAction(one),
    );
    const again = (observed.refusedWrites ?? []).filter(({ what }) => planned.includes(what));
    return refusedWrites(again, outcome.actions) ?? outcome;
  },
};

function refusedWrites(
  refused: readonly RefusedWrite[],
  retries?: Parameters<typeof fail>[2],
): StepOutcome | undefined {
  if (refused.length === 0) return undefined;
  const message = refused.map(({ what, why }) => `${what} is refused: ${why}`).join('; ');
  return fail('WriteRefused', message, retries);
}

function refusedPods({ state }: PlanInput): StepOutcome | undefined {
  const refused = state.members.flatMap(({ name, workload }) =>
    workload?.refusal === undefined ? [] : `${name}: ${workload.refusal}`,
  );
  if (refused.length > 0) return fail('PodRefused', refused.join('; '));
  const failed = state.members.flatMap(({ volume }) =>
    volume?.refusal === undefined ? [] : `${volume.name}: ${volume.refusal}`,
  );
  return failed.length > 0 ? fail('VolumeRefused', failed.join('; ')) : undefined;
}
