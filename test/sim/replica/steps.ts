/** The steps of a promotion, and the faults that are aimed at them. */
import type { World } from '../event-queue.ts';

/** Each method that a planned promotion calls, and how often it usually does. */
export const plannedSteps = {
  'replica ReplicaState': 4,
  'source Status': 1,
  'source Range': 4,
  'source AuthStatus': 1,
  'source Access': 1,
  'replica ChangeUsers': 1,
  'replica Access': 1,
  'source HashKV': 1,
  'replica HashKV': 1,
  'source LeaseLeases': 1,
  'source LeaseTimeToLive': 1,
  'replica Replay': 3,
  'replica LeaseLeases': 1,
  'replica Promote': 1,
};

const forcedSteps = { 'replica ReplicaState': 1, 'replica Promote': 1 };

/** A follower may be held after one of these calls, until a step of the promotion. */
export const heldSteps = [
  'source LeaseLeases',
  'source LeaseLeases',
  'source LeaseTimeToLive',
  'source HashKV',
  'replica LeaseLeases',
  'replica ReplicaState',
  'source Access',
];

export const stepFaults = [
  'command killed',
  'follower killed',
  'source leader killed',
  'source leader cut off',
  'replica leader killed',
  'replica leader cut off',
  'replica loses power',
  'lost answer',
  'late put',
  'held follower goes on',
] as const;

type StepFault = (typeof stepFaults)[number];

export type Aim = {
  readonly step: string;
  /** The fault hits this call of the method within one run of the command, from 0. */
  readonly call: number;
  readonly when: 'before' | 'after';
  readonly fault: StepFault;
};

export function drawAims(world: World, isSourceLost: boolean, hasStaleMember: boolean): Aim[] {
  const steps = Object.entries(isSourceLost ? forcedSteps : plannedSteps);
  const aims = Array.from({ length: world.pick([1, 1, 2, 4, 6]) }, (): Aim => {
    const [step, calls] = world.pick(steps);
    const when = world.pick(['before', 'after'] as const);
    return { step, call: world.below(calls), when, fault: world.pick(stepFaults) };
  });
  const aim = (fault: StepFault, ...some: string[]): void =>
    void aims.push({ step: world.pick(some), call: 0, when: 'before', fault });
  // These two do most harm between the comparison and the promotion's entry.
  if (world.chance(0.5))
    aim('held follower goes on', 'replica HashKV', 'replica LeaseLeases', 'replica Promote');
  if (world.chance(0.3)) aim('late put', 'source LeaseTimeToLive', 'replica Promote');
  // The connection then changes members, and any member answers these calls from what it has.
  if (hasStaleMember) aim('lost answer', 'source LeaseLeases', 'source HashKV');
  return aims;
}
