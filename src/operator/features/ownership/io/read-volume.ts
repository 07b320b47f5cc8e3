/**
 * Runs a Job that answers a question about a claim, such as which member's data its volume holds.
 * The answer is recorded in an annotation of the claim.
 */

import type {
  V1Job,
  V1PersistentVolumeClaim,
  V1Pod,
  V1PodTemplateSpec,
} from '@kubernetes/client-node';
import { messageOf } from '../../../../base/text/error-text.ts';
import { shortened } from '../../../../base/text/shortened.ts';
import type { EtcdCluster } from '../../../api/etcd-cluster.ts';
import { splitReference } from '../../../core/template/image.ts';
import { type ApiVerbs, hasStatus, nameOf } from '../../../kubernetes-client/kubernetes-client.ts';
import { matching, resources } from '../../../kubernetes-client/resources.ts';
import { contentHash } from '../../../resources/content-hash.ts';
import { noDestination } from '../../../resources/destination-access.ts';
import { annotationKeys, isOwnedBy, ownerReference } from '../../../resources/labels.ts';
import { dataDirectory, dataMountPath, dataVolumeName } from '../../../resources/names.ts';
import { podRefusalOf } from '../../admission/io/read-refusals.ts';
import {
  backupLabels,
  backupPod,
  containerOf,
  terminationMessagePath,
} from '../../backup/backup-pod.ts';
import { jobResultOf, lastLines, podPendingReason } from '../../backup/backup-status.ts';
import { parseContents } from '../volume-contents.ts';

export type Reader = {
  readonly client: ApiVerbs<'get' | 'list' | 'create' | 'mergePatch' | 'delete'>;
  readonly cluster: EtcdCluster;
  /** The operator's own image. The members' may be too old to have the command. */
  readonly image: string;
  readonly nowMs: number;
};

/** Enough to attach a volume and pull an image. After that, a person may choose without waiting. */
const PATIENCE_MS = 120_000;

/**
 * A Job that no reconcile pass waits for any more ends after this time, and is deleted after the
 * same time again.
 */
const LEFTOVER_SECONDS = 600;

type Claim = V1PersistentVolumeClaim;

/** A Job whose termination message becomes an annotation of a claim. */
export type Question = {
  readonly annotation: string;
  /** If set, a recorded answer is valid only for as long as this value stays the same. */
  readonly round?: string;
  readonly template: V1PodTemplateSpec;
  readonly isAnswer: (text: string) => boolean;
};

/** The Job's result, or `{"why": …}` if it has failed. Undefined until that is recorded. */
export function answerOn({ metadata }: Claim, question: Question): string | undefined {
  const [text, prefix] = [metadata?.annotations?.[question.annotation], prefixOf(question)];
  return text?.startsWith(prefix) ? text.slice(prefix.length) : undefined;
}

function prefixOf({ round }: Question): string {
  return round === undefined ? '' : `${round} `;
}

/**
 * Takes the next step towards the answer. Resolves to the cause if the Job is overdue or refused,
 * but keeps trying.
 */
export async function ask(
  reader: Reader,
  claim: Claim,
  question: Question,
): Promise<string | undefined> {
  try {
    return await takeStep(reader, claim, question);
  } catch (error) {
    // An earlier Job of this name is still being deleted.
    if (hasStatus(error, 409)) return undefined;
    if (!hasStatus(error, 403, 422)) throw error;
    return `its Job is refused: ${shortened(messageOf(error), 300)}`;
  }
}

async function takeStep(reader: Reader, claim: Claim, question: Question) {
  const { client, nowMs } = reader;
  const at = jobNameOf(reader, claim, question.round);
  const job = await client.get<V1Job>(resources.job, at);
  if (job === undefined) {
    await client.create(resources.job, readingJob(reader, claim, question));
    return undefined;
  }
  if (!isOwnedBy(job, reader.cluster.metadata.uid)) return `an unrelated Job is named ${at.name}`;
  if (job.metadata?.deletionTimestamp) return undefined;
  const selector = matching({ 'batch.kubernetes.io/job-name': at.name });
  const [pod] = (await client.list<V1Pod>(resources.pod, at.namespace, selector)).items;
  const result = resultOf(job, pod, question);
  if (result !== undefined) {
    await recordAnswer(reader, claim, question, result);
    return undefined;
  }
  if (nowMs - new Date(job.metadata?.creationTimestamp ?? nowMs).getTime() < PATIENCE_MS) return;
  const why = (await podRefusalOf(client, job, pod)) ?? (pod && podPendingReason(pod)?.message);
  return `Job ${at.name} has not finished${why ? `: ${shortened(why, 300)}` : ''}`;
}

/**
 * A crash between the two writes leaves the Job. It expires, or is deleted when the claim is
 * labelled.
 */
export async function recordAnswer(
  reader: Reader,
  claim: Claim,
  question: Question,
  answer: string,
): Promise<void> {
  const annotations = { [question.annotation]: prefixOf(question) + answer };
  const metadata = { uid: claim.metadata?.uid, annotations };
  await reader.client.mergePatch(resources.volumeClaim, nameOf(claim), { metadata });
  await deleteReaderJob(reader, claim, question.round);
}

export async function deleteReaderJob(reader: Reader, claim: Claim, round?: string): Promise<void> {
  const { client, cluster } = reader;
  const at = jobNameOf(reader, claim, round);
  const job = await client.get(resources.job, at);
  if (isOwnedBy(job, cluster.metadata.uid))
    await client.delete(resources.job, at, { uid: job?.metadata?.uid ?? '' });
}

/** A sidecar may keep the pod running, so our own container decides. */
function resultOf(job: V1Job, pod: V1Pod | undefined, { isAnswer }: Question): string | undefined {
  const { exitCode, message = '', reason = 'Error' } = containerOf(pod)?.state?.terminated ?? {};
  if (exitCode === 0 && isAnswer(message)) return message.trim();
  if (exitCode === undefined && jobResultOf(job, []) === undefined) return undefined;
  const why =
    lastLines(message) || pod?.status?.message || `its pod ended without a result (${reason})`;
  return JSON.stringify({ why: shortened(why, 300) });
}

/** The UID distinguishes this Job from a Job that an earlier EtcdCluster has left. */
function jobNameOf({ cluster: { metadata } }: Reader, claim: Claim, round: string | undefined) {
  const parts = [metadata.uid, claim.metadata?.name, ...(round === undefined ? [] : [round])];
  return {
    namespace: metadata.namespace,
    name: `${metadata.name}-read-${contentHash(parts).slice(0, 8)}`,
  };
}

export function imageOf({ cluster, image }: Reader): string {
  const { imageRegistry } = cluster.spec;
  return imageRegistry === undefined ? image : `${imageRegistry}:${splitReference(image)[1]}`;
}

/** The pod has a member's account, labels and resources, so it is admitted wherever a member is. */
export function volumeQuestion(reader: Reader, claim: Claim): Question {
  const { cluster } = reader;
  const { podTemplate } = cluster.spec;
  const { resources: amounts, serviceAccountName } = podTemplate.spec;
  const claimName = claim.metadata?.name ?? '';
  const template = backupPod(cluster, noDestination, {
    image: imageOf(reader),
    command: ['db', 'identify'],
    args: [dataDirectory, `--result-file=${terminationMessagePath}`],
    volumes: [{ name: dataVolumeName, persistentVolumeClaim: { claimName } }],
    volumeMounts: [{ name: dataVolumeName, mountPath: dataMountPath }],
    settings: {
      podMetadata: podTemplate.metadata,
      ...(amounts && { resources: amounts }),
      ...(serviceAccountName && { serviceAccountName }),
    },
  });
  const isAnswer = (text: string): boolean => parseContents(text) !== undefined;
  return { annotation: annotationKeys.contents, template, isAnswer };
}

function readingJob(reader: Reader, claim: Claim, { round, template }: Question): V1Job {
  const { cluster } = reader;
  const expiry = round !== undefined && {
    activeDeadlineSeconds: LEFTOVER_SECONDS,
    ttlSecondsAfterFinished: LEFTOVER_SECONDS,
  };
  return {
    apiVersion: 'batch/v1',
    kind: 'Job',
    metadata: {
      ...jobNameOf(reader, claim, round),
      labels: backupLabels(cluster),
      ownerReferences: [ownerReference(cluster)],
    },
    spec: { backoffLimit: 0, ...expiry, template },
  };
}
