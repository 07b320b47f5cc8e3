import type { Settings } from './settings.ts';

/** Settings for exporting spans to an OpenTelemetry collector. */
export type TracingSettings = {
  /** The collector's `host:port`; the connection is plaintext. */
  readonly address: string;
  readonly serviceName: string;
  /** Empty if not set. */
  readonly instanceId: string;
  /** The sampling rate for requests that carry no sampling decision. */
  readonly samplesPerMillion: number;
};

/** Returns undefined if requests are not traced. */
export function readTracing(settings: Settings): TracingSettings | undefined {
  if (!settings.flag('enable-distributed-tracing')) return undefined;
  return {
    address: settings.text('distributed-tracing-address'),
    serviceName: settings.text('distributed-tracing-service-name'),
    instanceId: settings.text('distributed-tracing-instance-id'),
    samplesPerMillion: settings.number('distributed-tracing-sampling-rate'),
  };
}

export function tracingProblem(settings: Settings): string | undefined {
  const rate = settings.number('distributed-tracing-sampling-rate');
  if (!settings.flag('enable-distributed-tracing') || (rate >= 0 && rate <= 1_000_000)) {
    return undefined;
  }
  const reason = rate < 0 ? 'must be positive' : 'must be less than 1000000';
  return `distributed tracing configurition is not valid: (tracing sampling rate ${reason})`;
}
