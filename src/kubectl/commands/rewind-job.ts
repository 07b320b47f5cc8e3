/**
 * Reads one prefix from a cluster's backups, for `kubectl etcd rewind`. A Job provides a pod with
 * the credentials and room for the restored data, but its container only sleeps. `etcd-ts backup
 * export` runs in that pod through `exec`, so that no value ends up in a log or a Kubernetes
 * object.
 */

import type { V1Job, V1Pod } from '@kubernetes/client-node';
import { identityVariable } from '../../backup/destination/age-keys.ts';
import { type ImportInput, privateCopy } from '../../backup/keys/import-input.ts';
import { neighboursFlag } from '../../backup/work/neighbours.ts';
import { assert } from '../../base/assert.ts';
import { messageOf } from '../../base/text/error-text.ts';
import { humanBytes } from '../../base/text/human-bytes.ts';
import { printable } from '../../base/text/printable.ts';
import type { EtcdCluster } from '../../operator/api/etcd-cluster.ts';
import { podRefusalOf } from '../../operator/features/admission/io/read-refusals.ts';
import {
  backupContainer,
  backupLabels,
  backupPod,
  containerOf,
  resourceKillReason,
} from '../../operator/features/backup/backup-pod.ts';
import { jobResultOf, podPendingReason } from '../../operator/features/backup/backup-status.ts';
import { resources } from '../../operator/kubernetes-client/resources.ts';
import { destinationAccess } from '../../operator/resources/destination-access.ts';
import { sourceArguments } from '../../operator/resources/founder-restore.ts';
import type { Cluster } from '../cluster.ts';
import type { CommandContext } from '../command.ts';
import { imageOf, readJob } from '../jobs.ts';
import { done, failed, inProgress, type Progress, poll } from '../wait.ts';
import { type ChosenSource, chooseSource } from './restore-source.ts';

/**
 * The plugin keeps moving the Job's deadline this far ahead, so the Job ends soon after the plugin
 * is killed.
 */
const DEADLINE_AHEAD_SECONDS = 120;
const EXTEND_EVERY_MS = 20_000;
/**
 * After `exec` has failed, the pod is polled this many times more. If kubelet kills the pod, `exec`
 * fails a little before the pod's status shows the cause.
 */
const LOOKS_AFTER_FAILURE = 3;

/** Resolves to a private copy of the export, once the Job is deleted. */
export async function exportFromBackups(
  call: CommandContext,
  cluster: Cluster,
  stop: AbortSignal,
): Promise<ImportInput> {
  const { api, namespace, execStream, flags, output } = call;
  const say = (line: string): void => output.complaint(printable(line));
  const prefix = flags.text('prefix');
  if (execStream === undefined) throw new Error('kubectl is needed: set PATH or KUBECTL_PATH');
  // Kubernetes would replace bytes that are not UTF-8 in the command's arguments, and so export
  // another prefix.
  if (!prefix.isWellFormed()) throw new Error('from backups, --prefix must be UTF-8 text');
  const source = await chooseSource(call, cluster);
  // Without a name, the export would take the newest data.
  if (flags.isGiven('backup') && source.name === undefined)
    throw new Error(`EtcdBackup ${flags.text('backup')} does not know the name of its file`);
  const settings = { image: await imageOf(call, cluster), timeoutMs: flags.number('timeout') };
  const job = await api.create(resources.job, exportJob(cluster, source, settings));
  const { name = '', uid = '' } = job.metadata ?? {};
  say(`Job ${name} reads ${source.text}`);
  const ended = new AbortController();
  const start = (pod: string) =>
    execStream(pod, exportCommand(source, prefix, flags.isOn(neighboursFlag.name)), {
      container: backupContainer,
      stop: ended.signal,
      onLine: (line) => say(`Job ${name}: ${line}`),
    });
  try {
    return await followExport(call, name, start, stop);
  } catch (error) {
    throw new Error([`nothing was written: ${messageOf(error)}`, ...source.notes].join('\n'));
  } finally {
    ended.abort();
    // If this fails, the Job ends at its deadline and is then removed.
    await api.delete(resources.job, { namespace, name }, { uid }).catch(() => {});
  }
}

function exportCommand(
  { run, name, parsed }: ChosenSource,
  prefix: string,
  withNeighbours: boolean,
): readonly string[] {
  const { location, flags } = destinationAccess(run.destination);
  const [from, ...point] = sourceArguments(location, { ...parsed, name });
  const args = [`--prefix=${prefix}`, `--from=${from}`, ...point, ...flags];
  if (withNeighbours) args.push(`--${neighboursFlag.name}`);
  return ['etcd-ts', 'backup', 'export', ...args, '-'];
}

/**
 * The pod is built like a backup's pod, because only such a pod is sure to reach the bucket or
 * volume of the backups.
 */
export function exportJob(
  cluster: EtcdCluster,
  { run, parsed }: Pick<ChosenSource, 'run' | 'parsed'>,
  { image, timeoutMs }: { readonly image: string; readonly timeoutMs: number },
): V1Job {
  const { identity: secretKeyRef } = parsed;
  const env =
    secretKeyRef && 'name' in secretKeyRef
      ? [{ name: identityVariable, valueFrom: { secretKeyRef } }]
      : [];
  const work = { image, command: [], args: [], env, settings: run.pod };
  const { metadata, spec } = backupPod(cluster, destinationAccess(run.destination), work);
  const sleep = ['sleep', String(Math.ceil(timeoutMs / 1_000) + DEADLINE_AHEAD_SECONDS)];
  const containers = spec.containers.map((one) => ({ ...one, command: sleep }));
  return {
    apiVersion: 'batch/v1',
    kind: 'Job',
    metadata: {
      namespace: cluster.metadata.namespace,
      generateName: `${cluster.metadata.name}-rewind-`,
      labels: backupLabels(cluster),
    },
    spec: {
      backoffLimit: 0,
      activeDeadlineSeconds: DEADLINE_AHEAD_SECONDS,
      ttlSecondsAfterFinished: 60,
      // The grace period is short, because `sleep` ignores SIGTERM as a container's first process.
      template: { metadata, spec: { ...spec, containers, terminationGracePeriodSeconds: 1 } },
    },
  };
}

async function followExport(
  call: CommandContext,
  name: string,
  start: (pod: string) => AsyncIterable<Uint8Array>,
  stop: AbortSignal,
): Promise<ImportInput> {
  const { api, namespace, clock } = call;
  const createdMs = clock.monotonicMs();
  let [extendedMs, bytes, shownBytes] = [Number.NEGATIVE_INFINITY, 0, 0];
  let looksLeft = LOOKS_AFTER_FAILURE;
  let copy: Promise<ImportInput> | undefined;
  let outcome: Progress | undefined;
  const counted = async function* (pod: string): AsyncGenerator<Uint8Array> {
    for await (const chunk of start(pod)) {
      bytes += chunk.length;
      yield chunk;
    }
  };
  const look = async (): Promise<Progress> => {
    if (stop.aborted) return failed('stopped');
    if (outcome?.kind === 'done') return outcome;
    const { job, pods } = await readJob(call, name);
    if (job === undefined) return failed(`Job ${name} was deleted`);
    const [pod] = pods;
    const end = endOf(job, pod);
    if (end !== undefined) return failed(`Job ${name} has ended: ${end}`);
    if (outcome?.kind === 'failed' && --looksLeft === 0) return outcome;
    const nowMs = clock.monotonicMs();
    if (nowMs - extendedMs >= EXTEND_EVERY_MS) {
      const activeDeadlineSeconds = Math.ceil((nowMs - createdMs) / 1_000) + DEADLINE_AHEAD_SECONDS;
      await api.mergePatch(resources.job, { namespace, name }, { spec: { activeDeadlineSeconds } });
      [extendedMs, shownBytes] = [nowMs, bytes];
    }
    if (copy === undefined) {
      if (containerOf(pod)?.state?.running === undefined) {
        const why = (pod && podPendingReason(pod)?.message) ?? (await podRefusalOf(api, job, pod));
        return inProgress(`waiting for its pod${why ? `: ${why}` : ''}`);
      }
      copy = privateCopy(counted(pod?.metadata?.name ?? ''), stop);
      copy.then(
        () => (outcome = done('')),
        (error: unknown) => (outcome = failed(`the export has failed: ${messageOf(error)}`)),
      );
    }
    return inProgress(`exporting${shownBytes > 0 ? `, ${humanBytes(shownBytes)} received` : ''}`);
  };
  await poll(call, look, { repeatMs: EXTEND_EVERY_MS });
  assert(copy !== undefined, 'the export has begun');
  return await copy;
}

/** Returns why the pod can no longer run an export, or undefined if it still can. */
function endOf(job: V1Job, pod: V1Pod | undefined): string | undefined {
  const { terminated } = containerOf(pod)?.state ?? {};
  const { phase, message } = pod?.status ?? {};
  return (
    (pod && resourceKillReason(pod)) ??
    (terminated && (terminated.message || `its container exited with ${terminated.exitCode}`)) ??
    (phase === 'Failed' ? message : undefined) ??
    jobResultOf(job, [])?.message
  );
}
