import { lastReportOf } from '../../core/observed.ts';
import { type ClusterState, isHealthy, ownMembers } from '../../core/state.ts';
import type { PlanInput, Reporter } from '../../core/step.ts';
import { requestsForStatus } from '../../core/template/default-requests.ts';
import { reportedRelease } from '../../core/template/release.ts';
import type { Feature } from '../../feature.ts';
import { numerically } from '../../resources/names.ts';
import { outdatedPodsIo } from './io/outdated-pods.ts';
import { deleteLingeringPods } from './lingering-pods.ts';
import { memoryLimits, restartForLoweredMemory } from './lowered-memory.ts';
import { holdRestarts, rollOut } from './roll-out.ts';

const report: Reporter = (input) => {
  const { cluster, state } = input;
  const { spec, status } = cluster;
  const good = ownMembers(state).filter((one) => one.isUpdated && isHealthy(one));
  const { template, templateHash: hash } = state;
  const isRolledOut = good.length === ownMembers(state).length && good.length >= spec.size;
  const lastGoodTemplate = isRolledOut
    ? { hash, image: template.image, template: JSON.stringify(template), ...reportedOf(input) }
    : status?.lastGoodTemplate;
  const currentVersion = lowestVersion(state) ?? status?.currentVersion ?? '';
  const { assignedUserIds } = template;
  const kept = { assignedUserIds, defaultRequests: requestsForStatus(input) };
  return {
    status: { updatedMembers: good.length, currentVersion, lastGoodTemplate, ...kept },
  };
};

/**
 * What the members report about their image, once all of them run it. The recorded values are kept
 * while the members are not reporting.
 */
function reportedOf(input: PlanInput) {
  const { cluster, observed, state } = input;
  const before = cluster.status?.lastGoodTemplate;
  const said = ownMembers(state).flatMap(
    ({ pod }) => lastReportOf(observed, pod)?.dataFormat ?? [],
  );
  const kept = before?.image === state.template.image ? before.dataFormat : undefined;
  const dataFormat = said.length > 0 ? Math.min(...said) : kept;
  const release = reportedRelease(input, state.template.image);
  return { ...(dataFormat && { dataFormat }), ...(release && { release }) };
}

function lowestVersion(state: ClusterState): string | undefined {
  return state.members.flatMap(({ report }) => report?.version || []).sort(numerically)[0];
}

export const rollout: Feature = {
  subReconcilers: [holdRestarts, deleteLingeringPods],
  requests: [rollOut, restartForLoweredMemory],
  reports: [report, memoryLimits],
  io: outdatedPodsIo,
};
