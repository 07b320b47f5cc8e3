import type { KubernetesObject } from '@kubernetes/client-node';
import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { CacheBudget, cachedBytes } from './cache-budget.ts';
import { type ApiVerbs, hasStatus, KubernetesError } from './kubernetes-client.ts';
import { ObjectCache, type ObjectChange } from './object-cache.ts';
import { type Resource, type Selector } from './resources.ts';

export type ListWatchClient = ApiVerbs<'list' | 'watch'>;

/** What the informers of one controller have in common. */
export type CachesOptions = {
  readonly client: ListWatchClient;
  readonly clock: Clock;
  readonly log: Log;
  /** The namespaces to watch. An empty list means all namespaces. */
  readonly namespaces: readonly string[];
  readonly budget?: CacheBudget | undefined;
  /** Called when a namespace is evicted from the cache, and when it is cached again. */
  readonly onEviction?: ((namespace: string) => void) | undefined;
};

type InformerOptions = CachesOptions & {
  readonly resource: Resource;
  readonly labelSelector: Selector;
  /** An optional informer that lacks permission stays empty (`isAllowed`) and blocks nothing. */
  readonly isOptional: boolean;
};

/** The back-off after an error; it doubles up to `longest`. */
const RETRY_MS = { first: 200, longest: 10_000 };
/** The back-off is reset once the list and watch of a namespace have run for this long. */
const STEADY_MS = 10_000;
/** The retry interval after a refusal, since permissions change and namespaces come back. */
const REFUSED_RETRY_MS = 30_000;
/** The longest `Retry-After` that is followed. */
const RETRY_AFTER_MS_MAX = 60_000;
/** As in client-go, a watch that ends this soon without an event is not resumed. */
const SHORT_WATCH_MS = 1_000;
/**
 * How often to list even if no watch has failed. After the control plane's store was restored, a
 * watch from a version that the store has yet to reach reports no error. It stays silent, and later
 * continues as if it had missed nothing.
 */
const RELIST_MS = { silent: 600_000, always: 3_600_000 };
/**
 * The pause before an evicted namespace is listed again, which is the only way to bring it back. No
 * watch runs during a list, so the pause grows with the duration of the list.
 */
const READMIT = { pauseMsMin: 60_000, timesListDuration: 20 };

/** Where the next watch begins. The times are monotonic. */
type Position = {
  version: string;
  heardMs: number;
  readonly listedMs: number;
  readonly readmitMs: number;
};

type Source = {
  readonly namespace: string;
  isSynced: boolean;
  isRefused: boolean;
  /** Where the next watch begins; undefined if a list is needed first. */
  position?: Position | undefined;
};

/**
 * Keeps an ObjectCache in sync with the API server, as client-go's reflector does: list, then
 * watch. A watch that ends or is throttled resumes at its last version, and any other failure leads
 * to a new list. Errors are retried indefinitely with a bounded back-off. Each watched namespace is
 * an independent source, so a deleted or forbidden one does not block the others.
 */
export class Informer<T extends KubernetesObject> {
  readonly cache: ObjectCache<T>;
  readonly #options: InformerOptions;
  readonly #clock: Clock;
  readonly #budget: CacheBudget;
  readonly #sources: readonly Source[];
  #onSynced: () => void = () => {};

  constructor(options: InformerOptions, onChange: (change: ObjectChange<T>) => void) {
    const { clock, log } = options;
    this.#options = options;
    this.#clock = clock;
    const namespaces = options.namespaces.length === 0 ? [''] : options.namespaces;
    this.#sources = (options.resource.isNamespaced ? namespaces : ['']).map((namespace) => ({
      namespace,
      isSynced: false,
      isRefused: false,
    }));
    const report = (change: ObjectChange<T>): void => {
      try {
        onChange(change);
      } catch (error) {
        // One object must not end the list or watch that all namespaces share.
        const { namespace, name } = (change.after ?? change.before)?.metadata ?? {};
        const { kind } = options.resource;
        log.error('could not handle a change', { kind, namespace, name, error });
      }
    };
    this.#budget = options.budget ?? new CacheBudget();
    this.cache = new ObjectCache(report, this.#budget, (namespace) => {
      const facts = { resource: options.resource.plural, namespace };
      if (!this.cache.isEvicted(namespace)) log.info('a namespace fits into memory again', facts);
      else log.error('a namespace is too large; delete objects or raise the memory limit', facts);
      options.onEviction?.(namespace);
    });
  }

  /**
   * Whether every source has been listed once, or is forbidden and may be skipped. A source is one
   * watched namespace, or all namespaces together.
   */
  get isSynced(): boolean {
    return this.#sources.every((source) => source.isSynced || this.#isDispensable(source));
  }

  get isAllowed(): boolean {
    return this.#sources.every(({ isSynced }) => isSynced);
  }

  /** Whether at least one source has been listed. */
  get hasSource(): boolean {
    return this.#sources.some(({ isSynced }) => isSynced);
  }

  /** Whether the cache is complete for this namespace. */
  knows(namespace: string): boolean {
    if (this.cache.isEvicted(namespace)) return false;
    return this.#sourcesOf(namespace).some(({ isSynced }) => isSynced);
  }

  /** The API server has refused to show this namespace. */
  isRefused(namespace: string): boolean {
    return this.#sourcesOf(namespace).some(({ isRefused }) => isRefused);
  }

  /** Starts all sources. `onSynced` is called when a source is first listed, or refused. */
  start(signal: AbortSignal, onSynced: () => void = () => {}): void {
    this.#onSynced = onSynced;
    // Each source ends with the signal and reports its own errors.
    for (const source of this.#sources) void this.#follow(source, signal);
  }

  #sourcesOf(namespace: string): readonly Source[] {
    return this.#sources.filter((one) => one.namespace === '' || one.namespace === namespace);
  }

  async #follow(source: Source, signal: AbortSignal): Promise<void> {
    let waitMs = RETRY_MS.first;
    while (!signal.aborted) {
      const startedMs = this.#clock.monotonicMs();
      let askedMs = 0;
      try {
        if (source.position === undefined || this.#isListDue(source, source.position))
          source.position = await this.#list(source, signal);
        await this.#watch(source, source.position, signal);
      } catch (error) {
        if (signal.aborted) return;
        if (!hasStatus(error, 429)) source.position = undefined;
        if (error instanceof KubernetesError)
          askedMs = Math.min(error.retryAfterMs ?? 0, RETRY_AFTER_MS_MAX);
        this.#failed(source, error);
      }
      if (this.#clock.monotonicMs() - startedMs >= STEADY_MS) waitMs = RETRY_MS.first;
      // Pause after a clean end too, in case the server ends every watch immediately.
      const pauseMs = this.#isDispensable(source) ? REFUSED_RETRY_MS : Math.max(waitMs, askedMs);
      waitMs = Math.min(2 * waitMs, RETRY_MS.longest);
      await this.#clock.after(pauseMs, signal).catch(() => undefined);
    }
  }

  #isListDue({ namespace }: Source, { heardMs, listedMs, readmitMs }: Position): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (this.cache.isEvicted(namespace) && nowMs >= readmitMs) return true;
    return nowMs - heardMs >= RELIST_MS.silent || nowMs - listedMs >= RELIST_MS.always;
  }

  async #list(source: Source, signal: AbortSignal): Promise<Position> {
    const startedMs = this.#clock.monotonicMs();
    const since = this.cache.moment;
    const { items, resourceVersion } = await this.#listWithinBudget(source, signal);
    this.cache.replaceAll(items, resourceVersion, since, source.namespace);
    const hasChanged = !source.isSynced;
    source.isSynced = true;
    source.isRefused = false;
    if (hasChanged) this.#onSynced();
    const nowMs = this.#clock.monotonicMs();
    const pauseMs = Math.max(READMIT.pauseMsMin, READMIT.timesListDuration * (nowMs - startedMs));
    return {
      version: resourceVersion,
      heardMs: nowMs,
      listedMs: nowMs,
      readmitMs: nowMs + pauseMs,
    };
  }

  /**
   * New objects are charged to the budget page by page, so a namespace that is too large is evicted
   * before the list is complete.
   */
  async #listWithinBudget(source: Source, signal: AbortSignal) {
    const { client, resource, labelSelector } = this.#options;
    const listed = new Map<string, T[] | 'evicted'>();
    const holder = {
      evict: (namespace: string): void => {
        listed.set(namespace, 'evicted');
        this.cache.evict(namespace);
      },
    };
    const hold = (item: T): undefined => {
      const namespace = item.metadata?.namespace ?? '';
      const items = listed.get(namespace) ?? [];
      if (items === 'evicted') return;
      const lean = this.cache.lean(item);
      items.push(lean);
      listed.set(namespace, items);
      if (lean !== item) return; // The cache has counted its own copy.
      this.#budget.charge(holder, namespace, cachedBytes(item));
      this.#budget.enforce();
    };
    try {
      const list = await client.list(resource, source.namespace, labelSelector, signal, hold);
      return { ...list, items: [...listed.values()].filter((items) => items !== 'evicted').flat() };
    } finally {
      for (const namespace of listed.keys()) this.#budget.release(holder, namespace);
    }
  }

  /** Moves the position along, until the watch ends or a list is due. */
  async #watch(source: Source, position: Position, signal: AbortSignal): Promise<void> {
    const { client, resource, labelSelector } = this.#options;
    const startedMs = this.#clock.monotonicMs();
    const { version } = position;
    const events = client.watch<T>(resource, source.namespace, labelSelector, version, signal);
    for await (const event of events) {
      if (event.type === 'ERROR') throw watchError(event.object);
      this.#take(event.type, event.object);
      position.version = event.object.metadata?.resourceVersion ?? position.version;
      position.heardMs = this.#clock.monotonicMs();
      if (this.#isListDue(source, position)) return;
    }
    const isShort = this.#clock.monotonicMs() - startedMs < SHORT_WATCH_MS;
    if (isShort && position.version === version) source.position = undefined;
  }

  #take(type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'BOOKMARK', object: T): void {
    if (type === 'BOOKMARK') return;
    const { namespace = '', name = '', uid = '', resourceVersion } = object.metadata ?? {};
    if (type === 'DELETED') this.cache.remove(namespace, name, uid, resourceVersion);
    else this.cache.put(object);
  }

  #failed(source: Source, error: unknown): void {
    const { resource, log } = this.#options;
    const facts = { resource: resource.plural, namespace: source.namespace, error };
    if (hasStatus(error, 410)) return log.debug('the watch has expired; listing again', facts);
    if (!hasStatus(error, 403, 404)) return log.warn('list or watch failed; trying again', facts);
    if (!source.isRefused) log.warn('the API server refuses to list this resource', facts);
    const hasChanged = !source.isRefused || source.isSynced;
    source.isRefused = true;
    source.isSynced = false;
    if (hasChanged) this.#onSynced();
  }

  /** A forbidden source is dispensable if it is optional or one of several namespaces. */
  #isDispensable({ isRefused, namespace }: Source): boolean {
    return isRefused && (this.#options.isOptional || namespace !== '');
  }
}

function watchError(status: { readonly code?: number; message?: string }): KubernetesError {
  return new KubernetesError(status.code ?? 0, '', status.message ?? 'the watch reported an error');
}
