import { isHistoryId } from '../../base/reports/history-summary.ts';
import { maybeParseRefusal } from '../../base/reports/restore-refusal.ts';
import { readEtcdBackupSchedule } from '../../operator/api/backup/etcd-backup-schedule.ts';
import { backupContainer, containerOf } from '../../operator/features/backup/backup-pod.ts';
import { jobResultOf, podPendingReason } from '../../operator/features/backup/backup-status.ts';
import { type GiveUpPlace, giveUpJob } from '../../operator/features/backup/give-up-job.ts';
import { resources } from '../../operator/kubernetes-client/resources.ts';
import { destinationKey } from '../../operator/resources/destination-access.ts';
import { restoreContainerName } from '../../operator/resources/founder-restore.ts';
import { type Cluster, findCluster, kubectlCommand, listForCluster, podsOf } from '../cluster.ts';
import { type Command, type CommandContext, printLine } from '../command.ts';
import { imageOf, readJob } from '../jobs.ts';
import { POLL_MS } from '../wait.ts';
import { chooseSchedule, scheduleFlag } from './backup.ts';

/** Enough time to start a new node and pull the image. After that, the Job ends by itself. */
const DEADLINE_SECONDS = 300;

/**
 * Marks a history in the backups as not to be restored. A history is one unbroken sequence of a
 * cluster's revisions; a restore begins a new one.
 *
 * A Job writes the mark, because the backups may be on a volume, or in a bucket that needs the
 * pods' identity.
 */
export const giveUp: Command = {
  name: 'give-up',
  usage: '[CLUSTER]',
  about: 'Records in the backups that a history is not to be restored',
  details: `Resolves a fork in the cluster's backups, as after a drill or the return of a lost site.
It deletes nothing, and --undo takes it back. A new cluster that waits for the decision goes on.`,
  flags: [
    { name: 'history', type: 'text', about: 'IDs as the status shows them, separated by commas' },
    { name: 'undo', type: 'bool', about: 'Take the decision back' },
    scheduleFlag,
  ],
  async run(call) {
    const { flags, api } = call;
    const words = flags.text('history').toLowerCase().split(',');
    const histories = words.map((word) => word.trim());
    if (!histories.every(isHistoryId))
      throw new Error('give --history with the IDs that the status shows, such as 0002ab3f');
    const cluster = await findCluster(call);
    const place = await placeOf(call, cluster);
    const image = await imageOf(call, cluster);
    const request = { histories, isUndone: flags.isOn('undo'), image };
    const job = giveUpJob(cluster, place, { ...request, deadlineSeconds: DEADLINE_SECONDS });
    const { metadata: { name = '' } = {} } = await api.create(resources.job, job);
    printLine(call, ...(await outputOf(call, name)));
    if (await retryRestore(call, cluster)) {
      const see = kubectlCommand(call, 'etcd status', cluster.name);
      printLine(call, `The restore of ${cluster.name} starts again; to follow it: ${see}`);
    }
  },
};

/**
 * Finds where the backups are, and the credentials for them. Prefers a schedule's settings, because
 * the credentials of a restore may be read-only.
 */
async function placeOf(call: CommandContext, cluster: Cluster): Promise<GiveUpPlace> {
  const schedules = await listForCluster(call, cluster, resources.etcdBackupSchedule);
  const { place, pod } = cluster.spec.bootstrap?.restore ?? {};
  const isWaiting = cluster.status.clusterID === '' && !call.flags.isGiven('schedule');
  if (place !== undefined && 'place' in place && (isWaiting || schedules.length === 0)) {
    const same = schedules
      .map((one) => readEtcdBackupSchedule(one).run)
      .find(({ destination }) => destinationKey(destination) === destinationKey(place));
    return same ?? { destination: place, pod };
  }
  return readEtcdBackupSchedule(chooseSchedule(call, cluster, schedules)).run;
}

/** Waits for the Job, and throws its error if it fails. */
async function outputOf(call: CommandContext, name: string): Promise<readonly string[]> {
  const { api, namespace, clock, output } = call;
  const endMs = clock.monotonicMs() + DEADLINE_SECONDS * 1_000;
  let blocker = '';
  for (; clock.monotonicMs() < endMs; await clock.after(POLL_MS)) {
    const { job, pods } = await readJob(call, name);
    const end = job && jobResultOf(job, pods);
    const ended = pods.findLast((pod) => containerOf(pod)?.state?.terminated);
    if (end?.isGood) {
      const pod = pods.find((one) => containerOf(one)?.state?.terminated?.exitCode === 0);
      const at = { namespace, name: pod?.metadata?.name ?? '' };
      const log = await api.log(at, { container: backupContainer }).catch(() => 'Done');
      return log.trimEnd().split('\n');
    }
    const cause = containerOf(ended)
      ?.state?.terminated?.message?.trim()
      .replace(/^Error: /, '');
    if (end !== undefined) throw new Error(cause || blocker || end.message);
    const pending = pods.flatMap((pod) => podPendingReason(pod)?.message ?? []).at(-1) ?? blocker;
    if (pending !== blocker) output.complaint(`Job ${name} waits: ${pending}`);
    blocker = pending;
  }
  const see = kubectlCommand(call, 'describe job', name);
  throw new Error(`Job ${name} has not ended within ${DEADLINE_SECONDS} s; see ${see}`);
}

/**
 * Deletes the pod of a restore that waits for this decision. Kubelet would retry by itself, but
 * only after up to five minutes.
 */
async function retryRestore(call: CommandContext, cluster: Cluster): Promise<boolean> {
  const waiting = [...(await podsOf(call, cluster)).values()].find(({ status }) => {
    const { state, lastState } =
      status?.initContainerStatuses?.find(({ name }) => name === restoreContainerName) ?? {};
    const ended = state?.waiting ? lastState?.terminated : state?.terminated;
    return maybeParseRefusal(ended?.message) !== undefined;
  });
  if (waiting === undefined) return false;
  const { name = '', uid = '' } = waiting.metadata ?? {};
  await call.api.delete(resources.pod, { namespace: call.namespace, name }, { uid });
  return true;
}
