import { warn } from '../../api/cluster/warnings.ts';
import { type BareCondition, conditionIn } from '../../api/conditions.ts';
import { event } from '../../core/action.ts';
import { isUnmet } from '../../core/conditions.ts';
import type { Reporter } from '../../core/step.ts';
import type { Feature } from '../../feature.ts';
import { deadlinesOf } from './deadlines.ts';
import type { ObservedMonitoring } from './observed.ts';

const type = 'MonitoringReady';
const pending: BareCondition = {
  type,
  status: 'Unknown',
  reason: 'Pending',
  message: 'the objects are not written yet',
};

const report: Reporter = (input, _, soFar) => {
  const { cluster, observed, settings } = input;
  const isEnabled = cluster.spec.monitoring?.enabled === true;
  const record = cluster.status?.monitoring;
  if (!isEnabled && record === undefined) return {};
  if (settings.operatorNamespace === undefined) {
    return {
      warnings: warn(
        'MonitoringIgnored',
        "spec.monitoring has no effect outside Kubernetes: scrape /metrics on each member's client URL",
      ),
    };
  }
  const result =
    observed.monitoring?.generation === cluster.metadata.generation
      ? observed.monitoring
      : undefined;
  if (!isEnabled && result?.problems.length === 0) {
    return {
      events: [event('Normal', 'MonitoringRemoved', 'monitoring is off, and its objects are gone')],
    };
  }
  const before = conditionIn(cluster.status, type);
  const verdict = result === undefined ? (before ?? pending) : verdictOf(result);
  const isNewReason = result !== undefined && verdict.reason !== before?.reason;
  const notice =
    verdict.status === 'True'
      ? event('Normal', 'MonitoringApplied', verdict.message)
      : event('Warning', 'MonitoringNotReady', verdict.message);
  const objects = (observed.monitoring ?? record)?.objects ?? [];
  return {
    status: { monitoring: { objects, ...deadlinesOf(input, soFar) } },
    conditions: [verdict],
    events: isNewReason ? [notice] : [],
  };
};

function verdictOf({ objects, problems }: ObservedMonitoring): BareCondition {
  const [first] = problems;
  if (first === undefined)
    return { type, status: 'True', reason: 'Applied', message: objects.join(', ') };
  const message = [...new Set(problems.map((one) => one.message))].join('; ');
  return { type, status: 'False', reason: first.reason, message };
}

/**
 * This feature only reports and plans no actions, so that trouble with monitoring can never hold up
 * a repair.
 */
export const monitoring: Feature = {
  reports: [report],
  polls: (_, status) => isUnmet(status, type),
};
