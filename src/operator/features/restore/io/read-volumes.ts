/** Runs the Jobs that tell a reconcile pass what is on volumes that no member uses. */
import type { V1PersistentVolumeClaim } from '@kubernetes/client-node';
import { maybeParseSuccessorReport } from '../../../../base/reports/successor-report.ts';
import type { RestoreSource } from '../../../api/cluster/restore.ts';
import type { KeptData, VolumeReading } from '../../../core/observed/restore.ts';
import type { Observed } from '../../../core/observed.ts';
import { resources } from '../../../kubernetes-client/resources.ts';
import { contentHash } from '../../../resources/content-hash.ts';
import { destinationAccess } from '../../../resources/destination-access.ts';
import { restoreHash } from '../../../resources/founder-restore.ts';
import { annotationKeys } from '../../../resources/labels.ts';
import { literal } from '../../../resources/literal-text.ts';
import { terminationMessagePath } from '../../backup/backup-pod.ts';
import { sourcePod } from '../../backup/trial-job.ts';
import {
  answerOn,
  ask,
  imageOf,
  type Question,
  type Reader,
  recordAnswer,
  volumeQuestion,
} from '../../ownership/io/read-volume.ts';
import { candidatesAmong, parseContents } from '../../ownership/volume-contents.ts';
import { sourceToCompare } from '../../storage/outdated-volumes.ts';
import { resolvedSource } from '../named-backups.ts';
import { volumesToRead } from '../restore-in-place.ts';

type Claim = V1PersistentVolumeClaim;
type Seen = Pick<Observed, 'keptVolumes' | 'volumes' | 'workloads' | 'pods' | 'restorable'>;

export async function readVolumes(
  reader: Reader,
  seen: Seen,
): Promise<Pick<Observed, 'keptData' | 'volumeReadings'>> {
  const { cluster } = reader;
  const volumeReadings = new Map<string, VolumeReading>();
  for (const { name, id } of volumesToRead(cluster, seen)) {
    const reading = await readRestoredVolume(reader, name);
    if (reading !== undefined) volumeReadings.set(id, reading);
  }
  const given = sourceToCompare(cluster, seen);
  const source = given && resolvedSource(given, seen.restorable);
  const names = seen.keptVolumes.map(({ name }) => name).sort();
  return { volumeReadings, keptData: source && (await compare(reader, source, names)) };
}

/**
 * Reads the claim live. The cache may lack an answer that was just recorded, and its Job would then
 * run again.
 */
function claimNamed({ client, cluster }: Reader, name: string): Promise<Claim | undefined> {
  return client.get<Claim>(resources.volumeClaim, { namespace: cluster.metadata.namespace, name });
}

/**
 * An answer is valid for one generation only, because the restore may be put back and write to the
 * volume.
 */
async function readRestoredVolume(
  reader: Reader,
  name: string,
): Promise<VolumeReading | undefined> {
  const claim = await claimNamed(reader, name);
  if (claim === undefined) return undefined;
  const question = volumeQuestionNow(reader, claim);
  const answer = answerOn(claim, question);
  if (answer !== undefined) return parseContents(answer);
  const why = await ask(reader, claim, question);
  return why === undefined ? undefined : { kind: 'unreadable', why };
}

function volumeQuestionNow(reader: Reader, claim: Claim): Question {
  const { uid, generation } = reader.cluster.metadata;
  const round = contentHash([uid, generation]);
  return { ...volumeQuestion(reader, claim), annotation: annotationKeys.reading, round };
}

/** A Job that is refused or overdue counts as failed, so that the cluster is not held up. */
async function answerInTime(reader: Reader, claim: Claim, question: Question) {
  const answer = answerOn(claim, question);
  if (answer !== undefined) return answer;
  const why = await ask(reader, claim, question);
  if (why !== undefined) await recordAnswer(reader, claim, question, JSON.stringify({ why }));
  return undefined;
}

/**
 * Compares the data on an earlier cluster's volumes with the backups. The Jobs' answers survive
 * edits of the spec, so that a temporary failure of a later read cannot end the wait for a person's
 * choice.
 */
async function compare(
  reader: Reader,
  source: RestoreSource,
  names: readonly string[],
): Promise<KeptData | undefined> {
  const { uid } = reader.cluster.metadata;
  const read = [];
  for (const name of names) {
    const claim = await claimNamed(reader, name);
    const question = claim && { ...volumeQuestionNow(reader, claim), round: contentHash(uid) };
    const answer = claim && question && (await answerInTime(reader, claim, question));
    read.push({ name, claim, answer, contents: parseContents(answer) });
  }
  // The answer is recorded on the last claim, which the command that sets the claims aside labels
  // last.
  const holder = read.at(-1)?.claim;
  if (!holder || read.some(({ answer }) => answer === undefined)) return { kind: 'reading' };
  const [members] = candidatesAmong(
    read.flatMap(({ name, contents }) =>
      contents?.kind === 'data' ? { ...contents, claimName: name, memberName: name } : [],
    ),
  );
  if (members === undefined) return { kind: 'unknown', why: 'no volume could be read' };
  const [{ clusterID }] = members;
  const revision = Math.max(...members.map((one) => one.revision));
  const question = successorQuestion(reader, source, clusterID, revision);
  if (question === undefined) return { kind: 'unknown', why: 'its EtcdBackup is not available' };
  const answer = await answerInTime(reader, holder, question);
  if (answer === undefined) return { kind: 'reading' };
  const { successor } = maybeParseSuccessorReport(answer) ?? {};
  if (successor !== undefined) return { kind: 'continued', clusterID, revision, successor };
  const failure = parseContents(answer);
  return failure?.kind === 'unreadable' ? { kind: 'unknown', why: failure.why } : undefined;
}

function successorQuestion(
  reader: Reader,
  source: RestoreSource,
  clusterId: string,
  revision: number,
): Question | undefined {
  if (!('place' in source.place)) return undefined;
  const { cluster } = reader;
  const place = destinationAccess(source.place);
  const args = [
    place.location,
    ...place.flags,
    `--cluster-id=${clusterId}`,
    `--revision=${revision}`,
    `--result-file=${terminationMessagePath}`,
  ].map(literal);
  const work = { image: imageOf(reader), command: ['backup', 'successor'], args };
  return {
    annotation: annotationKeys.successor,
    round: contentHash([cluster.metadata.uid, restoreHash(source)]),
    template: sourcePod(cluster, source, place, work, { isFullSize: true }),
    isAnswer: (text) => maybeParseSuccessorReport(text) !== undefined,
  };
}
