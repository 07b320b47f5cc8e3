/**
 * Gathers what `kubectl etcd status` shows. Only the EtcdCluster is required. The members, Secrets
 * and backups add to it if they can be read.
 */
import { messageOf } from '../base/text/error-text.ts';
import { readEtcdBackup } from '../operator/api/backup/etcd-backup.ts';
import { readEtcdBackupSchedule } from '../operator/api/backup/etcd-backup-schedule.ts';
import { replicaStatusOf } from '../operator/api/cluster/replica.ts';
import { conditionIn, isoSeconds } from '../operator/api/conditions.ts';
import { replaceAnnotation } from '../operator/core/operations/remedy.ts';
import { isRollingOut } from '../operator/core/template/last-good.ts';
import { hasSettingsOf } from '../operator/features/backup/backup-status.ts';
import { readUsage } from '../operator/features/quotas/usage.ts';
import {
  mountedSecrets,
  securedPorts,
  withRecordedTls,
} from '../operator/features/tls/secret-names.ts';
import { resources } from '../operator/kubernetes-client/resources.ts';
import { readCertificates } from '../operator/resources/certificate-text.ts';
import { tlsFiles } from '../operator/resources/tls-names.ts';
import { methods } from '../proto/generated/descriptors.ts';
import type { StatusResponse } from '../proto/generated/etcdserverpb.ts';
import {
  type Cluster,
  connectionFlags,
  isReady,
  kubectlCommand,
  listForCluster,
  podsOf,
  readSecret,
  type StoredObject,
} from './cluster.ts';
import type { CommandContext } from './command.ts';
import { accessFindings, findingsOf } from './findings.ts';
import { connectToMembers, logIn } from './members.ts';
import { productionGaps } from './production-gaps.ts';
import type { Finding } from './remedies.ts';

/** A member that takes longer is shown as the operator last saw it. */
const ANSWER_MS = 5_000;

export type Overview = Awaited<ReturnType<typeof overviewOf>>;

/**
 * With `isRepeated`, no tunnels to the members are opened, because each would stay open until the
 * program ends.
 */
export async function overviewOf(call: CommandContext, cluster: Cluster, isRepeated = false) {
  const { name, status, metadata, spec } = cluster;
  const unread = new Set<string>();
  const skip = (error: unknown): undefined => void unread.add(messageOf(error));
  const [{ members, prefixes }, certificates = [], schedules, backups = [], access = []] =
    await Promise.all([
      membersOf(call, cluster, skip, isRepeated),
      certificatesOf(call, cluster).catch(skip),
      schedulesOf(call, cluster).catch(skip),
      listForCluster(call, cluster, resources.etcdBackup).catch(skip),
      accessFindings(call, cluster).catch(skip),
    ]);
  const auth = conditionIn(status, 'AuthReady');
  const step = conditionIn(status, 'Progressing');
  const { update, storage } = status;
  const toMove = new Set([...(storage?.otherClass ?? []), ...(storage?.tooLarge ?? [])]).size;
  const volumes = `${storage?.volumeSizeRequest} in class ${storage?.storageClassName ?? '(default)'}`;
  const underWay = [
    ...(step?.status === 'True' || step?.reason === 'WaitingForWindow'
      ? [`${step.reason}: ${step.message}`]
      : []),
    ...(isRollingOut(update) && !update?.reason && update?.message !== step?.message
      ? [`Update: ${update?.message}`]
      : []),
    ...(toMove > 0 ? [`Move to volumes of ${volumes}: ${toMove} of ${spec.size} to go`] : []),
    ...members
      .filter(({ id }) => id === metadata.annotations[replaceAnnotation])
      .map((one) => `${one.name} is being replaced`),
    ...((await backupsUnderWay(call, cluster, backups).catch(skip)) ?? []),
  ];
  // If the operator is carrying out a change, whatever that waits for is shown as progress and not
  // as a problem. That holds only while the phase is Healthy or Progressing.
  const isPlanned = ({ what }: Finding): boolean =>
    ['Healthy', 'Progressing'].includes(status.phase) && underWay.some((one) => one.endsWith(what));
  const findings = findingsOf(call, cluster, members, schedules?.length === 0);
  const stale = stalenessOf(call, cluster, members);
  return {
    name,
    namespace: metadata.namespace,
    phase: status.phase,
    ready: status.ready,
    isStale: stale.length > 0,
    remedies: status.remedies,
    clusterID: status.clusterID,
    endpoint: status.endpoints.client,
    network: status.network,
    replica: replicaOf(cluster),
    image: status.lastGoodTemplate?.image,
    authentication: auth?.status === 'Unknown' ? undefined : auth?.reason,
    members,
    certificates,
    schedules,
    backup: status.backup,
    underWay,
    prefixes: prefixes ?? status.quotas?.prefixes ?? [],
    arePrefixesLive: prefixes !== undefined,
    operation: status.operation,
    queuedOperations: status.queuedOperations,
    hasTls: securedPorts(cluster).length > 0 || status.tlsStages !== undefined,
    findings: [...stale, ...findings.filter((one) => !isPlanned(one)), ...access],
    productionGaps: productionGaps(cluster, schedules),
    unread: [...unread],
  };
}

function replicaOf(cluster: Cluster) {
  const replica = replicaStatusOf(cluster);
  const isFollowing = conditionIn(cluster.status, 'Following')?.status === 'True';
  return (
    replica && { ...replica, isFollowing, sourceEndpoints: cluster.spec.replica?.source.endpoints }
  );
}

/** A running operator reports within this time that an operation has missed its deadline. */
const REPORT_MS = 60_000;

/**
 * Detects that the operator has stopped updating the status. A status has no heartbeat, so that
 * shows only in facts that contradict it, such as another leader.
 */
function stalenessOf(
  call: CommandContext,
  { status, metadata }: Cluster,
  members: ReturnType<typeof membersFrom>,
): readonly Finding[] {
  const unready = members.filter(({ isStale }) => isStale).map(({ name }) => name);
  const leader = members.find(({ role }) => role === 'leader');
  const lateMs = call.clock.wallMs() - Date.parse(status.operation?.deadline ?? '');
  const missed = [
    status.observedGeneration !== metadata.generation && 'the newest spec',
    unready.length > 0 &&
      `that ${unready.join(', ')} ${unready.length > 1 ? 'have' : 'has'} no ready pod`,
    leader !== undefined && leader.id !== status.leaderID && `that ${leader.name} leads`,
    lateMs > REPORT_MS && conditionIn(status, 'Stalled')?.status !== 'True' && 'a missed deadline',
  ].filter((text) => text !== false);
  if (missed.length === 0) return [];
  const command = [
    'kubectl get pods -A -l app.kubernetes.io/name=etcd-operator',
    ...connectionFlags(call),
  ].join(' ');
  return [
    {
      what: `the operator has not seen ${missed.join(', nor ')}`,
      next: `If this persists, check that the operator runs and watches this namespace: ${command}`,
    },
  ];
}

async function membersOf(
  call: CommandContext,
  cluster: Cluster,
  skip: (error: unknown) => undefined,
  isRepeated: boolean,
) {
  const [pods, reached] = await Promise.all([
    podsOf(call, cluster).catch(skip),
    isRepeated ? undefined : connectToMembers(call, cluster).catch(skip),
  ]);
  // Log in everywhere before asking, so that the indexes are read at the same moment and their
  // difference is the lag.
  const askers = await Promise.all(
    cluster.status.members.map(async ({ name }) => {
      const member = reached?.running.find((one) => one.name === name && one.isReady);
      return reached && member && (await logIn(call, reached, member, ANSWER_MS).catch(skip));
    }),
  );
  const answers = await Promise.all(
    askers.map(async (ask) => await ask?.(methods.Maintenance.Status, {}).catch(skip)),
  );
  // Ask a member, because the status has only the fullest prefixes, and their usage there is older.
  const counting = askers.find((_, at) => answers[at]?.isLearner === false);
  const counts = cluster.status.quotas?.prefixes.length
    ? await counting?.(methods.Top.Quotas, {}).catch(skip)
    : undefined;
  const members = membersFrom(cluster, pods, answers);
  return { members, prefixes: counts?.quotas.map(readUsage) };
}

function membersFrom(
  cluster: Cluster,
  pods: Awaited<ReturnType<typeof podsOf>> | undefined,
  answers: readonly (StatusResponse | undefined)[],
) {
  const leaderId =
    answers.find((one) => one?.leader)?.leader.toString(16) ?? cluster.status.leaderID;
  return cluster.status.members.map((recorded, at) => {
    const { name, id, node, zone, reason } = recorded;
    const live = answers[at];
    const { version, raftIndex, raftAppliedIndex, dbSize, dbSizeInUse } = live ?? recorded;
    const peers = live ? answers : cluster.status.members;
    const lag =
      Math.max(...peers.map((one) => Number(one?.raftIndex ?? 0))) - Number(raftAppliedIndex);
    const revision = live?.header?.revision ?? recorded.revision;
    const figures = {
      version,
      revision,
      lag: Math.max(0, lag),
      dbSize,
      dbSizeInUse,
      quota: live?.dbSizeQuota,
    };
    // While the operator takes over another StatefulSet, a member that still runs there is named
    // like its pod, and that pod has none of the operator's labels.
    const isOld = cluster.status.takeover !== undefined && recorded.workload === undefined;
    const pod = isOld
      ? node && !recorded.isLearner
        ? name
        : undefined
      : pods?.get(name)?.metadata?.name;
    const isStale =
      recorded.phase === 'Ready' && pods !== undefined && !isOld && !isReady(pods.get(name));
    // Without a quorum no member is replaced, so show it as lost and not as being replaced.
    const isLost = cluster.status.phase === 'QuorumLost' && recorded.state === 'Lost';
    const phase =
      cluster.status.phase === 'Hibernated' ? 'Stopped' : isLost ? 'Lost' : recorded.phase;
    const isVoting = recorded.role === 'leader' || recorded.role === 'follower';
    return {
      name,
      id,
      pod,
      node,
      zone,
      isLive: live !== undefined,
      role: isVoting ? (id === leaderId ? 'leader' : 'follower') : recorded.role,
      isStale,
      phase: isStale ? 'Unhealthy' : phase,
      reason: isStale ? 'its pod is not ready, which the operator has not reported yet' : reason,
      ...(raftIndex > 0 && figures),
    };
  });
}

async function certificatesOf(call: CommandContext, cluster: Cluster) {
  const secrets = securedPorts(withRecordedTls(cluster)).flatMap(([port]) =>
    mountedSecrets(cluster, port),
  );
  const reads = secrets.map(async ({ name: secret }) => {
    const files = await readSecret(call, secret);
    const endsOf = (file: string) =>
      readCertificates(files[file]?.toString() ?? '').map(({ validTo }) =>
        isoSeconds(Date.parse(validTo)),
      );
    return {
      secret,
      notAfter: endsOf(tlsFiles.certificate)[0],
      caNotAfter: endsOf(tlsFiles.caBundle).sort().at(-1),
    };
  });
  return await Promise.all(reads);
}

/**
 * Describes the unfinished EtcdBackups. An EtcdBackup cannot be changed, so a pending one keeps its
 * settings even after its schedule was corrected. The text then says how to replace it.
 */
async function backupsUnderWay(
  call: CommandContext,
  cluster: Cluster,
  all: readonly StoredObject[],
) {
  const open = all
    .map(readEtcdBackup)
    .filter(({ status }) => status?.phase !== 'Completed' && status?.phase !== 'Failed');
  const kind = resources.etcdBackupSchedule;
  const schedules = open.some(({ schedule }) => schedule)
    ? await listForCluster(call, cluster, kind)
    : [];
  return open.map((backup) => {
    const {
      metadata: { name },
      status: { phase = 'Pending' } = {},
    } = backup;
    const schedule = schedules.find(({ metadata }) => metadata?.name === backup.schedule);
    if (phase !== 'Pending' || !schedule || hasSettingsOf(backup, readEtcdBackupSchedule(schedule)))
      return `EtcdBackup ${name} is ${phase}`;
    const [remove, again] = [
      kubectlCommand(call, 'delete etcdbackup', name),
      kubectlCommand(call, 'etcd backup', cluster.name),
    ];
    return `EtcdBackup ${name} keeps the old settings of its schedule. To use the new ones: ${remove} && ${again}`;
  });
}

async function schedulesOf(call: CommandContext, cluster: Cluster) {
  const all = await listForCluster(call, cluster, resources.etcdBackupSchedule);
  return all.map((stored) => {
    const { metadata, status, schedule, timeZone, continuous, run } =
      readEtcdBackupSchedule(stored);
    const ranges = status?.continuous?.restorable ?? [];
    // Prefer this cluster's own range, because the last range in the backups may be that of a
    // cluster that was restored as a test.
    const own = ranges.findLastIndex(({ clusterID }) => clusterID === cluster.status.clusterID);
    const restorable = ranges.at(own);
    return {
      name: metadata.name,
      schedule,
      timeZone,
      isSuspended: stored.spec?.['suspend'] === true,
      isContinuous: continuous !== undefined,
      isEncrypted: run.encryption !== undefined,
      isInBucket: run.destination.place.kind !== 'pvc',
      isStreaming: conditionIn(status, 'Streaming')?.status === 'True',
      restorable,
      isOtherCluster: own < 0,
      otherRanges: Math.max(0, ranges.length - 1),
    };
  });
}
