/** The JSON that the operator serves to its web page. Times are Unix milliseconds. */
export type OperatorState = {
  readonly nowMs: number;
  readonly version: string;
  /**
   * `acts`: this pod is the active operator. `waits`: another pod is active, and this one is on
   * standby. `starts`: the caches are still loading.
   */
  readonly state: 'acts' | 'waits' | 'starts';
  /** Empty means all namespaces. */
  readonly namespaces: readonly string[];
  /** Unhealthy clusters come first. */
  readonly clusters: readonly ShownCluster[];
  /** The number of clusters omitted from the list. */
  readonly moreClusters: number;
  /** The newest first. */
  readonly events: readonly ShownEvent[];
};

export type ShownCluster = {
  readonly namespace: string;
  readonly name: string;
  readonly phase: string;
  readonly tone: 'well' | 'look' | 'broken';
  readonly readyMembers: number;
  readonly wantedMembers: number;
  /** The lowest member version; empty until a member reports one. */
  readonly version: string;
  readonly members: readonly ShownClusterMember[];
  readonly conditions: readonly ShownCondition[];
};

export type ShownClusterMember = {
  readonly name: string;
  readonly role: string;
  readonly isHealthy: boolean;
  readonly phase: string;
  readonly revision: number;
  readonly databaseBytes: number;
};

/** An unhealthy condition. Its message gives the cause, the affected members and the remedy. */
export type ShownCondition = {
  readonly type: string;
  readonly reason: string;
  readonly message: string;
};

export type ShownEvent = {
  readonly atMs: number;
  readonly isWarning: boolean;
  readonly cluster: string;
  readonly message: string;
};
