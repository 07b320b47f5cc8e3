import type { Action } from '../../model/action.ts';
import type { StepOutcome } from '../../model/outcome.ts';
import { via, voters } from '../../model/picture.ts';
import type { PlanInput } from '../../model/step.ts';
import { corruptAlarmsOf } from '../../status/alarms.ts';
import { event } from '../member-changes.ts';

/**
 * Disarms a CORRUPT alarm, which blocks the whole cluster, once its member has left or the
 * comparison of all stores shows that it names the wrong member.
 */
export function disarmAlarms({ picture }: PlanInput): StepOutcome {
  const members = voters(picture);
  // The alarm must stay while clients could still read the differing store.
  if (members.some(({ report }) => report?.store === 'alone')) return { then: 'continue' };
  const areAllEqual = members.every(({ report }) => report?.store === 'as-the-others');
  const over = corruptAlarmsOf(picture).filter((id) => {
    if (id === 0n) return areAllEqual;
    const member = picture.members.find(({ listed }) => listed?.id === id);
    return member === undefined || member.report?.store === 'as-the-others';
  });
  if (over.length === 0) return { then: 'continue' };
  const actions = over.map((memberId): Action => {
    return { kind: 'disarm-corrupt', memberName: '', memberId, via: via(picture) };
  });
  const names = over.map((id) => id.toString(16)).join(', ');
  const message = `disarmed the alarm CORRUPT of ${names}: that store is gone or matches the others`;
  return {
    then: 'act',
    reason: 'ReplacingMember',
    actions: [...actions, event('Normal', 'AlarmDisarmed', message)],
  };
}
