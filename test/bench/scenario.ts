import { loadKeys } from './keyspace.ts';
import type { Target } from './target.ts';

/** What a scenario can report. All but `perSecond` are better when smaller. */
export type Figures = {
  readonly perSecond?: number;
  readonly p50Ms?: number;
  readonly p99Ms?: number;
  readonly p999Ms?: number;
  readonly worstMs?: number;
  /** Like `worstMs`, for the tables that publish it. */
  readonly longestMs?: number;
  /** The requests and kilobytes that reach a member's disk, for one of what `perSecond` counts. */
  readonly diskWrites?: number;
  readonly diskKb?: number;
  /** CPU time of all members, and of the client, for one of what `perSecond` counts. */
  readonly cpuMicros?: number;
  readonly clientMicros?: number;
  readonly millicores?: number;
  /** How often a second a thread of any member has gone to sleep, and so has to be woken. */
  readonly wakeUps?: number;
  /** Of all members, right after the load. */
  readonly workingSetMib?: number;
  readonly anonMib?: number;
  readonly databaseMib?: number;
  /** Run time of a command, or from a start to the first answer. */
  readonly seconds?: number;
  /** CPU time of all members during those seconds. */
  readonly cpuSeconds?: number;
};
export type FigureName = keyof Figures;

/** How much load: quick runs are for development and prove little. */
export type Scale = {
  readonly isQuick: boolean;
  /** How long a load should last. */
  readonly seconds: number;
  /** Draws the sizes and counts, alike for both servers. */
  readonly seed: number;
  /** Counts from 0. The first pair begins with a warm-up. */
  readonly pair: number;
};

/** A goal of the project: the figure's ratio to Go etcd's, at least `min` or at most `max`. */
export type Goal = {
  readonly figure: FigureName;
  readonly min?: number;
  readonly max?: number;
  /** The bounds apply to our figure itself instead of the ratio. */
  readonly isAbsolute?: boolean;
};

export const atLeast = (min: number): Goal => ({ figure: 'perSecond', min });

/** Scenarios with the same object share one server through all their pairs, except `fresh`. */
export type ServerSpec = {
  readonly members: 1 | 3;
  /** Writes the data before anything is measured. */
  readonly fill?: (target: Target, scale: Scale) => Promise<unknown>;
  /** Adds an https port, `Target.securedEndpoint`. */
  readonly isSecured?: boolean;
  /** Peers use mutual TLS, and so does a further port of each member: `Target.mutualTls`. */
  readonly isMutual?: boolean;
  /** Mutual TLS, and the variables, probes and streams that the operator's pods have. */
  readonly isPod?: boolean;
  /** Each member has a volume of its own: `Target.volumes`. */
  readonly hasVolumes?: boolean;
};

/** The tables of the report, in their order. */
export const tables = {
  everyday: 'Everyday loads',
  writing: 'Beside a writer',
  steady: 'At an ordinary rate',
  disks: 'On small disks',
  rest: 'At rest',
  starts: 'Starts',
  waits: 'What a person waits for',
  ceiling: "The server's ceiling",
  kubernetes: 'Under kube-apiserver',
} as const;

export type Scenario = {
  /** For `ONLY=`: lower case with hyphens. */
  readonly name: string;
  readonly title: string;
  readonly table: keyof typeof tables;
  readonly server: ServerSpec;
  /** It takes too long for several pairs, so it runs only on request, once, and is not published. */
  readonly isLong?: boolean;
  /** It runs for one pair, which lasts as long as this many loads of other rows. */
  readonly onePairOf?: number;
  /** Both sides are measured at the same time, because they leave the machine almost idle. */
  readonly isSimultaneous?: boolean;
  /** It limits a disk, which needs root and cgroup v1. */
  readonly needsVolumes?: boolean;
  readonly goals?: readonly Goal[];
  run(target: Target, scale: Scale): Promise<Figures>;
};

/** Adds the long scenarios, also those that take tens of gigabytes and most of an hour. */
export const isHuge = process.env['BENCH_HUGE'] === '1';

export const loadedKeys = 10_000;

export function withKeys(keys: number): ServerSpec {
  return { members: 1, fill: (target, scale) => loadKeys(target, keysAt(scale, keys)) };
}

export const loaded: ServerSpec = { ...withKeys(loadedKeys), isSecured: true };
export const million = withKeys(1_000_000);
/** A new server for each pair. */
export const fresh: ServerSpec = { members: 1 };

/** The number of keys that stands for `keys` at this scale. */
export function keysAt(scale: Scale, keys: number): number {
  return scale.isQuick && keys > loadedKeys ? Math.floor(keys / 50) : keys;
}
