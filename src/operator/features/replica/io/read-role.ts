/** Asks one member whether its cluster is a replica, which is a live copy of another cluster. */
import { shortened } from '../../../../base/text/shortened.ts';
import { Code } from '../../../../proto/errors.ts';
import { methods } from '../../../../proto/generated/descriptors.ts';
import type { ReplicaRecord as StoredRecord } from '../../../../proto/generated/replicapb.ts';
import { isReplica, replicaStatusOf } from '../../../api/cluster/replica.ts';
import type { EtcdCluster } from '../../../api/etcd-cluster.ts';
import type { Observed } from '../../../core/observed.ts';
import type { ClientOf } from '../../../member-client/member-client.ts';
import type { ObservedRole, ReplicaRecord } from '../observed.ts';

const textLengthMax = 1_024;

/**
 * Returns the cluster's role, or undefined if no member answers. A cluster with no sign of being a
 * replica is not asked, because a replica's members also report that role on their Failover.Observe
 * streams.
 */
export async function readRole(
  cluster: EtcdCluster,
  { views, streams }: Pick<Observed, 'views' | 'streams'>,
  clientOf: ClientOf,
): Promise<ObservedRole | undefined> {
  const isUnknown = cluster.spec.replica !== undefined && replicaStatusOf(cluster) === undefined;
  if (!isUnknown && !isReplica(cluster) && !streams.some(({ last }) => last?.isReplica))
    return undefined;
  const rank = ({ report }: (typeof reported)[number]): number =>
    report.memberList?.isConfirmed ? Number.MAX_SAFE_INTEGER : report.raftAppliedIndex;
  const reported = views.filter((view) => view.kind === 'reported');
  // Asking a second member is enough to get past a restart or an election during this reconcile
  // pass.
  for (const { memberName, report } of reported.toSorted((a, b) => rank(b) - rank(a)).slice(0, 2)) {
    const isConfirmed = report.memberList?.isConfirmed === true;
    const asking = clientOf(memberName)?.read(methods.Replica.ReplicaState, {
      serializable: !isConfirmed,
    });
    const answer = await asking?.catch((error: { readonly code?: unknown }) =>
      // A server that lacks the call, such as Go etcd, cannot be a replica.
      error.code === Code.unimplemented ? { header: report, record: undefined } : undefined,
    );
    if (answer?.header === undefined) continue;
    const { clusterId, revision } = answer.header;
    const record = answer.record && recordOf(answer.record);
    return { clusterId: clusterId.toString(16), isConfirmed, revision, record };
  }
  return undefined;
}

function recordOf(stored: StoredRecord): ReplicaRecord {
  const { report, seededMs, seededUsers, verified, stop, request, promotion } = stored;
  const users = report?.users || undefined;
  const short = (text = ''): string => shortened(text, textLengthMax);
  return {
    sourceId: stored.sourceId.toString(16),
    sourceRevision: report?.sourceRevision ?? 0,
    completeMs: report?.completeMs || seededMs,
    reportMs: report?.atMs ?? 0,
    reportClockMs: stored.reportClockMs,
    flagAdvice: stored.flagAdvice.map(short),
    problem: short(report?.problem),
    problemReason: short(report?.problemReason),
    changedUsers: users === seededUsers ? '' : users && short(users),
    usersLeft: short(report?.usersLeft),
    unverified: short(stored.unverified),
    stop: stop && { reason: short(stop.reason), message: short(stop.message) },
    request: request && {
      ...request,
      reason: short(request.reason),
      message: short(request.message),
    },
    verified,
    promotion,
  };
}
