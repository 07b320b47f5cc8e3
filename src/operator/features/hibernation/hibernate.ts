import { event } from '../../core/action.ts';
import { stopAll } from '../../core/operations/phases.ts';
import { requester } from '../../core/operations/request.ts';
import { isRunning } from '../../core/pod-state.ts';
import { firstBy } from '../../core/state.ts';
import { act, type PlanInput, proceed, type StepOutcome, waitFor } from '../../core/step.ts';

/**
 * Stops one member after the other and the leader last, so no election disturbs the last writes.
 * Only the members' StatefulSets are deleted. Waking needs no step, because the operator recreates
 * the StatefulSet of every member that has a volume.
 */
export const hibernate = requester({ during: 'Hibernated' }, (input) => [
  { kind: 'Hibernate', cause: 'Requested', phase: 'Stopping', outcome: stopNext(input) },
]);

function stopNext({ cluster, state, nowMs }: PlanInput): StepOutcome {
  const running = state.members.filter((one) => isRunning(one, nowMs));
  const stopping = running.find(({ workload }) => workload?.isBeingDeleted !== false);
  if (stopping !== undefined) return waitFor('Hibernating', `${stopping.name} is stopping`);
  // The leader steps down when it loses its quorum; its log is then the longest.
  const leader =
    state.leader?.name ?? cluster.status?.members.find(({ isLeader }) => isLeader)?.name;
  // While there is a leader, the last log index on a member's Failover.Observe stream is stale. So
  // the raft index from Maintenance.Status counts too.
  const next = firstBy(running, ({ name, logEnd, report }) =>
    name === leader ? -Infinity : -Math.max(logEnd?.index ?? 0, report?.raftIndex ?? 0),
  );
  if (next === undefined) return proceed;
  const notice = event('Normal', 'Hibernating', `stopped ${next.name}; its volume stays`);
  return act('Hibernating', [...stopAll('Hibernation', [next.workload]), notice]);
}
