import type { KubernetesObject } from '@kubernetes/client-node';
import { apiGroup } from './etcd-cluster.ts';
import { conditionSchema, type Schema } from './status-schema.ts';

/** Shared by EtcdUser and EtcdRole, each of which represents one entity in one cluster. */

/** Delays an object's deletion until its user or role has been removed from etcd. */
export const accessFinalizer = 'etcd-ts.dev/access';

export type DeclaredMetadata = {
  readonly name: string;
  readonly namespace: string;
  readonly uid: string;
  readonly resourceVersion: string;
  readonly generation: number;
  /** An ISO time. If two objects declare the same entity, the older one wins. */
  readonly createdAt: string;
  readonly finalizers: readonly string[];
  readonly annotations: Readonly<Record<string, string>>;
  readonly isBeingDeleted: boolean;
};

export type DeclaredStatus = {
  readonly observedGeneration: number;
  readonly conditions: readonly ReadyCondition[];
  /** When etcd last differed from the spec, and what was corrected. */
  readonly lastDrift?: { readonly time: string; readonly message: string };
  /** How the user logs in; absent for roles. */
  readonly login?: 'Password' | 'Certificate';
};

export type ReadyCondition = {
  readonly type: 'Ready';
  readonly status: 'True' | 'False' | 'Unknown';
  readonly reason: string;
  readonly message: string;
  readonly observedGeneration: number;
  readonly lastTransitionTime: string;
};

export type ReclaimPolicy = 'Delete' | 'Retain';

export function metadataOf({ metadata }: KubernetesObject): DeclaredMetadata {
  return {
    name: metadata?.name ?? '',
    namespace: metadata?.namespace ?? '',
    uid: metadata?.uid ?? '',
    resourceVersion: metadata?.resourceVersion ?? '',
    generation: metadata?.generation ?? 1,
    // A client library may have converted it to a Date.
    createdAt: String(metadata?.creationTimestamp ?? ''),
    finalizers: metadata?.finalizers ?? [],
    annotations: metadata?.annotations ?? {},
    isBeingDeleted: metadata?.deletionTimestamp !== undefined,
  };
}

export function statusOfDeclared(object: KubernetesObject): DeclaredStatus | undefined {
  const { status } = object as { readonly status?: Partial<DeclaredStatus> };
  if (typeof status?.observedGeneration !== 'number') return undefined;
  const { observedGeneration, conditions = [], lastDrift, login } = status;
  return {
    observedGeneration,
    conditions,
    ...(lastDrift && { lastDrift }),
    ...(login && { login }),
  };
}

export type DeclaredKind = {
  readonly kind: string;
  readonly plural: string;
  readonly description: string;
  /** The spec field that holds the name in etcd, and its printer column. */
  readonly nameField: string;
  readonly spec: Record<string, Schema>;
  readonly rules: readonly Schema[];
  readonly columns: readonly object[];
};

export function declaredCrd(declared: DeclaredKind): KubernetesObject & { readonly spec: object } {
  const { kind, plural, columns } = declared;
  const ready = (field: string): string => `.status.conditions[?(@.type=="Ready")].${field}`;
  return {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: `${plural}.${apiGroup}` },
    spec: {
      group: apiGroup,
      scope: 'Namespaced',
      names: { kind, listKind: `${kind}List`, plural, singular: kind.toLowerCase() },
      versions: [
        {
          name: 'v1alpha1',
          served: true,
          storage: true,
          subresources: { status: {} },
          additionalPrinterColumns: [
            { name: 'Cluster', type: 'string', jsonPath: '.spec.clusterRef' },
            ...columns,
            { name: 'Ready', type: 'string', jsonPath: ready('status') },
            { name: 'Reason', type: 'string', jsonPath: ready('reason') },
            { name: 'Age', type: 'date', jsonPath: '.metadata.creationTimestamp' },
          ],
          schema: { openAPIV3Schema: rootSchema(declared) },
        },
      ],
    },
  };
}

function rootSchema({ description, nameField, spec, rules }: DeclaredKind): Schema {
  return {
    type: 'object',
    description,
    required: ['spec'],
    properties: {
      apiVersion: { type: 'string' },
      kind: { type: 'string' },
      metadata: { type: 'object' },
      spec: {
        type: 'object',
        required: ['clusterRef'],
        properties: {
          clusterRef: {
            type: 'string',
            minLength: 1,
            maxLength: 40,
            description: 'The EtcdCluster, in the same namespace.',
          },
          [nameField]: {
            type: 'string',
            minLength: 1,
            maxLength: 256,
            description: "Its name in etcd. Default: this object's own.",
          },
          reclaimPolicy: {
            type: 'string',
            enum: ['Delete', 'Retain'],
            default: 'Delete',
            description: 'What etcd does with it when this object is deleted.',
          },
          ...spec,
        },
        'x-kubernetes-validations': [
          {
            rule: 'self.clusterRef == oldSelf.clusterRef',
            message: 'clusterRef cannot change: make another object',
          },
          {
            rule:
              `has(self.${nameField}) == has(oldSelf.${nameField}) && ` +
              `(!has(self.${nameField}) || self.${nameField} == oldSelf.${nameField})`,
            message: `${nameField} cannot change: make another object`,
          },
          ...rules,
        ],
      },
      status: {
        type: 'object',
        properties: {
          observedGeneration: { type: 'integer', format: 'int64' },
          conditions: {
            type: 'array',
            items: conditionSchema,
            'x-kubernetes-list-type': 'map',
            'x-kubernetes-list-map-keys': ['type'],
          },
          lastDrift: {
            type: 'object',
            properties: {
              time: { type: 'string', format: 'date-time' },
              message: { type: 'string' },
            },
          },
          login: { type: 'string' },
        },
      },
    },
  };
}
