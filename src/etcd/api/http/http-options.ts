import type { Clock } from '../../../base/clock.ts';
import type { Log } from '../../../base/log.ts';
import type { Sharing } from '../../scheduling/sharing.ts';
import type { Client } from '../../telemetry/calls/client.ts';
import type { Endings } from '../../telemetry/calls/endings.ts';
import type { Call, RpcTable } from '../../transport/rpc.ts';
import type { DebugSource } from './debug-vars.ts';
import type { HealthObserver, HealthOptions, HealthSource } from './health.ts';
import type { PageOptions } from './page.ts';
import type { VersionSource } from './version.ts';

/** The endpoints and access rules of an HTTP/1 port. */
export type HttpServerOptions = {
  readonly health: HealthSource;
  readonly healthObserver: HealthObserver;
  readonly healthTimeoutMs: number;
  readonly readyzTimeoutMs: number;
  readonly metrics: MetricsSource;
  readonly browsers: BrowserRules;
  /** Undefined on a port of `--listen-metrics-urls`: health and metrics only. */
  readonly client: ClientSide | undefined;
  readonly endings: Endings;
  readonly clock: Clock;
  readonly log: Log;
};

export function healthOptionsOf(options: HttpServerOptions): HealthOptions {
  const { health: source, healthObserver: observer, readyzTimeoutMs, clock, log } = options;
  return { source, observer, timeoutMs: options.healthTimeoutMs, readyzTimeoutMs, clock, log };
}

/** Supplies the text of /metrics; the metrics themselves are in metrics/. */
export interface MetricsSource {
  readonly contentType: string;
  text(): Promise<string>;
}

/** The allowed origins and host names; see cross-origin.ts. */
export type BrowserRules = {
  readonly allowedOrigins: readonly string[];
  readonly allowedHosts: readonly string[];
};

export type ClientSide = {
  readonly rpcs: RpcTable;
  readonly receiveBytesMax: number;
  readonly sharing: Sharing;
  readonly clientOf: (call: Call) => Client;
  readonly version: VersionSource;
  /** The answer to another member's `GET /serving`; undefined without `--drain-when-unhealthy`. */
  readonly servingJson?: (() => Promise<string>) | undefined;
  readonly servesGateway: boolean;
  readonly isAuthEnabled: () => boolean;
  readonly servesProfiles: boolean;
  readonly debug: DebugSource;
  /** The status page, which is served only together with the gateway. */
  readonly page: PageOptions;
};
