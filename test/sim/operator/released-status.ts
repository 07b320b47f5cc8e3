import type { TakeoverStatus } from '../../../src/operator/api/cluster/takeover.ts';
import type { World } from './cluster-model.ts';
import type { Operator } from './operator.ts';

export const upgradeEvent = 'the operator was 0.3.0 until now';

/** Starts a new operator on the status as 0.3.0 writes it: without the fields that came later. */
export function upgradeOperator(world: World, operator: Operator): void {
  const { status: stored } = world.cluster;
  if (stored === undefined) throw new Error('there is no status');
  const { operation: _, queuedOperations: __, ...status } = stored;
  const members = status.members.map(({ state: _s, cause: _c, since: _t, ...one }) => one);
  const takeover = status.takeover as TakeoverStatus | undefined;
  const source = takeover?.source && {
    ...takeover.source,
    members: takeover.source.members.map(({ id, peerUrl }) => ({ id, peerUrl })),
    volume: { size: takeover.source.volume.size, className: takeover.source.volume.className },
  };
  world.cluster = {
    ...world.cluster,
    status: { ...status, members, ...(source && { takeover: { ...takeover, source } }) },
  };
  operator.kill();
}
