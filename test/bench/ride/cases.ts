/** The cases of `make ride`, and what applications are to see in each. */
import type { Load } from './applications.ts';
import type { Role } from './cluster.ts';
import type { Expectation } from './expectations.ts';
import * as faults from './faults.ts';

export type RideCase = Load & {
  readonly title: string;
  readonly fault: faults.Fault;
  /** The default is the leader. */
  readonly victim?: Role;
  /** How long the trial goes on after `fault` has resolved. */
  readonly seconds: number;
  /** Waits then count from the quorum's return. */
  readonly losesQuorum?: true;
  /** Go etcd runs the same case without it. */
  readonly hasOperator?: true;
  /** The README quotes it, so it runs TRIALS times. */
  readonly isQuoted?: true;
  readonly expects: readonly Expectation[];
};

const always: readonly Expectation[] = [
  ['writers', 'everywhere', 'skip and repeat no event'],
  ['JSON clients', 'everywhere', 'do not spin'],
  ['dead clients', 'everywhere', 'have their lease end in time'],
];

const allGoOn: readonly Expectation[] = [
  ['writers', 'everywhere', 'wait less than 5 s'],
  ['JSON clients behind the Service', 'everywhere', 'wait less than 5 s'],
];

const allKeepLeases: readonly Expectation[] = [
  ['writers', 'everywhere', 'keep their leases'],
  ['crowds', 'everywhere', 'keep their leases'],
];

/** No member sends these clients away, so even a watch that a compaction has passed survives. */
function stay(place: Expectation[1]): readonly Expectation[] {
  return [
    ['Go writers behind the Service', place, 'keep their watch streams'],
    ['JSON clients', place, 'keep their watch streams'],
    ['quiet watches', place, 'keep their watch streams', 'get their event'],
    ['quiet watches with progress_notify', place, 'get their event'],
    ['waiting locks', place, 'get their lock', 'keep their leases'],
  ];
}

const oneMemberFails: readonly Expectation[] = [
  ...always,
  ...allGoOn,
  ...allKeepLeases,
  ...stay('on the others'),
  ['watches that require a leader', 'everywhere', 'skip and repeat no event', 'wait less than 5 s'],
];

/** The victim tells the watchers that asked for it how far they are, before it sends them away. */
const oneMemberDrains: readonly Expectation[] = [
  ...oneMemberFails,
  ['quiet watches with progress_notify', 'on the victim', 'get their event'],
];

const nobodyDrains: readonly Expectation[] = [
  ...always,
  ...allKeepLeases,
  ...stay('everywhere'),
  ['crowds', 'everywhere', 'do not log in again'],
  ['watches that require a leader', 'everywhere', 'skip and repeat no event'],
];

const handOvers = {
  fault: faults.handOverSixTimes,
  // A write that the last hand-over has lost must reach its timeout.
  seconds: 6,
  expects: [...nobodyDrains, ...allGoOn, ['writers', 'everywhere', 'have no call fail']],
} as const;

/** A lease of 10 s that is not renewed runs out within this time, also after an election. */
export const faultSeconds = 15;
const drain = { seconds: faultSeconds, expects: oneMemberDrains };

export const cases: Readonly<Record<string, RideCase>> = {
  'hand-over': { title: 'six hand-overs', ...handOvers },
  'half-cpu': { title: 'the same, half a CPU', ...handOvers, cpus: 0.5 },
  stop: { title: 'leader shut down', fault: faults.shutDown, ...drain, isQuoted: true },
  kill: {
    title: 'leader killed',
    fault: faults.kill,
    seconds: faultSeconds,
    isQuoted: true,
    // The second shows that the compaction does reach the quiet watches.
    expects: [...oneMemberFails, ['quiet watches', 'on the victim', 'end as compacted']],
  },
  'cut-follower': {
    title: 'follower cut off',
    fault: faults.cutFromPeerPorts,
    victim: 'follower',
    ...drain,
  },
  'cut-leader': {
    title: 'leader cut off',
    fault: faults.cutFromPeerPorts,
    ...drain,
    isQuoted: true,
  },
  'disk-follower': {
    title: "follower's disk hangs",
    fault: faults.hangDisk,
    victim: 'follower',
    ...drain,
  },
  'disk-leader': { title: "leader's disk hangs", fault: faults.hangDisk, ...drain, isQuoted: true },
  'one-way': {
    title: 'follower hears, is not heard',
    fault: faults.cutOneWay,
    victim: 'follower',
    ...drain,
  },
  flapping: {
    title: 'four cuts of 1 to 3 s',
    fault: faults.flap,
    seconds: faultSeconds,
    // TCP doubles its pause between retransmissions, so a connection can miss a whole calm spell.
    // The victim's clients then wait for two cuts in a row: at most 2 + 1.5 + 3 s.
    expects: [
      ...always,
      ...allKeepLeases,
      ...stay('on the others'),
      ['writers', 'everywhere', 'wait less than 7 s'],
      ['writers behind the Service', 'on the others', 'wait less than 5 s'],
      ['JSON clients behind the Service', 'on the others', 'wait less than 5 s'],
      ['JSON clients behind the Service', 'on the victim', 'wait less than 7 s'],
      ['watches that require a leader', 'everywhere', 'skip and repeat no event'],
      ['watches that require a leader', 'on the victim', 'wait less than 7 s'],
      ['watches that require a leader', 'on the others', 'wait less than 5 s'],
      ['quiet watches with progress_notify', 'on the victim', 'get their event'],
    ],
  },
  'isolated-operator': {
    title: 'all ports cut, operator',
    fault: faults.cutFromAllPorts,
    hasOperator: true,
    ...drain,
  },
  isolated: {
    title: 'all ports cut, no operator',
    fault: faults.cutFromAllPorts,
    seconds: faultSeconds,
    expects: [
      ...always,
      ...stay('on the others'),
      ['writers behind the Service', 'on the others', 'wait less than 5 s', 'keep their leases'],
      ['crowds', 'on the others', 'keep their leases'],
      ['Go writers behind the Service', 'on the victim', 'keep their watch streams'],
      ['Go writers behind the Service', 'on the victim', 'lose their leases'],
      ['watches that require a leader', 'on the victim', 'are told "no leader"'],
    ],
  },
  'slow-disks': {
    title: 'all syncs take 1.5 s',
    fault: faults.slowAllDisks,
    seconds: 18,
    hasOperator: true,
    expects: nobodyDrains,
  },
  'short-loss': {
    title: 'no quorum for 2.7 s',
    fault: faults.pauseTwoMembers,
    seconds: 12,
    losesQuorum: true,
    crowd: 33,
    expects: [...nobodyDrains, ...allGoOn],
  },
  'long-loss': {
    title: 'no quorum for 20 s',
    fault: faults.partitionAllMembers,
    seconds: 8,
    losesQuorum: true,
    hasOperator: true,
    // Clients give a lease of 10 s up, and their renewals require a leader, so they log in again.
    expects: [
      ...always,
      ...allGoOn,
      ...stay('everywhere'),
      ['watches that require a leader', 'everywhere', 'are told "no leader"'],
    ],
  },
};
