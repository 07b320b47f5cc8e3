import type { Clock } from '../../base/clock.ts';
import type { Client } from '../telemetry/calls/client.ts';
import type { Job } from './job.ts';

export const resources = ['time', 'memory', 'writes', 'logins'] as const;

/** What clients queue for. */
export type Resource = (typeof resources)[number];

/** Records each client's usage and waiting time, for the metrics, the log and `etcd-ts top`. */
export interface SharingMeter {
  /**
   * `ms` is the time for which the client used the whole resource. Using a part of the resource
   * counts as that part of the time.
   */
  used(resource: Resource, client: Client, ms: number): void;
  waited(resource: Resource, client: Client, ms: number): void;
  refused(resource: Resource, client: Client): void;
  ranLong(job: Job, ms: number): void;
}

export type Metered = { readonly clock: Pick<Clock, 'monotonicMs'>; readonly meter: SharingMeter };

export const unmetered: SharingMeter = {
  used: () => {},
  waited: () => {},
  refused: () => {},
  ranLong: () => {},
};
