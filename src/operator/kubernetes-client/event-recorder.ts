import type { KubernetesObject } from '@kubernetes/client-node';
import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { shortenedToBytes } from '../../base/text/shortened.ts';
import { apiVersion, clusterKind } from '../api/etcd-cluster.ts';
import type { EventNote, EventSubject } from '../core/action.ts';
import { fieldManager } from '../resources/names.ts';
import { microTime, type ObjectName, type Resource, resources } from './resources.ts';

export interface EventClient {
  create(resource: Resource, event: KubernetesObject): Promise<KubernetesObject>;
  mergePatch(resource: Resource, name: ObjectName, patch: object): Promise<KubernetesObject>;
}

type Series = { readonly name: string; count: number; firstMs: number; writtenMs: number };

/** The API server's limit for an event's `note`. */
const NOTE_BYTES_MAX = 1_024;
/** Equal events within this time are one series; Kubernetes drops events after an hour. */
const SERIES_MS = 600_000;
/** A series' count is written no more often than this. */
const SERIES_WRITE_MS = 10_000;
/** How many series are remembered. The oldest is dropped, and starts over if it recurs. */
const SERIES_MAX = 512;

/**
 * Records events (events.k8s.io) about EtcdClusters and related resources. A repeated event
 * increments the first one's count, so a recurring error stays one line. An event that cannot be
 * written is logged and blocks nothing.
 */
export class EventRecorder {
  readonly #client: EventClient;
  readonly #pod: string;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #series = new Map<string, Series>();
  #sequence = 0;

  constructor(client: EventClient, pod: string, clock: Clock, log: Log) {
    this.#client = client;
    this.#pod = pod;
    this.#clock = clock;
    this.#log = log;
  }

  async record(subject: EventSubject, { type, reason, message }: EventNote): Promise<void> {
    const { kind = clusterKind, metadata } = subject;
    const { namespace, name, uid } = metadata;
    const about = kind === clusterKind ? 'cluster' : kind;
    this.#log.info(message, { [about]: `${namespace}/${name}`, type, reason });
    const nowMs = this.#clock.wallMs();
    const note = shortenedToBytes(message, NOTE_BYTES_MAX);
    const key = `${uid}\n${type}\n${reason}\n${note}`;
    const known = this.#series.get(key);
    try {
      if (known !== undefined && nowMs - known.firstMs < SERIES_MS)
        return await this.#countUp(known, { namespace, name: known.name }, nowMs);
      this.#sequence += 1;
      const unique = `${nowMs.toString(16)}${this.#sequence.toString(16)}`;
      const series = { name: `${name}.${unique}`, count: 1, firstMs: nowMs, writtenMs: nowMs };
      this.#remember(key, series);
      await this.#client.create(resources.event, {
        apiVersion: resources.event.apiVersion,
        kind: resources.event.kind,
        metadata: { namespace, name: series.name },
        eventTime: microTime(nowMs),
        reportingController: `etcd-ts.dev/${fieldManager}`,
        reportingInstance: this.#pod.slice(0, 128),
        type,
        reason,
        action: reason,
        note,
        regarding: { apiVersion, kind, namespace, name, uid },
      } as KubernetesObject);
    } catch (error) {
      this.#series.delete(key);
      this.#log.warn('event not written', { reason, error });
    }
  }

  async #countUp(series: Series, name: ObjectName, nowMs: number): Promise<void> {
    series.count += 1;
    if (nowMs - series.writtenMs < SERIES_WRITE_MS && series.count > 2) return;
    series.writtenMs = nowMs;
    const patch = { series: { count: series.count, lastObservedTime: microTime(nowMs) } };
    await this.#client.mergePatch(resources.event, name, patch);
  }

  #remember(key: string, series: Series): void {
    this.#series.delete(key);
    this.#series.set(key, series);
    const [oldest] = this.#series.keys();
    if (this.#series.size > SERIES_MAX && oldest !== undefined) this.#series.delete(oldest);
  }
}
