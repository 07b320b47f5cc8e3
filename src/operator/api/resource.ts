/** What the operator's five custom resources have in common. */
import type { KubernetesObject } from '@kubernetes/client-node';
import type * as z from 'zod';
import type { Reason } from './reasons.ts';
import {
  choice,
  integer,
  listBy,
  name,
  openEnum,
  type Rule,
  reported,
  text,
  time,
} from './schema.ts';

/** Everything that a CRD is made from (crd.ts). */
export type Resource = {
  readonly kind: string;
  readonly plural: string;
  readonly description: string;
  readonly spec: z.ZodType;
  readonly status: z.ZodType;
  /** A rule for `metadata.name`. */
  readonly nameRule?: Rule<never>;
  readonly columns: readonly Column[];
  readonly names?: object;
  readonly subresources?: object;
};

/** A column of `kubectl get`; one with a priority shows only with `-o wide`. */
type Column = readonly [name: string, type: string, jsonPath: string, priority?: 1];

export const clusterColumn: Column = ['Cluster', 'string', '.spec.clusterRef'];
export const ageColumn: Column = ['Age', 'date', '.metadata.creationTimestamp'];

export function conditionColumn(name: string, type: string, field: 'status' | 'reason'): Column {
  return [name, 'string', `.status.conditions[?(@.type=="${type}")].${field}`];
}

export const clusterRef = name('The EtcdCluster, in the same namespace.', 40);

export function jobNameRule(lengthMax: number): Rule<never> {
  return {
    rule: `self.metadata.name.size() <= ${lengthMax}`,
    message: `the name can have ${lengthMax} characters, because a Job is named after it`,
  };
}

/** The conditions that Helm, Flux and other users of kstatus read. */
export const kstatusTypes = ['Ready', 'Reconciling', 'Stalled'] as const;

/**
 * The schema accepts any text as a reason, because another release of the operator may have written
 * it.
 */
export function reasonText(description: string) {
  return text(description) as unknown as z.ZodType<Reason, Reason>;
}

/** The fields that every status has. */
export function commonStatus<const T extends string>(conditionTypes: readonly T[]) {
  const observedGeneration = integer('The metadata.generation that this was computed from.');
  const condition = reported('', {
    type: openEnum('What the condition is about.', conditionTypes),
    status: choice('Whether the condition holds.', ['True', 'False', 'Unknown']),
    reason: reasonText('The cause in one CamelCase word, for programs.'),
    message: text('The cause and the remedy, for people.'),
    observedGeneration,
    lastTransitionTime: time('When the status last changed.'),
  }).required({ type: true, status: true });
  return {
    observedGeneration,
    conditions: listBy('The latest observations of the state.', 'type', condition),
  };
}

/** One of our resources as the API server returns it, before its spec and status are parsed. */
export type StoredResource = KubernetesObject & {
  readonly spec?: unknown;
  readonly status?: unknown;
};

export type ObjectMetadata = ReturnType<typeof metadataOf>;

export function metadataOf({ metadata }: KubernetesObject) {
  return {
    name: metadata?.name ?? '',
    namespace: metadata?.namespace ?? '',
    uid: metadata?.uid ?? '',
    resourceVersion: metadata?.resourceVersion ?? '',
    generation: metadata?.generation ?? 1,
    // An ISO time, which a client library may have converted to a Date.
    createdAt: String(metadata?.creationTimestamp ?? ''),
    finalizers: (metadata?.finalizers ?? []) as readonly string[],
    annotations: (metadata?.annotations ?? {}) as Readonly<Record<string, string>>,
    isBeingDeleted: metadata?.deletionTimestamp !== undefined,
  } as const;
}

/** Whether the operator has written this status; the API server's default has the generation -1. */
export function isObserved(status: { readonly observedGeneration?: unknown } | undefined): boolean {
  return typeof status?.observedGeneration === 'number' && status.observedGeneration >= 0;
}
