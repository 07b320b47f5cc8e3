import type { KubernetesObject } from '@kubernetes/client-node';
import { driftOf } from '../resources/content-drift.ts';
import { contentHash } from '../resources/content-hash.ts';
import { annotationKeys } from '../resources/labels.ts';
import { type Action, type EmitEvent, event } from './action.ts';
import { findObject, type ObservedObject } from './observed.ts';
import { isBackingOff } from './refusals.ts';
import { act, type Decision, type PlanInput } from './step.ts';

/**
 * Applies the objects that are missing, were rendered differently, or were changed by others.
 * Applying them disturbs no member, so all are applied in one reconcile pass.
 *
 * An object that is being deleted is skipped until it is gone. Once the cluster has formed, an
 * object that the API server has just refused is skipped too, so that it does not hold up the
 * members.
 */
export function planObjects(
  input: PlanInput,
  objects: readonly KubernetesObject[],
  reason: string,
): Decision {
  const { observed, state } = input;
  const actions = objects.flatMap((object): Action[] => {
    const hash = contentHash(object);
    const present = findObject(observed, object.kind ?? '', object.metadata?.name ?? '');
    if (present?.isBeingDeleted === true) return [];
    const why = causeOf(present, object, hash, reason);
    if (why === undefined) return [];
    const annotations = { ...object.metadata?.annotations, [annotationKeys.hash]: hash };
    const metadata = Object.assign({}, object.metadata, { annotations });
    const apply = { kind: 'apply-object', object: { ...object, metadata }, hash } as const;
    return state.hasFormed && isBackingOff(input, apply) ? [] : [apply, why];
  });
  return act('ApplyingServices', actions);
}

/** The reason for applying the object, for its event; undefined if it is up to date. */
function causeOf(
  present: ObservedObject | undefined,
  object: KubernetesObject,
  hash: string,
  reason: string,
): EmitEvent | undefined {
  const what = `${object.kind ?? ''} ${object.metadata?.name ?? ''}`;
  if (present === undefined) return event('Normal', reason, `created ${what}`);
  if (present.hash !== hash) return event('Normal', reason, `changed ${what}`);
  const { content } = present;
  if (content === undefined) return undefined;
  // The operator has already applied this content, and the API server or a webhook has changed it.
  if (content.metadata?.annotations?.[annotationKeys.overruled] === hash) return undefined;
  // Annotations are not compared, because controllers such as those of load balancers rewrite them.
  const drift = driftOf(content, {
    ...object,
    metadata: Object.assign({}, object.metadata, { annotations: content.metadata?.annotations }),
  });
  if (drift === undefined) return undefined;
  return event('Warning', 'PutBack', `${what} was modified manually (${drift}); reverted`);
}

export function readObject(object: KubernetesObject): ObservedObject {
  return {
    kind: object.kind ?? '',
    name: object.metadata?.name ?? '',
    uid: object.metadata?.uid ?? '',
    hash: object.metadata?.annotations?.[annotationKeys.hash] ?? '',
    content: object,
    isBeingDeleted: object.metadata?.deletionTimestamp !== undefined,
  };
}
