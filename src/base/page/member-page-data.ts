/**
 * The JSON that a member serves to its web page. Times are Unix milliseconds. Numbers above 2^53
 * lose precision, which is acceptable for display.
 */
export type MemberAnswer = MemberPageData | HealthOnly;

/** The response to unauthorized viewers: the same information as `/health`. */
export type HealthOnly = {
  readonly kind: 'health';
  readonly isHealthy: boolean;
  /** Empty when it is healthy. */
  readonly reason: string;
};

export type MemberPageData = {
  readonly kind: 'member';
  readonly nowMs: number;
  readonly id: string;
  /** The version of etcd-ts and the etcd version it reports. */
  readonly version: string;
  readonly etcdVersion: string;
  readonly term: number;
  readonly revision: number;
  readonly compactRevision: number;
  /** Absent if the store is so damaged that the member cannot count its keys. */
  readonly keys?: number | undefined;
  readonly leases: number;
  readonly watchers: number;
  readonly databaseBytes: number;
  readonly databaseInUseBytes: number;
  /** Zero or less means no quota. */
  readonly quotaBytes: number;
  readonly members: readonly ShownMember[];
  /** True while an alarm is active. */
  readonly refusesWrites: boolean;
  readonly troubles: readonly Trouble[];
  /** The newest first. */
  readonly happenings: readonly RecentEvent[];
  readonly history: History;
};

/** A member as seen by the member that serves the page. */
export type ShownMember = {
  readonly id: string;
  /** Empty before it has started for the first time. */
  readonly name: string;
  readonly isSelf: boolean;
  readonly isLeader: boolean;
  readonly isLearner: boolean;
  /** When the connection to that member was last established; undefined while it is unreachable. */
  readonly answersSinceMs?: number;
  readonly clientUrls: readonly string[];
  readonly peerUrls: readonly string[];
};

export type Trouble = {
  /** `look` means that the problem needs attention, but the member still serves. */
  readonly tone: 'look' | 'broken';
  readonly title: string;
  /** The consequence and the suggested action. */
  readonly text: string;
  readonly commands: readonly string[];
};

export type RecentEvent = { readonly atMs: number; readonly text: string };

/** One value per step, the newest last; all lists are of the same length. */
export type History = {
  readonly stepMs: number;
  readonly writesPerSecond: readonly number[];
  readonly readsPerSecond: readonly number[];
  readonly eventsPerSecond: readonly number[];
  readonly databaseBytes: readonly number[];
};
