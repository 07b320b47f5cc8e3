import type {
  KubernetesObject,
  V1CronJob,
  V1Deployment,
  V1EnvVar,
  V1Job,
  V1JobSpec,
} from '@kubernetes/client-node';
import { unencryptedVariable } from '../../../base/reports/backup-site.ts';
import { protectionsVariable, recordOf } from '../../../base/reports/protections.ts';
import type { EtcdBackup } from '../../api/backup/etcd-backup.ts';
import type { EtcdBackupSchedule } from '../../api/backup/etcd-backup-schedule.ts';
import { apiVersion, type EtcdCluster } from '../../api/etcd-cluster.ts';
import { ownEndpoints } from '../../core/client-tls.ts';
import { contentHash } from '../../resources/content-hash.ts';
import { destinationAccess, siteEnv } from '../../resources/destination-access.ts';
import { annotationKeys } from '../../resources/labels.ts';
import { literal } from '../../resources/literal-text.ts';
import { streamStatusPort } from '../../resources/names.ts';
import { certificateEnvironment } from '../../resources/tls-flags.ts';
import { serverSecretName, tlsMountPath } from '../../resources/tls-names.ts';
import {
  type BackupWork,
  backupLabels,
  backupPod,
  backupRetryPolicy,
  terminationMessagePath,
  withLiveness,
} from './backup-pod.ts';
import { type WriterRun, withImpliedEncryption } from './implied-encryption.ts';

/** What a Job needs to know of the cluster that it saves. */
export type BackupSource = {
  readonly cluster: EtcdCluster;
  readonly image: string;
  /** The Secret key with root's password; undefined without authentication. */
  readonly password: { readonly name: string; readonly key: string } | undefined;
};

/** Annotates a CronJob's Job with the spec for its EtcdBackup. */
export const templateAnnotation = 'etcd-ts.dev/backup-template';

/** `schedules` are those of the backup's cluster. */
export function backupJob(
  backup: EtcdBackup,
  source: BackupSource,
  schedules: readonly EtcdBackupSchedule[] = [],
): V1Job {
  // The EtcdBackup's UID identifies the backup at the backup destination, so that a recreated Job
  // finds what the first Job saved.
  const spec = jobSpec(withImpliedEncryption(backup, schedules), source, backup.metadata.uid);
  return { apiVersion: 'batch/v1', kind: 'Job', metadata: metadataFor(backup, source), spec };
}

export function backupCronJob(schedule: EtcdBackupSchedule, source: BackupSource): V1CronJob {
  const { historyLimits, startingDeadlineSeconds, timeZone } = schedule;
  const metadata = metadataFor(schedule, source);
  const { labels } = metadata;
  const template = { clusterRef: schedule.clusterRef, ...schedule.template };
  const spec: V1CronJob['spec'] = {
    schedule: schedule.schedule,
    ...(timeZone !== undefined && { timeZone }),
    ...(startingDeadlineSeconds !== undefined && { startingDeadlineSeconds }),
    suspend: schedule.isSuspended,
    concurrencyPolicy: 'Forbid',
    successfulJobsHistoryLimit: historyLimits.successful,
    failedJobsHistoryLimit: historyLimits.failed,
    jobTemplate: {
      metadata: { labels, annotations: { [templateAnnotation]: JSON.stringify(template) } },
      spec: jobSpec(schedule.run, source, `$(${jobIdentity.name})`, [jobIdentity]),
    },
  };
  return hashed({ apiVersion: 'batch/v1', kind: 'CronJob', metadata, spec });
}

/**
 * Selects the pod of a stream, which is the process that backs up a cluster's changes continuously.
 * The label's value is the UID of the EtcdBackupSchedule.
 */
export const streamLabel = 'etcd-ts.dev/stream-of';

export function streamName({ metadata }: EtcdBackupSchedule): string {
  return `${metadata.name}-stream`;
}

/** Restarts a stream after two minutes of errors, so that it reads renewed credentials. */
const failedProbesMax = 12;

/**
 * Annotates a stream's pod with a hash of the public keys in its Secret, because the pod reads them
 * only at its start.
 */
export const recipientsAnnotation = 'etcd-ts.dev/recipients-hash';

/** Runs `etcd-ts backup stream`. A Deployment replaces a lost pod even while no operator runs. */
export function streamDeployment(
  schedule: EtcdBackupSchedule,
  source: BackupSource,
  maxLagSeconds: number,
  recipientsHash?: string,
): V1Deployment {
  const matchLabels = { [streamLabel]: schedule.metadata.uid };
  // A stream follows one cluster id, so a restored cluster needs a new pod.
  const annotations = {
    'etcd-ts.dev/cluster-id': source.cluster.status?.clusterID ?? '',
    ...(recipientsHash !== undefined && { [recipientsAnnotation]: recipientsHash }),
  };
  const pod = writerPod(schedule.run, source, {
    command: ['backup', 'stream'],
    args: [`--max-lag=${maxLagSeconds}s`, `--listen-status=:${streamStatusPort}`],
    marks: { labels: matchLabels, annotations },
  });
  const spec: V1Deployment['spec'] = {
    replicas: 1,
    revisionHistoryLimit: 0,
    // Only one stream may write to a destination.
    strategy: { type: 'Recreate' },
    selector: { matchLabels },
    template: withLiveness(pod, failedProbesMax),
  };
  const metadata = { ...metadataFor(schedule, source), name: streamName(schedule) };
  return hashed({ apiVersion: 'apps/v1', kind: 'Deployment', metadata, spec });
}

function hashed<T extends KubernetesObject & { readonly spec: object }>(object: T): T {
  const annotations = { [annotationKeys.hash]: contentHash(object.spec) };
  return { ...object, metadata: { ...object.metadata, annotations } };
}

export function isUpToDate(present: KubernetesObject, wanted: KubernetesObject): boolean {
  const { hash } = annotationKeys;
  return present.metadata?.annotations?.[hash] === wanted.metadata?.annotations?.[hash];
}

function metadataFor(owner: EtcdBackup | EtcdBackupSchedule, { cluster }: BackupSource) {
  const { kind, metadata } = owner;
  const { namespace, name, uid } = metadata;
  const ownerReferences = [{ apiVersion, kind, name, uid, controller: true }];
  return { namespace, name, labels: backupLabels(cluster), ownerReferences };
}

/** A CronJob's template cannot know its Job's UID, but the pod can read it from a label. */
const jobIdentity: V1EnvVar = {
  name: 'JOB_UID',
  valueFrom: { fieldRef: { fieldPath: "metadata.labels['batch.kubernetes.io/controller-uid']" } },
};

/**
 * `once` identifies the backup. All attempts of the Job get the same value, so together they
 * produce one backup.
 */
function jobSpec(
  run: WriterRun,
  source: BackupSource,
  once: string,
  env: V1EnvVar[] = [],
): V1JobSpec {
  const { keep, keepWithin } = run.retention ?? {};
  const args = [
    ...(run.verify ? ['--verify'] : []),
    ...(keep === undefined ? [] : [`--keep=${keep}`]),
    ...(keepWithin === undefined ? [] : [`--keep-within=${keepWithin}`]),
    `--report=${terminationMessagePath}`,
    `--once=${once}`,
  ];
  const template = writerPod(run, source, { command: ['backup', 'save'], args, env });
  return { ...backupRetryPolicy(run.timeoutSeconds), template };
}

/** A pod that reads the cluster and writes to the destination. */
function writerPod(
  { destination, encryption, mayLackKey, pod: settings }: WriterRun,
  source: BackupSource,
  work: Pick<BackupWork, 'command' | 'args' | 'env' | 'marks'>,
) {
  const place = destinationAccess(destination, source.cluster.status?.endpoints?.client);
  const access = accessTo(source);
  const { recipients = [], secret: secretKeyRef } = encryption ?? {};
  // The pod gets only this key of the Secret. Without it kubelet starts nothing, and says why.
  const fromSecret = secretKeyRef ? [{ name: 'AGE_RECIPIENTS', valueFrom: { secretKeyRef } }] : [];
  const keys = [...recipients.map(literal), ...fromSecret.map(({ name }) => `$(${name})`)];
  const encrypting = keys.map((key) => `--encrypt-to=${key}`);
  // The variable lets a schedule go on saving after its encryption is removed from the spec.
  const isPlain = encryption === undefined && mayLackKey !== true;
  const plain = isPlain ? [{ name: unencryptedVariable, value: 'true' }] : [];
  const { network, defaultClientTLS } = source.cluster.status ?? {};
  const value = recordOf({
    networkPolicy: network?.startedEmpty === true,
    https: defaultClientTLS === 'Advertised',
  });
  const record = value ? [{ name: protectionsVariable, value }] : [];
  const target = [...place.flags, ...place.writeFlags, place.location].map(literal);
  return backupPod(source.cluster, place, {
    ...work,
    ...access,
    image: source.image,
    settings,
    args: [...work.args, ...encrypting, ...target],
    env: [
      ...(work.env ?? []),
      ...access.env,
      siteEnv(source.cluster),
      ...fromSecret,
      ...plain,
      ...record,
    ],
  });
}

/**
 * Connects with the members' own certificate, which every member accepts from a client. The members
 * are listed as well as the Service. Without a quorum the Service has no endpoints, and a backup of
 * the last member matters most then.
 */
function accessTo({ cluster, password }: BackupSource) {
  const { client = '', members = [], secret } = ownEndpoints(cluster);
  const variable = (name: string, value: string): V1EnvVar => ({ name: `ETCDCTL_${name}`, value });
  const isSecured = secret !== undefined;
  const volume = { name: 'client-tls' };
  return {
    env: [
      variable('ENDPOINTS', [client, ...members].join(',')),
      variable('DIAL_TIMEOUT', '30s'),
      ...(isSecured ? certificateEnvironment() : []),
      ...(password === undefined
        ? []
        : [
            variable('USER', 'root'),
            { name: 'ETCDCTL_PASSWORD', valueFrom: { secretKeyRef: { ...password } } },
          ]),
    ],
    volumes: isSecured
      ? [{ ...volume, secret: { secretName: serverSecretName(cluster), defaultMode: 0o440 } }]
      : [],
    volumeMounts: isSecured
      ? [{ ...volume, mountPath: tlsMountPath('client'), readOnly: true }]
      : [],
  };
}
