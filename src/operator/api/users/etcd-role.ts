import { clusterColumn, metadataOf, type Resource, type StoredResource } from '../resource.ts';
import {
  checked,
  choice,
  flag,
  list,
  object,
  operatorDefault,
  type Parsed,
  text,
} from '../schema.ts';
import { readSpec } from '../validate.ts';
import {
  declaredColumns,
  declaredFields,
  declaredStatus,
  finalizerNote,
  identityRules,
  nameInEtcd,
  statusOfDeclared,
} from './declared-access.ts';

export const roleKind = 'EtcdRole';
export const rolePlural = 'etcdroles';

export type EtcdRole = ReturnType<typeof readEtcdRole>;
export type DeclaredPermission = Parsed<typeof permission>;

const key = (description: string) => text(description, { maxLength: 1024 }).exactOptional();

const permission = checked(
  object('', {
    key: key('One key, or with rangeEnd the first of a range.'),
    rangeEnd: key('The exclusive end of the range.'),
    prefix: key('All keys that begin with it.'),
    allKeys: flag('Every key, if true.').exactOptional(),
    access: choice('What the role may do with these keys.', ['Read', 'Write', 'ReadWrite']),
  }),
  {
    rules: [
      {
        rule:
          '[has(self.prefix), has(self.key), has(self.allKeys) && self.allKeys]' +
          '.exists_one(isGiven, isGiven) && (has(self.key) || !has(self.rangeEnd))',
        message: 'either prefix, or key with or without rangeEnd, or allKeys: true',
        holds: ({ prefix, key, rangeEnd, allKeys }) =>
          [prefix !== undefined, key !== undefined, allKeys].filter(Boolean).length === 1 &&
          (key !== undefined || rangeEnd === undefined),
      },
      {
        rule: '!has(self.key) || self.key.size() > 0',
        message: 'a key has at least one byte',
        holds: ({ key }) => key !== '',
      },
      {
        rule: '!has(self.rangeEnd) || (has(self.key) && self.key < self.rangeEnd)',
        message: 'rangeEnd must come after key',
        holds: ({ key = '', rangeEnd }) => rangeEnd === undefined || key < rangeEnd,
      },
    ],
  },
);

/**
 * An empty prefix is refused, because it is often a variable that was not set. A stored role with
 * an empty prefix keeps its access to every key. The rule itself exempts an unchanged list, because
 * Kubernetes 1.30 would otherwise refuse each write of that role's status.
 */
const permissions = checked(list('Permissions that are not listed are revoked.', permission, 256), {
  rules: [
    {
      rule:
        "self.all(one, !has(one.prefix) || one.prefix != '') || " +
        '(oldSelf.hasValue() && oldSelf.value() == self)',
      optionalOldSelf: true,
      message: 'a prefix is empty: to grant every key, write allKeys: true',
      holds: (all) => all.every(({ prefix }) => prefix !== ''),
    },
  ],
});

const roleSpec = checked(
  object('The role as etcd should have it.', {
    ...declaredFields,
    roleName: nameInEtcd,
    permissions: operatorDefault(permissions, []),
  }),
  { rules: identityRules('roleName') },
);

export function readEtcdRole(stored: StoredResource) {
  const { spec } = readSpec(roleSpec, stored);
  const metadata = metadataOf(stored);
  const roleName = spec.roleName ?? metadata.name;
  return { ...spec, kind: roleKind, metadata, roleName, status: statusOfDeclared(stored) } as const;
}

export const roleResource: Resource = {
  kind: roleKind,
  plural: rolePlural,
  description: 'A role of etcd: which keys its users may read and write. ' + finalizerNote,
  spec: roleSpec,
  status: declaredStatus,
  columns: [clusterColumn, ...declaredColumns],
};
