/**
 * The fields shared by EtcdUser and EtcdRole, which declare one etcd user or role in one cluster.
 */
import type { KubernetesObject } from '@kubernetes/client-node';
import {
  ageColumn,
  clusterRef,
  commonStatus,
  conditionColumn,
  isObserved,
  kstatusTypes,
} from '../resource.ts';
import { choice, openEnum, type Parsed, type Rule, reported, text, time } from '../schema.ts';
import { copyStatuses } from './secret-copies.ts';

/** Delays an object's deletion until its user or role has been removed from etcd. */
export const accessFinalizer = 'etcd-ts.dev/access';

export type DeclaredStatus = Parsed<typeof declaredStatus>;

export const declaredFields = {
  clusterRef,
  reclaimPolicy: choice('What etcd does with it when this object is deleted.', [
    'Delete',
    'Retain',
  ]).default('Delete'),
};

export const nameInEtcd = text("Its name in etcd. Default: this object's own.", {
  minLength: 1,
  maxLength: 256,
}).optional();

/** `field` is the name of the spec field that holds the name in etcd. */
export function identityRules(field: string): readonly Rule<unknown>[] {
  return [
    {
      rule: 'self.clusterRef == oldSelf.clusterRef',
      message: 'clusterRef cannot change: make another object',
    },
    {
      rule:
        `has(self.${field}) == has(oldSelf.${field}) && ` +
        `(!has(self.${field}) || self.${field} == oldSelf.${field})`,
      message: `${field} cannot change: make another object`,
    },
  ];
}

export const declaredStatus = reported('Whether etcd matches the spec.', {
  ...commonStatus(kstatusTypes),
  lastDrift: reported('The last time that etcd differed from the spec.', {
    time: time('When the difference was found.'),
    message: text('What was corrected.'),
  }).exactOptional(),
  connectionSecret: text(
    'The Secret with all that the user needs to connect; absent for roles.',
  ).exactOptional(),
  secretCopies: copyStatuses.exactOptional(),
  clusterID: text(
    "The cluster in which the user's login was last checked; absent for roles.",
  ).exactOptional(),
  login: openEnum('How the user logs in; absent for roles.', [
    'Password',
    'Certificate',
  ]).exactOptional(),
});

export const declaredColumns = [
  conditionColumn('Ready', 'Ready', 'status'),
  conditionColumn('Reason', 'Ready', 'reason'),
  ageColumn,
];

export function statusOfDeclared(stored: KubernetesObject): DeclaredStatus | undefined {
  const { status } = stored as { readonly status?: DeclaredStatus };
  if (status === undefined || !isObserved(status)) return undefined;
  return { ...status, conditions: status.conditions ?? [] };
}

export const finalizerNote =
  `The finalizer ${accessFinalizer} holds its deletion until the operator has removed it from ` +
  'etcd. Without an operator, remove the finalizer yourself.';
