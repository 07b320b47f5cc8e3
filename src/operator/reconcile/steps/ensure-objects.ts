import type { KubernetesObject } from '@kubernetes/client-node';
import type { Action, EmitEvent, EventReason } from '../../model/action.ts';
import type { ObservedObject } from '../../model/observed.ts';
import type { StepInput, StepOutcome } from '../../model/outcome.ts';
import { voters } from '../../model/picture.ts';
import type { PlanInput } from '../../model/step.ts';
import { clientService } from '../../resources/client-service.ts';
import { driftOf } from '../../resources/content-drift.ts';
import { contentHash } from '../../resources/content-hash.ts';
import { disruptionBudget } from '../../resources/disruption-budget.ts';
import { annotationKeys } from '../../resources/labels.ts';
import { peerService } from '../../resources/peer-service.ts';

/**
 * Applies those objects that are missing, were rendered differently, or were changed by others.
 * They disturb no member, so all go in one pass. One that is being deleted is left alone until it
 * is gone.
 */
export function planObjects(
  { observed }: StepInput,
  objects: readonly KubernetesObject[],
  reason: EventReason,
): StepOutcome {
  const actions = objects.flatMap((object): Action[] => {
    const hash = contentHash(object);
    const kind = object.kind ?? '';
    const name = object.metadata?.name ?? '';
    const present = observed.objects.find((one) => one.kind === kind && one.name === name);
    if (present?.isBeingDeleted === true) return [];
    const why = causeOf(present, object, hash, reason);
    if (why === undefined) return [];
    const annotations = { ...object.metadata?.annotations, [annotationKeys.hash]: hash };
    const metadata = Object.assign({}, object.metadata, { annotations });
    return [{ kind: 'apply-object', object: { ...object, metadata }, hash }, why];
  });
  if (actions.length === 0) return { then: 'continue' };
  return { then: 'act', reason: 'ApplyingServices', actions };
}

/** The reason for applying the object, for its event; undefined if it is up to date. */
function causeOf(
  present: ObservedObject | undefined,
  object: KubernetesObject,
  hash: string,
  reason: EventReason,
): EmitEvent | undefined {
  const what = `${object.kind ?? ''} ${object.metadata?.name ?? ''}`;
  if (present === undefined) return notice('Normal', reason, `created ${what}`);
  if (present.hash !== hash) return notice('Normal', reason, `changed ${what}`);
  const { content } = present;
  if (content === undefined) return undefined;
  // This content was already applied, and the API server or an admission rule changed it.
  if (content.metadata?.annotations?.[annotationKeys.overruled] === hash) return undefined;
  const drift = driftOf(content, object);
  if (drift === undefined) return undefined;
  return notice('Warning', 'PutBack', `${what} had been changed by hand (${drift}); put back`);
}

function notice(type: EmitEvent['type'], reason: EventReason, message: string): EmitEvent {
  return { kind: 'emit-event', type, reason, message };
}

/** Creates both services before any member, because pods find each other by the peer service. */
export function ensureServices(input: StepInput): StepOutcome {
  const { cluster } = input;
  const services: KubernetesObject[] = [peerService(cluster), clientService(cluster)];
  return planObjects(input, services, 'ServiceApplied');
}

/**
 * Sizes the budget for the larger of the current voters and the wanted size, so that an eviction
 * during scaling cannot break either quorum.
 */
export function ensureDisruptionBudget(input: PlanInput): StepOutcome {
  const { picture } = input;
  // Without a confirmed list the present budget stands: it may be protecting the last survivors.
  if (picture.hasFormed && picture.list === undefined && hasBudget(input)) {
    return { then: 'continue' };
  }
  const count = Math.max(input.cluster.spec.size, voters(picture).length);
  return planObjects(input, [disruptionBudget(input.cluster, count)], 'DisruptionBudgetApplied');
}

function hasBudget({ observed }: PlanInput): boolean {
  return observed.objects.some(({ kind }) => kind === 'PodDisruptionBudget');
}
