import type { KubernetesObject } from '@kubernetes/client-node';
import {
  type DeclaredMetadata,
  type DeclaredStatus,
  declaredCrd,
  metadataOf,
  type ReclaimPolicy,
  statusOfDeclared,
} from './declared-access.ts';
import type { Schema } from './status-schema.ts';

export const roleKind = 'EtcdRole';
export const rolePlural = 'etcdroles';

/** A declared etcd role. Permissions that are not declared are revoked. */
export type EtcdRole = {
  readonly kind: typeof roleKind;
  readonly metadata: DeclaredMetadata;
  readonly clusterRef: string;
  readonly roleName: string;
  readonly permissions: readonly DeclaredPermission[];
  readonly reclaimPolicy: ReclaimPolicy;
  readonly status: DeclaredStatus | undefined;
};

/** One key, the keys from `key` up to `rangeEnd`, or all that begin with `prefix`. */
export type DeclaredPermission = {
  readonly key?: string;
  readonly rangeEnd?: string;
  readonly prefix?: string;
  readonly access: 'Read' | 'Write' | 'ReadWrite';
};

/** Reads an object that the API server has validated against the schema below. */
export function readEtcdRole(object: KubernetesObject): EtcdRole {
  const { spec = {} } = object as { readonly spec?: Partial<EtcdRole> };
  const metadata = metadataOf(object);
  return {
    kind: roleKind,
    metadata,
    clusterRef: spec.clusterRef ?? '',
    roleName: spec.roleName ?? metadata.name,
    permissions: spec.permissions ?? [],
    reclaimPolicy: spec.reclaimPolicy ?? 'Delete',
    status: statusOfDeclared(object),
  };
}

export function etcdRoleCrd(): KubernetesObject & { readonly spec: object } {
  return declaredCrd({
    kind: roleKind,
    plural: rolePlural,
    description: 'A role of etcd: which keys its users may read and write.',
    nameField: 'roleName',
    spec: { permissions: permissionsSchema() },
    rules: [],
    columns: [],
  });
}

function permissionsSchema(): Schema {
  const key = (description: string): Schema => ({ type: 'string', maxLength: 1024, description });
  return {
    type: 'array',
    maxItems: 256,
    'x-kubernetes-list-type': 'atomic',
    items: {
      type: 'object',
      required: ['access'],
      properties: {
        key: key('One key, or with rangeEnd the first of a range.'),
        rangeEnd: key('The exclusive end of the range.'),
        prefix: key("All keys that begin with it; '' is every key."),
        access: { type: 'string', enum: ['Read', 'Write', 'ReadWrite'] },
      },
      'x-kubernetes-validations': [
        {
          rule: 'has(self.prefix) ? !has(self.key) && !has(self.rangeEnd) : has(self.key)',
          message: 'either prefix, or key with or without rangeEnd',
        },
        { rule: '!has(self.key) || self.key.size() > 0', message: 'a key has at least one byte' },
        {
          rule: '!has(self.rangeEnd) || (has(self.key) && self.key < self.rangeEnd)',
          message: 'rangeEnd must come after key',
        },
      ],
    },
  };
}
