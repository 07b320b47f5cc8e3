/** Puts faults into the operator, to show that the simulation's checks find them. */

import type { Requester } from '../../../src/operator/core/operations/request.ts';
import type { Parts } from '../../../src/operator/core/pass.ts';
import type { Chore, Feature, PlanInput } from '../../../src/operator/core/step.ts';
import { chore } from '../../../src/operator/core/step.ts';

type Part = Chore | Requester;

/** One part is shown a changed input. */
export function misled(victim: Part, change: (input: PlanInput) => PlanInput) {
  return (parts: Parts): Parts => ({
    ...parts,
    chores: parts.chores.map((one) =>
      one === victim ? chore(one, (input) => one.plan(change(input))) : one,
    ),
    requesters: parts.requesters.map((one) =>
      one === victim ? (input) => one(change(input)) : one,
    ),
  });
}

/** A feature reports on a changed input, and its requester acts on it. */
export function misjudging(
  feature: Feature,
  requester: Requester,
  change: (input: PlanInput) => PlanInput,
) {
  const report: Feature['report'] = (input, ...rest) =>
    feature.report?.(change(input), ...rest) ?? {};
  return (parts: Parts): Parts => ({
    ...misled(requester, change)(parts),
    features: parts.features.map((one) => (one === feature ? { ...one, report } : one)),
  });
}

export function without(victim: Part) {
  return (parts: Parts): Parts => ({
    ...parts,
    chores: parts.chores.filter((one) => one !== victim),
    requesters: parts.requesters.filter((one) => one !== victim),
  });
}
