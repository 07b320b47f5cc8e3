import type { KubernetesObject } from '@kubernetes/client-node';
import { apiGroup } from './etcd-cluster.ts';
import { conditionSchema, type Schema } from './status-schema.ts';

/** The inputs from which the EtcdBackup and EtcdBackupSchedule CRDs are built. */
export type BackupKind = {
  readonly kind: string;
  readonly plural: string;
  readonly description: string;
  readonly nameLengthMax: number;
  /** The spec fields other than clusterRef. */
  readonly spec: Record<string, Schema>;
  readonly required: readonly string[];
  readonly rules: readonly Schema[];
  /** The status fields other than observedGeneration and conditions. */
  readonly status: Record<string, Schema>;
  readonly columns: readonly object[];
};

export function backupCrd(backup: BackupKind): KubernetesObject & { readonly spec: object } {
  const { kind, plural, columns } = backup;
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
            { name: 'Age', type: 'date', jsonPath: '.metadata.creationTimestamp' },
          ],
          schema: { openAPIV3Schema: rootSchema(backup) },
        },
      ],
    },
  };
}

function rootSchema(backup: BackupKind): Schema {
  const { description, nameLengthMax, spec, required, rules, status } = backup;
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
        required: ['clusterRef', ...required],
        properties: {
          clusterRef: {
            type: 'string',
            minLength: 1,
            maxLength: 40,
            description: 'The EtcdCluster, in the same namespace.',
          },
          ...spec,
        },
        'x-kubernetes-validations': rules,
      },
      status: {
        type: 'object',
        properties: {
          observedGeneration: { type: 'integer', format: 'int64' },
          ...status,
          conditions: {
            type: 'array',
            items: conditionSchema,
            'x-kubernetes-list-type': 'map',
            'x-kubernetes-list-map-keys': ['type'],
          },
        },
      },
    },
    'x-kubernetes-validations': [
      {
        rule: `self.metadata.name.size() <= ${nameLengthMax}`,
        message: `the name can have ${nameLengthMax} characters, because a Job is named after it`,
      },
    ],
  };
}

export function columnOf(name: string, type: string, jsonPath: string, priority = 0): object {
  return { name, type, jsonPath, ...(priority > 0 && { priority }) };
}
