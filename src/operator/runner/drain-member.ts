import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import type { ObservedStream } from '../core/observed/failover.ts';
import type { ClientOf } from '../member-client/member-client.ts';

/**
 * Moving the clients off a member (a drain) takes 2.5 s longer than the member's shutdown delay.
 */
const DRAIN_TIMEOUT_MS = 30_000;
/** A member reports once per heartbeat. */
const SILENT_MS = 1_500;

type Members = { readonly clientOf: ClientOf; streams(): readonly ObservedStream[] };

/**
 * Moves the clients off a member that is about to be removed. That takes seconds. If a member has
 * failed or the leader has changed meanwhile, this resolves to false, and the next reconcile pass
 * decides again whether the removal is safe.
 */
export async function drainMember(
  name: string,
  members: Members,
  { clock, log }: { readonly clock: Clock; readonly log: Log },
): Promise<boolean> {
  const heard = (): readonly string[] =>
    members
      .streams()
      .flatMap(({ memberName, state, last }) =>
        state.kind === 'connected' && last && clock.wallMs() - last.receivedMs < SILENT_MS
          ? `${memberName} ${last.term}`
          : [],
      );
  const before = heard();
  try {
    await members.clientOf(name)?.change(methods.Failover.Drain, {}, DRAIN_TIMEOUT_MS);
  } catch (error) {
    // A broken member must not hold up its own removal.
    log.info('removing a member without draining it', { member: name, error });
  }
  const after = heard();
  return before.every((one) => after.includes(one));
}
