import type { KubernetesObject } from '@kubernetes/client-node';
import { labelKeys } from '../resources/labels.ts';
import { CacheBudget, cachedBytes } from './cache-budget.ts';

/** What happened to one object; `before` is undefined for a new object. */
export type ObjectChange<T> = {
  readonly before: T | undefined;
  /** Undefined if the object is gone, or no longer matches the selector. */
  readonly after: T | undefined;
};

/** How many deleted objects are remembered, so that a late response cannot bring them back. */
const DEPARTED_MAX = 4_096;

/** `learnedAt` is the cache's own sequence number for the update. */
type Known<T> = { readonly object: T; readonly learnedAt: number };
/** `version` is undefined if the response to our own delete confirmed the deletion. */
type Departed = { readonly version: bigint | undefined; readonly learnedAt: number };

/**
 * The newest known state of all objects of one kind, from three racing sources: lists, watch events
 * and responses to our own writes. Events and responses never move an object to an older version,
 * so our writes are visible as soon as they are answered.
 *
 * A list overrides everything learned before it was requested, even with an older version or by
 * omitting an object, because the control plane's store may have been restored to an earlier
 * revision. Only updates that arrived while the list was in flight are compared by version.
 *
 * A namespace that exceeds the budget is evicted until a list has room for it. Reading it throws
 * meanwhile, so that a running reconcile pass cannot mistake its objects for deleted.
 */
export class ObjectCache<T extends KubernetesObject> {
  readonly #objects = new Map<string, Known<T>>();
  /** The objects of each namespace, and of each cluster as `namespace/name`. */
  readonly #groups = new Map<string, Set<string>>();
  readonly #departed = new Map<string, Departed>();
  readonly #onChange: (change: ObjectChange<T>) => void;
  readonly #budget: CacheBudget;
  readonly #onEviction: (namespace: string) => void;
  /** For each evicted namespace, the last moment at which one of its objects was discarded. */
  readonly #evicted = new Map<string, number>();
  #events = 0;

  /** `onEviction` is called when a namespace is evicted, and when it is cached again. */
  constructor(
    onChange: (change: ObjectChange<T>) => void,
    budget = new CacheBudget(),
    onEviction: (namespace: string) => void = () => {},
  ) {
    this.#onChange = onChange;
    this.#budget = budget;
    this.#onEviction = onEviction;
  }

  /** Whether the namespace is evicted. With '', whether any namespace is. */
  isEvicted(namespace: string): boolean {
    return namespace === '' ? this.#evicted.size > 0 : this.#evicted.has(namespace);
  }

  /** Forgets a namespace's objects without reporting them as deleted. */
  evict(namespace: string): void {
    const isNewEviction = !this.#evicted.has(namespace);
    this.#events += 1;
    this.#evicted.set(namespace, this.#events);
    this.#budget.release(this, namespace);
    for (const key of this.#groups.get(namespace) ?? []) this.#index(key, undefined);
    if (isNewEviction) this.#onEviction(namespace);
  }

  /** Read this before requesting a list, and pass it to `replaceAll` with the response. */
  get moment(): number {
    return this.#events;
  }

  get(namespace: string, name: string): T | undefined {
    this.#assertKnown(namespace);
    return this.#objects.get(`${namespace}/${name}`)?.object;
  }

  *values(): Iterable<T> {
    for (const { object } of this.#objects.values()) yield object;
  }

  /** Each `namespace/name` for which `ofCluster` finds something. */
  clusters(): readonly string[] {
    return [...this.#groups.keys()].filter((group) => group.includes('/'));
  }

  inNamespace(namespace: string): readonly T[] {
    return this.ofCluster(namespace);
  }

  /** The objects that refer to the cluster `namespace/name`, or else have its label. */
  ofCluster(group: string): readonly T[] {
    this.#assertKnown(group.split('/', 1)[0] ?? '');
    return [...(this.#groups.get(group) ?? [])].flatMap(
      (key) => this.#objects.get(key)?.object ?? [],
    );
  }

  /**
   * The cached copy if the object is unchanged, so that a list does not keep every object in memory
   * twice. Otherwise the object without its managedFields, which are large and unused.
   */
  lean(object: T): T {
    const known = this.#objects.get(nameOf(object).join('/'))?.object;
    const { metadata = {} } = object;
    const { uid, resourceVersion } = known?.metadata ?? {};
    if (known && uid === metadata.uid && resourceVersion === metadata.resourceVersion) return known;
    delete metadata.managedFields;
    return object;
  }

  /** Stores an object from a watch event or from the response to a write. */
  put(object: T): void {
    const [namespace] = nameOf(object);
    if (this.#evicted.has(namespace)) return this.evict(namespace);
    this.#storeIfNewer(object);
    this.#budget.enforce();
  }

  #storeIfNewer(object: T): void {
    const departed = this.#departed.get(uidOf(object));
    if (departed !== undefined) {
      // The same UID returns when a selected label is removed and added again.
      if (departed.version === undefined || versionOf(object) <= departed.version) return;
    }
    const before = this.get(...nameOf(object));
    if (before !== undefined && versionOf(object) < versionOf(before)) return;
    this.#store(object);
  }

  /**
   * Removes an object. `version` is that of a watch event, after which the object may return
   * because it only stopped matching the selector. Without a version the removal is permanent.
   */
  remove(namespace: string, name: string, uid: string, version?: string): void {
    if (this.#evicted.has(namespace)) return this.evict(namespace);
    const before = this.get(namespace, name);
    const at = version === undefined ? undefined : numberOf(version);
    const isNewer = before !== undefined && at !== undefined && versionOf(before) > at;
    if (isNewer && uidOf(before) === uid) return;
    this.#depart(uid, at);
    if (before === undefined || uidOf(before) !== uid) return;
    this.#set(`${namespace}/${name}`, undefined);
    this.#onChange({ before, after: undefined });
  }

  /**
   * Replaces the contents of one or all namespaces with a list. `since` is the moment when the list
   * was requested; later updates are kept if they are newer than the list. An evicted namespace is
   * cached again, unless one of its objects was discarded since then.
   */
  replaceAll(
    items: readonly T[],
    resourceVersion: string,
    since = this.moment,
    namespace = '',
  ): void {
    const returning = [...this.#evicted]
      .filter(([name, at]) => at <= since && (namespace === '' || name === namespace))
      .map(([name]) => name);
    for (const name of returning) this.#evicted.delete(name);
    const listVersion = numberOf(resourceVersion);
    const listed = new Set(items.map((item) => nameOf(item).join('/')));
    for (const [key, { object, learnedAt }] of Array.from(this.#objects)) {
      if (listed.has(key)) continue;
      if (namespace !== '' && object.metadata?.namespace !== namespace) continue;
      if (learnedAt > since && versionOf(object) > listVersion) continue;
      this.#set(key, undefined);
      this.#depart(uidOf(object), listVersion);
      this.#onChange({ before: object, after: undefined });
    }
    for (const item of items) {
      if (this.#evicted.has(nameOf(item)[0])) continue;
      const known = this.#objects.get(nameOf(item).join('/'));
      const learnedAt = Math.max(
        known?.learnedAt ?? 0,
        this.#departed.get(uidOf(item))?.learnedAt ?? 0,
      );
      if (learnedAt > since) this.#storeIfNewer(item);
      else this.#store(item);
    }
    for (const name of returning) this.#onEviction(name);
    this.#budget.enforce();
  }

  #assertKnown(namespace: string): void {
    if (this.#evicted.has(namespace))
      throw new Error(
        `the objects of namespace ${namespace} do not fit into the operator's memory`,
      );
  }

  #store(object: T): void {
    const [namespace, name] = nameOf(object);
    const before = this.get(namespace, name);
    this.#departed.delete(uidOf(object));
    this.#events += 1;
    const after = this.lean(object);
    this.#set(`${namespace}/${name}`, { object: after, learnedAt: this.#events });
    if (before?.metadata?.resourceVersion !== after.metadata?.resourceVersion)
      this.#onChange({ before, after });
  }

  #set(key: string, known: Known<T> | undefined): void {
    const bytesOf = (entry?: Known<T>): number => (entry ? cachedBytes(entry.object) : 0);
    const [namespace = ''] = key.split('/', 1);
    this.#budget.charge(this, namespace, bytesOf(known) - bytesOf(this.#objects.get(key)));
    this.#index(key, known);
  }

  #index(key: string, known: Known<T> | undefined): void {
    const groups = groupsOf(known?.object);
    for (const name of groupsOf(this.#objects.get(key)?.object)) {
      const group = this.#groups.get(name);
      if (!groups.includes(name) && group?.delete(key) && group.size === 0)
        this.#groups.delete(name);
    }
    for (const name of groups)
      this.#groups.set(name, (this.#groups.get(name) ?? new Set<string>()).add(key));
    if (known === undefined) this.#objects.delete(key);
    else this.#objects.set(key, known);
  }

  #depart(uid: string, version: bigint | undefined): void {
    this.#events += 1;
    this.#departed.delete(uid);
    this.#departed.set(uid, { version, learnedAt: this.#events });
    const [oldest] = this.#departed.keys();
    if (this.#departed.size > DEPARTED_MAX && oldest !== undefined) this.#departed.delete(oldest);
  }
}

function groupsOf(object: KubernetesObject | undefined): readonly string[] {
  if (object === undefined) return [];
  const { namespace = '', labels } = object.metadata ?? {};
  const { spec } = object as { readonly spec?: { readonly clusterRef?: unknown } };
  const cluster = spec?.clusterRef ?? labels?.[labelKeys.cluster];
  return typeof cluster === 'string' ? [namespace, `${namespace}/${cluster}`] : [namespace];
}

function nameOf({ metadata }: KubernetesObject): readonly [namespace: string, name: string] {
  return [metadata?.namespace ?? '', metadata?.name ?? ''];
}

function uidOf({ metadata }: KubernetesObject): string {
  return metadata?.uid ?? '';
}

function versionOf({ metadata }: KubernetesObject): bigint {
  return numberOf(metadata?.resourceVersion ?? '');
}

/**
 * Resource versions are the store's revisions: ordered decimal numbers, as Kubernetes promises for
 * its own and for custom resources. Any other form counts as the oldest and thus never wins.
 */
function numberOf(resourceVersion: string): bigint {
  return /^\d+$/.test(resourceVersion) ? BigInt(resourceVersion) : 0n;
}

/**
 * Whether anything but the status has changed. The operator's own status writes must not wake it.
 */
export function hasNonStatusChange({ before, after }: ObjectChange<KubernetesObject>): boolean {
  if (before === undefined || after === undefined) return true;
  const facts = ({ metadata }: KubernetesObject): string =>
    JSON.stringify([
      metadata?.uid,
      metadata?.generation,
      metadata?.deletionTimestamp,
      metadata?.annotations,
    ]);
  return facts(before) !== facts(after);
}
