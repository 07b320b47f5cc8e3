import type { CertificatePlan } from '../certificates/plan-certificates.ts';
import type { StepInput, StepOutcome } from './outcome.ts';
import type { Picture } from './picture.ts';
import type { Recovery } from './recovery.ts';

/** What a step sees: the input of the pass and its picture, made once for all steps. */
export type PlanInput = StepInput & {
  readonly picture: Picture;
  /** undefined if the cluster neither uses nor wants TLS. */
  readonly certificates?: CertificatePlan | undefined;
  /** undefined if there is a quorum, or it may return by itself. */
  readonly recovery?: Recovery | undefined;
};

export type Step = (input: PlanInput) => StepOutcome;
