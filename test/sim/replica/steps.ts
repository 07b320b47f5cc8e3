/** The steps of a promotion, and the faults that are aimed at them. */

/** Each method that a planned promotion calls, and how often it usually does. */
export const plannedSteps = {
  'replica ReplicaState': 3,
  'source Status': 1,
  'source Range': 4,
  'source AuthStatus': 1,
  'source HashKV': 1,
  'replica HashKV': 1,
  'source LeaseLeases': 1,
  'source LeaseTimeToLive': 1,
  'replica Replay': 1,
  'replica LeaseLeases': 1,
  'replica Promote': 1,
};

export const forcedSteps = { 'replica ReplicaState': 1, 'replica Promote': 1 };

/** A follower may be held after one of these calls, until a step of the promotion. */
export const heldSteps = [
  'source LeaseLeases',
  'source LeaseLeases',
  'source LeaseTimeToLive',
  'source HashKV',
  'replica LeaseLeases',
  'replica ReplicaState',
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

export type StepFault = (typeof stepFaults)[number];
