import type { KubernetesObject } from '@kubernetes/client-node';
import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { type ApiVerbs, KubernetesError } from '../kubernetes-client/kubernetes-client.ts';
import { type Resource, type Selector } from '../kubernetes-client/resources.ts';
import { ObjectCache, type ObjectChange } from './object-cache.ts';

export type ListWatchClient = ApiVerbs<'list' | 'watch'>;

export type InformerOptions = {
  readonly resource: Resource;
  /** Empty: all namespaces. */
  readonly namespaces: readonly string[];
  readonly labelSelector: Selector;
  /** An optional informer that lacks permission stays empty (`isAllowed`) and blocks nothing. */
  readonly isOptional: boolean;
};

/** The back-off after an error; it doubles up to `longest`. */
const RETRY_MS = { first: 200, longest: 10_000 };
/** A source that has run this long resets its back-off. */
const STEADY_MS = 10_000;
/** The retry interval after a refusal, since permissions change and namespaces come back. */
const REFUSED_RETRY_MS = 30_000;

type Source = { readonly namespace: string; isSynced: boolean; isRefused: boolean };

/**
 * Keeps an ObjectCache in sync with the API server: list, watch from the list's version until the
 * watch ends, repeat. Relisting repairs every watch problem (a lost event, an expired version, a
 * store restored to an earlier revision), and watches time out, so no such problem lasts. Errors
 * are retried indefinitely with a bounded back-off. Each watched namespace is an independent
 * source, so a deleted or forbidden one does not block the others.
 */
export class Informer<T extends KubernetesObject> {
  readonly cache: ObjectCache<T>;
  readonly #options: InformerOptions;
  readonly #client: ListWatchClient;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #sources: readonly Source[];
  #onSynced: () => void = () => {};

  constructor(
    options: InformerOptions,
    client: ListWatchClient,
    clock: Clock,
    log: Log,
    onChange: (change: ObjectChange<T>) => void,
  ) {
    this.#options = options;
    this.#client = client;
    this.#clock = clock;
    this.#log = log;
    const namespaces = options.namespaces.length === 0 ? [''] : options.namespaces;
    this.#sources = (options.resource.isNamespaced ? namespaces : ['']).map((namespace) => ({
      namespace,
      isSynced: false,
      isRefused: false,
    }));
    this.cache = new ObjectCache<T>((change) => {
      try {
        onChange(change);
      } catch (error) {
        // One object must not end the list or watch that all namespaces share.
        const { namespace, name } = (change.after ?? change.before)?.metadata ?? {};
        log.error('could not handle a change', {
          kind: options.resource.kind,
          namespace,
          name,
          error,
        });
      }
    });
  }

  /** Whether every source has been listed once, or is forbidden and dispensable. */
  get isSynced(): boolean {
    return this.#sources.every((source) => source.isSynced || this.#isDispensable(source));
  }

  get isAllowed(): boolean {
    return this.#sources.every(({ isSynced }) => isSynced);
  }

  /** At least one namespace is known. */
  get hasSource(): boolean {
    return this.#sources.some(({ isSynced }) => isSynced);
  }

  /** Whether the cache is complete for this namespace. */
  knows(namespace: string): boolean {
    return this.#sources.some(
      (source) => source.isSynced && (source.namespace === '' || source.namespace === namespace),
    );
  }

  /** The API server has refused to show this namespace. */
  isRefused(namespace: string): boolean {
    return this.#sources.some(
      (source) => source.isRefused && (source.namespace === '' || source.namespace === namespace),
    );
  }

  /** Starts all sources and resolves when they are synced. `onSource` is called for each. */
  start(signal: AbortSignal, onSource: () => void = () => {}): Promise<void> {
    const synced = new Promise<void>((resolve) => {
      this.#onSynced = () => {
        if (this.isSynced) resolve();
        onSource();
      };
    });
    // Each source ends with the signal and reports its own errors.
    for (const source of this.#sources) void this.#follow(source, signal);
    return synced;
  }

  async #follow(source: Source, signal: AbortSignal): Promise<void> {
    let waitMs = RETRY_MS.first;
    while (!signal.aborted) {
      const startedMs = this.#clock.monotonicMs();
      try {
        await this.#listAndWatch(source, signal);
      } catch (error) {
        if (signal.aborted) return;
        this.#failed(source, error);
      }
      if (this.#clock.monotonicMs() - startedMs >= STEADY_MS) waitMs = RETRY_MS.first;
      // Pause after a clean end too, in case the server ends every watch immediately.
      const pauseMs = this.#isDispensable(source) ? REFUSED_RETRY_MS : waitMs;
      waitMs = Math.min(2 * waitMs, RETRY_MS.longest);
      await this.#clock.after(pauseMs, signal).catch(() => undefined);
    }
  }

  /** Returns when a new list is needed; throws on errors. */
  async #listAndWatch(source: Source, signal: AbortSignal): Promise<void> {
    const { resource, labelSelector } = this.#options;
    const { namespace } = source;
    const since = this.cache.moment;
    const keep = (item: T): T => this.cache.lean(item);
    const list = await this.#client.list<T>(resource, namespace, labelSelector, signal, keep);
    this.cache.replaceAll(list.items, list.resourceVersion, since, namespace);
    const isNews = !source.isSynced;
    source.isSynced = true;
    source.isRefused = false;
    if (isNews) this.#onSynced();
    const version = list.resourceVersion;
    const events = this.#client.watch<T>(resource, namespace, labelSelector, version, signal);
    for await (const event of events) {
      if (event.type === 'ERROR') throw watchError(event.object);
      this.#take(event.type, event.object);
    }
  }

  #take(type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'BOOKMARK', object: T): void {
    if (type === 'BOOKMARK') return;
    const { namespace = '', name = '', uid = '', resourceVersion } = object.metadata ?? {};
    if (type === 'DELETED') this.cache.remove(namespace, name, uid, resourceVersion);
    else this.cache.put(object);
  }

  #failed(source: Source, error: unknown): void {
    const { resource } = this.#options;
    const status = error instanceof KubernetesError ? error.status : 0;
    const facts = { resource: resource.plural, namespace: source.namespace, error };
    if (status === 410) {
      this.#log.debug('the watch has expired; listing again', facts);
      return;
    }
    if (status !== 403 && status !== 404) {
      this.#log.warn('list or watch failed; trying again', facts);
      return;
    }
    if (!source.isRefused) this.#log.warn('the API server refuses to list this resource', facts);
    const isNews = !source.isRefused || source.isSynced;
    source.isRefused = true;
    source.isSynced = false;
    if (isNews) this.#onSynced();
  }

  /** A forbidden source is dispensable if it is optional or one of several namespaces. */
  #isDispensable({ isRefused, namespace }: Source): boolean {
    return isRefused && (this.#options.isOptional || namespace !== '');
  }
}

function watchError(status: { readonly code?: number; message?: string }): KubernetesError {
  return new KubernetesError(status.code ?? 0, '', status.message ?? 'the watch reported an error');
}
