import type { Target } from './target.ts';

/** What a scenario can report. All but `perSecond` are better when smaller. */
export type Figures = {
  readonly perSecond?: number;
  readonly p50Ms?: number;
  readonly p99Ms?: number;
  readonly worstMs?: number;
  /** CPU time of all members, microseconds for one request. */
  readonly cpuMicros?: number;
  /** Resident memory of all members right after the load. */
  readonly rssMib?: number;
  readonly anonMib?: number;
  readonly databaseMib?: number;
  readonly restartMs?: number;
  /** Run time of a command. */
  readonly seconds?: number;
};
export type FigureName = keyof Figures;

/** How much load: quick runs are for development and prove little. */
export type Scale = {
  readonly isQuick: boolean;
  /** How long a load should last, after a warm-up of half of it for each member. */
  readonly seconds: number;
};

/** A goal of the project: the figure's ratio to Go etcd's, at least `min` or at most `max`. */
export type Goal = {
  readonly figure: FigureName;
  readonly min?: number;
  readonly max?: number;
  /** The bounds apply to our figure itself instead of the ratio. */
  readonly isAbsolute?: boolean;
};

export type ServerSpec = {
  readonly members: 1 | 3;
  /** Keys written before anything is measured. */
  readonly keys: number;
  /**
   * Scenarios that name the same server here share it within a pair, in the order of the list;
   * missing keys are added before each. Without a name the scenario gets a new server.
   */
  readonly sharedAs?: string;
  /** Adds an https port, `Target.securedEndpoint`. */
  readonly isSecured?: boolean;
};

export type Scenario = {
  /** For `ONLY=`: lower case with hyphens. */
  readonly name: string;
  readonly title: string;
  readonly server: ServerSpec;
  /** The maximum number of pairs, for a long scenario. */
  readonly pairsMax?: number;
  readonly goals?: readonly Goal[];
  run(target: Target, scale: Scale): Promise<Figures>;
};

/** Adds the scenarios that take tens of gigabytes and most of an hour. */
export const isHuge = process.env['BENCH_HUGE'] === '1';

export const loadedKeys = 10_000;

export const loaded: ServerSpec = { members: 1, keys: loadedKeys, sharedAs: 'one' };
export const threeLoaded: ServerSpec = { members: 3, keys: loadedKeys, sharedAs: 'three' };
export const securedLoaded: ServerSpec = { ...loaded, isSecured: true, sharedAs: 'secured' };
export const fresh: ServerSpec = { members: 1, keys: 0 };
export const grownTo = (keys: number): ServerSpec => ({ members: 1, keys, sharedAs: 'grown' });

/** The number of keys that stands for `keys` at this scale. */
export function keysAt(scale: Scale, keys: number): number {
  return scale.isQuick && keys > loadedKeys ? keys / 50 : keys;
}
