/**
 * The EtcdCluster resource, put together from its features' fields. Field names follow the
 * community's etcd operator where it has them.
 */

import type * as z from 'zod';
import { backupFields } from './cluster/backup.ts';
import { clientsFields } from './cluster/clients.ts';
import { deletionFields } from './cluster/deletion.ts';
import { failoverFields } from './cluster/failover.ts';
import { hibernationFields, persistentStorageRule } from './cluster/hibernation.ts';
import {
  checkCompaction,
  maintenanceFields,
  withCompactionOptions,
} from './cluster/maintenance.ts';
import { membershipFields } from './cluster/membership.ts';
import { monitoringFields } from './cluster/monitoring.ts';
import { networkFields } from './cluster/network.ts';
import { operationFields } from './cluster/operation.ts';
import { placementFields } from './cluster/placement.ts';
import { quotasFields } from './cluster/quotas.ts';
import { recoveryFields } from './cluster/recovery.ts';
import { remedyFields } from './cluster/remedies.ts';
import { replicaFields, replicaOrTakeoverRule } from './cluster/replica.ts';
import { restoreFields } from './cluster/restore.ts';
import { imageChecks, rolloutFields, withoutEtcdVersion } from './cluster/rollout.ts';
import { storageFields } from './cluster/storage.ts';
import { takeoverFields } from './cluster/takeover.ts';
import { tlsFields } from './cluster/tls.ts';
import { upgradesFields } from './cluster/upgrades.ts';
import { usersFields } from './cluster/users.ts';
import { warningFields } from './cluster/warnings.ts';
import {
  ageColumn,
  commonStatus,
  kstatusTypes,
  type ObjectMetadata,
  type Resource,
} from './resource.ts';
import { celText, checked, object, openEnum, type Parsed, reported } from './schema.ts';

/** Each feature adds fields to `spec` and to `status`. */
const features = [
  warningFields,
  operationFields,
  remedyFields,
  membershipFields,
  rolloutFields,
  upgradesFields,
  failoverFields,
  storageFields,
  tlsFields,
  usersFields,
  clientsFields,
  backupFields,
  restoreFields,
  recoveryFields,
  takeoverFields,
  replicaFields,
  maintenanceFields,
  quotasFields,
  hibernationFields,
  monitoringFields,
  placementFields,
  networkFields,
  deletionFields,
] as const;

type Part = 'spec' | 'status';
type Merged<List, P extends Part> = List extends readonly [
  infer First extends Record<P, z.ZodRawShape>,
  ...infer Rest,
]
  ? First[P] & Merged<Rest, P>
  : unknown;

function fieldsOf<P extends Part>(part: P): Merged<typeof features, P> {
  return Object.assign({}, ...features.map((feature) => feature[part]));
}

export const apiGroup = 'etcd-ts.dev';
export const apiVersion = 'etcd-ts.dev/v1alpha1';
export const clusterKind = 'EtcdCluster';
export const clusterPlural = 'etcdclusters';

/**
 * The value `disabled` pauses the operator for this cluster. It then changes nothing, but still
 * refreshes the status.
 */
export const reconcileAnnotation = 'etcd-ts.dev/reconcile';

export const clusterSpec = checked(
  object('The desired state of the cluster.', { ...fieldsOf('spec') }),
  {
    rules: [...(imageChecks.rules ?? []), persistentStorageRule, replicaOrTakeoverRule],
    review(spec, report) {
      imageChecks.review?.(spec, report);
      checkCompaction(spec, report);
    },
  },
).transform((spec) => withCompactionOptions(withoutEtcdVersion(spec)));

const common = commonStatus([
  'Available',
  'Progressing',
  'Degraded',
  'StorageHealthy',
  'TLSReady',
  'AuthReady',
  'QuorumLost',
  'DataLossPossible',
  'BackupReady',
  'Hibernated',
  'Fenced',
  'MonitoringReady',
  'FaultTolerant',
  'Following',
  'Verified',
  'UsersMatch',
  ...kstatusTypes,
]);

export const clusterPhases = [
  'Creating',
  'Restoring',
  'Healthy',
  'Progressing',
  'Degraded',
  'QuorumLost',
  'Paused',
  'Hibernated',
  'Deleting',
] as const;

export const clusterStatus = reported('The observed state of the cluster.', {
  observedGeneration: common.observedGeneration,
  phase: openEnum('A summary of the conditions.', clusterPhases).default('Creating'),
  conditions: common.conditions.default([]),
  ...fieldsOf('status'),
});

/** An EtcdCluster after parsing (parse.ts), with every default filled in. */
export type EtcdCluster = {
  /** The uid doubles as the initial-cluster-token, so clusters that reuse a name get other ids. */
  readonly metadata: Omit<ObjectMetadata, 'resourceVersion' | 'createdAt' | 'finalizers'> & {
    /** The creation time; absent for a manifest in a file. */
    readonly createdAt?: string;
  };
  readonly spec: Parsed<typeof clusterSpec>;
  readonly status: EtcdClusterStatus | undefined;
  /** Rule violations that are tolerated because the cluster predates the rule. */
  readonly warnings: readonly string[];
};

export type EtcdClusterStatus = Parsed<typeof clusterStatus>;
export type ClusterPhase = EtcdClusterStatus['phase'];
export type Condition = EtcdClusterStatus['conditions'][number];
export type ClientEndpoints = EtcdClusterStatus['endpoints'];
export type MemberStatus = EtcdClusterStatus['members'][number];
export type MemberPhase = MemberStatus['phase'];
export type FailoverStatus = NonNullable<EtcdClusterStatus['failover']>;
export type ClusterBackups = NonNullable<EtcdClusterStatus['backup']>;
export type SavedBackup = ClusterBackups['lastSuccessful'];
export type RestoredStatus = NonNullable<EtcdClusterStatus['restored']>;

/** Pods are named CLUSTER-ORDINAL-0, and a 63-character label must also fit a revision hash. */
const nameLengthMax = 40;
const namePattern = /^[a-z]([-a-z0-9]*[a-z0-9])?$/;

export const clusterNameAdvice =
  `at most ${nameLengthMax} characters: lowercase letters, digits and hyphens, beginning ` +
  'with a letter and not ending with a hyphen, because pods, services and labels are named after it';

export function isClusterName(name: string): boolean {
  return name.length <= nameLengthMax && namePattern.test(name);
}

export const clusterResource: Resource = {
  kind: clusterKind,
  plural: clusterPlural,
  description: 'A cluster of etcd members that the operator creates, scales, repairs and upgrades.',
  spec: clusterSpec,
  status: clusterStatus,
  nameRule: {
    rule:
      `self.metadata.name.size() <= ${nameLengthMax} && ` +
      `self.metadata.name.matches(${celText(namePattern.source)})`,
    message: `the name must have ${clusterNameAdvice}`,
  },
  names: { shortNames: ['etcd'], categories: ['all'] },
  subresources: {
    scale: {
      specReplicasPath: '.spec.size',
      statusReplicasPath: '.status.currentReplicas',
      labelSelectorPath: '.status.selector',
    },
  },
  columns: [
    ['Phase', 'string', '.status.phase'],
    ['Ready', 'string', '.status.ready'],
    ['Version', 'string', '.status.currentVersion'],
    ['Leader', 'string', '.status.members[?(@.isLeader==true)].name'],
    ageColumn,
    ['Size', 'integer', '.spec.size', 1],
    ['Updated', 'integer', '.status.updatedMembers', 1],
    ['Cluster-ID', 'string', '.status.clusterID', 1],
    // These columns are empty while no operation, such as scaling or a restart, is running. They
    // come last, so that they shift no other column.
    ['Operation', 'string', '.status.operation.kind'],
    ['Step', 'string', '.status.operation.phase'],
    ['Deadline', 'string', '.status.operation.deadline'],
    ['Queued', 'string', '.status.queuedOperations[0].kind'],
  ],
};
