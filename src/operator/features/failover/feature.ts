import { isoSeconds } from '../../api/conditions.ts';
import type { FailoverStatus } from '../../api/etcd-cluster.ts';
import { type PlanInput, type Reporter, subReconciler } from '../../core/step.ts';
import type { Feature } from '../../feature.ts';
import { planFailover } from './forget-dead-leader.ts';
import { FailoverIo } from './io/failover-io.ts';

const report: Reporter = (input) => ({ status: { failover: failoverStatus(input) } });

/**
 * Returns `status.failover`. The operator keeps only recent failovers in memory, so the count
 * continues from the previous status.
 */
function failoverStatus({ cluster, observed }: PlanInput): FailoverStatus | undefined {
  const before = cluster.status?.failover;
  const { failovers = [] } = observed;
  const last = failovers.at(-1);
  if (last === undefined) return before;
  const beforeMs = before === undefined ? -1 : Date.parse(before.lastTime);
  const added = failovers.filter(({ atMs }) => Math.floor(atMs / 1_000) * 1_000 > beforeMs).length;
  if (before !== undefined && added === 0) return before;
  return {
    count: (before?.count ?? 0) + added,
    lastTime: isoSeconds(last.atMs),
    leader: last.leader.toString(16),
    term: last.term,
    candidate: last.candidate,
    evidence: last.evidence,
  };
}

const forgetDeadLeader = subReconciler({ order: 'First', goesFirst: true }, planFailover);

export const failover: Feature = {
  subReconcilers: [forgetDeadLeader],
  reports: [report],
  io: (context) => new FailoverIo(context),
};
