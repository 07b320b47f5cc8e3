/** The end of every run: no more faults, and a person who types what the status says. */

import { conditionIn } from '../../../src/operator/api/conditions.ts';
import type { World } from './cluster-model.ts';
import { checkGoal, checkStopped } from './goal.ts';
import type { Operator } from './operator.ts';
import type { Person } from './person.ts';
import { hasNeedlessMajority } from './placement.ts';

const quietTicksMax = 400;
/** A fence holds up a rollout, so such a cluster comes to no rest before it is lifted. */
const stoppedTicks = 60;
/** Longer than the operator caches what it knows of users. */
const calmTicks = 8;

/** `restores` counts the clusters that a restore was requested for without the status's advice. */
export async function comeToRest(
  world: World,
  operator: Operator,
  person: Person,
  { restores, afterPass }: { readonly restores: number; readonly afterPass?: () => void },
): Promise<void> {
  for (let tick = 0, calm = 0; tick < quietTicksMax; tick += 1) {
    // A move is due after a pause of up to a day.
    const isCrowded = hasNeedlessMajority(world);
    world.tick(
      isCrowded && calm > 0 ? 6 * 3_600_000 : tick > 20 && calm === 0 ? 20_000 : undefined,
    );
    await operator.pass();
    checkSafety(world);
    afterPass?.();
    const { result } = operator;
    // Members stay stopped for a while, and then the status must say how they start.
    calm =
      !person.follow(tick >= stoppedTicks) &&
      !world.replica.isTroubled &&
      !world.quotas.isOnItsWay &&
      result?.outcome.then === 'continue' &&
      conditionIn(result.status, 'Available')?.reason !== 'AlarmNoSpace' &&
      conditionIn(result.status, 'Progressing')?.reason !== 'WaitingForWindow'
        ? calm + 1
        : 0;
    if (result === undefined || calm !== calmTicks) continue;
    const asked = restores + Number(person.typed.has('restore'));
    if (!checkStopped(world)) return checkGoal(world, result, asked);
    person.follow(true);
    calm = 0;
  }
  const { message } = conditionIn(world.cluster.status, 'Ready') ?? {};
  throw new Error(`the cluster does not come to rest: ${message}`);
}

export function checkSafety({ violations: [first] }: World): void {
  if (first !== undefined) throw new Error(first);
}

/** The last steps, without repeats. TRACE says how many. */
export function traceOf({ trace }: World): string {
  const lines = trace.filter((line, at, all) => !all.slice(at - 2, at).includes(line));
  return lines.slice(-Number(process.env['TRACE'] ?? 40)).join('\n');
}
