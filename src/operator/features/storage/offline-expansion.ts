import type { Suggestion } from '../../api/cluster/remedies.ts';
import type { ResizeFailure } from '../../core/observed/storage.ts';
import { firstBy, hasQuorum, isHealthy, keptMembers, voters } from '../../core/state.ts';
import type { PlanInput } from '../../core/step.ts';

/**
 * How long the suggested command waits for the expansion: twice the longest pause between the
 * retries of Kubernetes' resizer.
 */
const expansionTimeout = '10m';

/**
 * Suggests how to expand a volume that must be unused during the expansion. A restart is not
 * enough, because the new pod mounts the volume at once. The command stops the member through
 * `spec.fencedMembers` (a fence), so the operator checks the quorum when the command runs. The
 * command starts the member again even if the volume has not grown.
 */
export function offlineExpansion({ cluster, state, settings }: PlanInput): readonly Suggestion[] {
  // The command's last step would also end a hibernation or a fence that is already in the spec.
  if (cluster.spec.hibernate || cluster.spec.fencedMembers?.length) return [];
  const failing = (failure: ResizeFailure) =>
    keptMembers(state).filter(({ volume }) => volume?.resizeFailure === failure);
  // Azure reports an attached disk with the same code as any other error, so a person must read it.
  const isCertain = failing('in-use').length > 0;
  const due = failing(isCertain ? 'in-use' : 'unclear');
  // A member that is down goes first, and the leader last.
  const next = firstBy(due, (one) => (isHealthy(one) ? Number(!one.isLeader) : 2));
  if (next === undefined) return [];
  const command = (field: string, value: unknown, stopped: typeof due): string => {
    const claims = stopped.map(({ volume }) => `pvc/${volume?.name}`).join(' ');
    const [stop, start] = [value, null].map((to) =>
      settings.advice.patch(cluster, { [field]: to }),
    );
    const wait = `kubectl wait -n ${cluster.metadata.namespace} ${claims} --for=condition=FileSystemResizePending --timeout=${expansionTimeout}`;
    return `${stop} && ${wait}; ${start}`;
  };
  const why = isCertain
    ? 'The driver expands only unused volumes'
    : 'This helps only if the error says that the disk must be detached';
  // A fence needs a quorum of other members, and full volumes may be why there is none.
  if (cluster.spec.size < 3 || !(hasQuorum(state) || state.isElecting || state.isUnseen)) {
    const action = `${why}. To stop the whole cluster until they have grown`;
    return [{ action, command: command('hibernate', true, due) }];
  }
  // The member that was expanded last may still be starting.
  const others = voters(state).filter(({ name }) => name !== next.name);
  if (!hasQuorum(state) || !others.every(isHealthy)) return [];
  const action = `${why}. To stop ${next.name} until its volume has grown`;
  return [{ action, member: next.name, command: command('fencedMembers', [next.name], [next]) }];
}
