/** Puts faults into the operator, to show that the simulation's checks find them. */

import assert from 'node:assert/strict';
import type { Requester } from '../../../src/operator/core/operations/request.ts';
import type { PlanInput, Reporter, Step, SubReconciler } from '../../../src/operator/core/step.ts';
import type { Feature } from '../../../src/operator/feature.ts';

export type Plant = (features: readonly Feature[]) => readonly Feature[];
type Change = (input: PlanInput) => PlanInput;

/** One step is shown a changed input. */
export function misled(victim: SubReconciler | Requester, change: Change): Plant {
  const mislead = <Result>(one: Step<Result>): Step<Result> => {
    if (one !== victim) return one;
    return { ...one, plan: (input) => one.plan(change(input)) };
  };
  return (features) =>
    features.map(({ subReconcilers = [], requests = [], ...rest }) => ({
      ...rest,
      subReconcilers: subReconcilers.map(mislead),
      requests: requests.map(mislead),
    }));
}

/** A feature reports on a changed input, and its requester acts on it. */
export function misjudging(feature: Feature, requester: Requester, change: Change): Plant {
  const [own = assert.fail(), ...others] = feature.reports ?? [];
  const report: Reporter = (input, ...rest) => own(change(input), ...rest);
  const deceived = { ...feature, reports: [report, ...others] };
  return (features) =>
    misled(requester, change)(features.map((one) => (one === feature ? deceived : one)));
}

export function without(victim: SubReconciler | Requester): Plant {
  return (features) =>
    features.map(({ subReconcilers = [], requests = [], ...rest }) => ({
      ...rest,
      subReconcilers: subReconcilers.filter((one) => one !== victim),
      requests: requests.filter((one) => one !== victim),
    }));
}
