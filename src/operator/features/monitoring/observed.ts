declare module '../../core/observed.ts' {
  interface Observed {
    readonly monitoring?: ObservedMonitoring | undefined;
  }
}

/** The result of the last attempt to make the monitoring objects match the manifest. */
export type ObservedMonitoring = {
  /** The generation of that manifest. */
  readonly generation: number;
  /** The objects that exist, as `Kind name`. */
  readonly objects: readonly string[];
  readonly problems: readonly MonitoringProblem[];
};

export type MonitoringProblem = {
  readonly reason: 'PrometheusOperatorMissing' | 'NotPermitted' | 'NameTaken' | 'WriteFailed';
  readonly message: string;
};
