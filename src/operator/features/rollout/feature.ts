import { type ClusterState, ownMembers } from '../../core/state.ts';
import type { Feature } from '../../core/step.ts';

export const rollout: Feature = {
  intent: (_, { workload, isUpdated }) => (workload && !isUpdated ? 'update' : undefined),
  report: ({ cluster: { spec, status }, state }) => {
    const good = ownMembers(state).filter(({ isUpdated, health }) => isUpdated && health.isHealthy);
    const { template, templateHash: hash } = state;
    const isAllGood = good.length === ownMembers(state).length && good.length >= spec.size;
    const lastGoodTemplate = isAllGood
      ? { hash, image: template.image, template: JSON.stringify(template) }
      : status?.lastGoodTemplate;
    const currentVersion = lowestVersion(state) ?? status?.currentVersion ?? '';
    const { assignedUserIds } = template;
    return {
      status: { updatedMembers: good.length, currentVersion, lastGoodTemplate, assignedUserIds },
    };
  },
};

function lowestVersion(state: ClusterState): string | undefined {
  const versions = state.members.flatMap(({ report }) =>
    report === undefined || report.version === '' ? [] : [report.version],
  );
  return versions.sort((a, b) => a.localeCompare(b, 'en', { numeric: true }))[0];
}
