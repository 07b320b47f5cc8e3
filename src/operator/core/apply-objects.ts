import type { KubernetesObject } from '@kubernetes/client-node';
import { driftOf } from '../resources/content-drift.ts';
import { contentHash } from '../resources/content-hash.ts';
import { annotationKeys } from '../resources/labels.ts';
import { type Action, type EmitEvent, event } from './action.ts';
import { findObject, type ObservedObject } from './observed.ts';
import { isBackingOff } from './refusals.ts';
import { act, type Decision, type PlanInput } from './step.ts';

/**
 * Applies those objects that are missing, were rendered differently, or were changed by others.
 * They disturb no member, so all go in one pass. One that is being deleted is left alone until it
 * is gone. So is one that was just refused, once there are members to look after.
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
  // This content was already applied, and the API server or an admission rule changed it.
  if (content.metadata?.annotations?.[annotationKeys.overruled] === hash) return undefined;
  // Controllers, such as those of load balancers, rewrite annotations.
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
