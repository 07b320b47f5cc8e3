import type { V1Job } from '@kubernetes/client-node';
import type { BackupRun } from '../../api/backup/backup-run.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { destinationAccess, siteEnv } from '../../resources/destination-access.ts';
import { literal } from '../../resources/literal-text.ts';
import { backupLabels, backupPod } from './backup-pod.ts';

export type GiveUpPlace = Pick<BackupRun, 'destination' | 'pod'>;

type GiveUpRequest = {
  readonly histories: readonly string[];
  readonly isUndone: boolean;
  readonly image: string;
  readonly deadlineSeconds: number;
};

/**
 * The Job's pod holds the PVC with the backups, so the Job stays only long enough for its output to
 * be read.
 */
const KEPT_SECONDS = 60;

/**
 * Builds a Job that runs `etcd-ts backup give-up`. That command marks histories (unbroken sequences
 * of revisions in the backups) as abandoned. The Job has the identity and the network access of a
 * backup.
 */
export function giveUpJob(
  cluster: EtcdCluster,
  { destination, pod: settings }: GiveUpPlace,
  { histories, isUndone, image, deadlineSeconds }: GiveUpRequest,
): V1Job {
  const { namespace, name } = cluster.metadata;
  const place = destinationAccess(destination);
  const flags = [`--history=${histories.join()}`, ...(isUndone ? ['--undo'] : [])];
  const template = backupPod(cluster, place, {
    image,
    settings,
    command: ['backup', 'give-up'],
    env: [siteEnv(cluster)],
    args: [...flags, ...place.flags, ...place.writeFlags, place.location].map(literal),
  });
  return {
    apiVersion: 'batch/v1',
    kind: 'Job',
    metadata: { namespace, generateName: `${name}-give-up-`, labels: backupLabels(cluster) },
    spec: {
      backoffLimit: 0,
      activeDeadlineSeconds: deadlineSeconds,
      ttlSecondsAfterFinished: KEPT_SECONDS,
      template,
    },
  };
}
