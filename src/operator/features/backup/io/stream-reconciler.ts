import type { V1Deployment, V1Pod, V1Secret } from '@kubernetes/client-node';
import type { EtcdBackupSchedule } from '../../../api/backup/etcd-backup-schedule.ts';
import { matching, resources } from '../../../kubernetes-client/resources.ts';
import { contentHash } from '../../../resources/content-hash.ts';
import { isOwnedBy } from '../../../resources/labels.ts';
import { streamStatusPort } from '../../../resources/names.ts';
import {
  isUpToDate,
  recipientsAnnotation,
  streamDeployment,
  streamLabel,
  streamName,
} from '../backup-job.ts';
import { containerOf, isLive, isOrphan } from '../backup-pod.ts';
import {
  reportedStream,
  type StreamState,
  stoppedStream,
  unresponsiveStream,
} from '../schedule-status.ts';
import { refusalOf } from './backup-objects.ts';
import { type BackupDependencies, sourceOf } from './backup-reconciler.ts';
import { readStreamReport } from './read-stream-report.ts';

/**
 * Creates, updates or deletes the Deployment of a schedule's continuous backup (the stream), and
 * returns the stream's state; undefined if the schedule has no `continuous`. A refusal by the API
 * server is reported in that state and does not hold up the schedule's snapshots.
 */
export async function reconcileStream(deps: BackupDependencies, schedule: EtcdBackupSchedule) {
  const state = await keepDeployment(deps, schedule).catch((error: unknown) =>
    stoppedStream('StreamRefused', refusalOf(error)),
  );
  return schedule.continuous && state;
}

async function keepDeployment(
  deps: BackupDependencies,
  schedule: EtcdBackupSchedule,
): Promise<StreamState> {
  const { objects } = deps;
  const { continuous, isSuspended, metadata } = schedule;
  const name = streamName(schedule);
  const present = await objects.find<V1Deployment>(resources.deployment, name);
  const remove = () => objects.delete(resources.deployment, name, present?.metadata?.uid ?? '');
  const isOurs = isOwnedBy(present, metadata.uid);
  // A Deployment that a tool like Velero has restored cannot be adopted, because its selector has
  // the former schedule's UID.
  if (present && isOrphan(present)) {
    await remove();
    return stoppedStream('Starting', 'the restored Deployment is being replaced');
  }
  if (continuous === undefined || isSuspended) {
    if (isOurs) await remove();
    return stoppedStream('Suspended', 'the schedule is suspended');
  }
  if (present && !isOurs)
    return stoppedStream('NameTaken', `an unrelated Deployment is already named ${name}`);
  const source = sourceOf(deps, schedule);
  // The Deployment stays: its pod may still hold the last changes of a lost cluster.
  if ('reason' in source) return stoppedStream(source.reason, source.message);
  const keys = await recipientsHashOf(deps, schedule, present);
  const wanted = streamDeployment(schedule, source, continuous.maxLagSeconds, keys);
  if (present?.spec?.replicas === 1 && isUpToDate(present, wanted))
    return await observeStream(deps, schedule, present, source.cluster.status?.clusterID ?? '');
  return unresponsiveStream(
    await objects.apply(resources.deployment, wanted, present),
    undefined,
    0,
  );
}

/**
 * A new hash restarts the stream, so that it stops encrypting to a key that was withdrawn. If the
 * Secret is missing, no new pod could start, so the hash stays and the old pod keeps running.
 */
async function recipientsHashOf(
  { objects: { client } }: BackupDependencies,
  { metadata: { namespace }, run }: EtcdBackupSchedule,
  present: V1Deployment | undefined,
): Promise<string | undefined> {
  const { name, key = '' } = run.encryption?.secret ?? {};
  if (name === undefined) return undefined;
  const keys = (await client.get<V1Secret>(resources.secret, { namespace, name }))?.data?.[key];
  return keys
    ? contentHash(keys)
    : present?.spec?.template.metadata?.annotations?.[recipientsAnnotation];
}

async function observeStream(
  { objects: { client }, clock, readReport = readStreamReport }: BackupDependencies,
  { metadata }: EtcdBackupSchedule,
  deployment: V1Deployment,
  clusterId: string,
): Promise<StreamState> {
  const selector = matching({ [streamLabel]: metadata.uid });
  const { items } = await client.list<V1Pod>(resources.pod, metadata.namespace, selector);
  const pod = items.find(isLive);
  const address = containerOf(pod)?.state?.running && pod?.status?.podIP;
  const report = address && (await readReport(address, streamStatusPort).catch(() => undefined));
  return report
    ? reportedStream(report, clusterId, pod)
    : unresponsiveStream(deployment, pod, clock.wallMs());
}
