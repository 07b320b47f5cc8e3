import { type Action, event } from '../../core/action.ts';
import { corruptAlarmsOf } from '../../core/alarms.ts';
import { membersToCall, voters } from '../../core/state.ts';
import { act, proceed, subReconciler } from '../../core/step.ts';

declare module '../../core/action.ts' {
  interface FeatureActions {
    /** `memberId` is 0 if the alarm names no member. */
    'disarm-corrupt': Call & { readonly memberId: bigint };
  }
}

/**
 * Disarms a CORRUPT alarm, which blocks the whole cluster, once the member that it names has left.
 * It also disarms the alarm if the hashes of all members' data show that it names the wrong member.
 */
export const disarmAlarms = subReconciler({ needs: ['quorum'], goesFirst: true }, ({ state }) => {
  const members = voters(state);
  // The alarm must stay while clients could still read from a member whose data differs from the
  // others'.
  if (members.some(({ report }) => report?.store === 'alone')) return proceed;
  const areAllEqual = members.every(({ report }) => report?.store === 'as-the-others');
  const over = corruptAlarmsOf(state).filter((id) => {
    if (id === 0n) return areAllEqual;
    const member = state.members.find(({ listed }) => listed?.id === id);
    return member === undefined || member.report?.store === 'as-the-others';
  });
  if (over.length === 0) return proceed;
  const actions = over.map((memberId): Action => {
    const what = 'disarming the CORRUPT alarm';
    return { kind: 'disarm-corrupt', what, memberId, via: membersToCall(state) };
  });
  const names = over.map((id) => id.toString(16)).join(', ');
  const message = `disarmed the alarm CORRUPT of ${names}: that store is gone or matches the others`;
  return act('ReplacingMember', [...actions, event('Normal', 'AlarmDisarmed', message)]);
});
