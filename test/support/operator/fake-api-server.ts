/**
 * An in-memory Kubernetes API server with the features that the operator uses: versions, UIDs,
 * selectors and watches. api-server-contract.ts checks it against a real one.
 */
import type { KubernetesObject } from '@kubernetes/client-node';
import { trimOversize } from '../../../src/operator/api/oversize.ts';
import {
  type DeleteOptions,
  KubernetesError,
  type ObjectList,
  type WatchEvent,
} from '../../../src/operator/kubernetes-client/kubernetes-client.ts';
import {
  type ObjectName,
  objectPath,
  type Resource,
} from '../../../src/operator/kubernetes-client/resources.ts';
import { permissionsOf } from '../../../tools/chart-rights.ts';
import { groupOf, ownerRights } from './owner-rights.ts';

let chartRights: ReadonlySet<string> | undefined;

type Fields = Record<string, unknown>;
export type JsonPatch = readonly {
  readonly op: 'test' | 'replace' | 'remove';
  readonly path: string;
  readonly value?: unknown;
}[];
type Change = {
  readonly resource: Resource;
  readonly version: number;
  readonly before: KubernetesObject | undefined;
  readonly after: KubernetesObject | undefined;
};
type Listener = {
  readonly resource: Resource;
  readonly namespace: string;
  readonly selector: string;
  readonly tell: (event: WatchEvent<KubernetesObject>) => void;
};

export class FakeApiServer {
  readonly objects = new Map<string, KubernetesObject>();
  /** Every write as `verb Kind name`; a status is the verb `status`. */
  readonly writes: string[] = [];
  readonly notes: { readonly reason: string; readonly note: string }[] = [];
  /** If set, watches are accepted but deliver no events. */
  isMute = false;
  /** Called before each write is processed; throws to refuse it. */
  refuse: ((write: string) => void) | undefined;
  /** Called before a single object is answered; throws to refuse it. */
  refuseGet: ((resource: Resource, name: ObjectName) => void) | undefined;
  /** Called with each list before it is answered; throws to refuse it. */
  refuseList: ((resource: Resource, namespace: string) => void) | undefined;
  version = 1;
  #uids = 0;
  readonly #listeners = new Set<Listener>();
  /** Past changes, replayed to watches that start at an older version. */
  readonly #history: Change[] = [];

  async list<T extends KubernetesObject>(
    resource: Resource,
    namespace: string,
    selector: string | { readonly fields: string },
    _signal?: AbortSignal,
    keep = (item: T): T | undefined => item,
  ): Promise<ObjectList<T>> {
    this.refuseList?.(resource, namespace);
    // Only events are selected by fields, and they are not stored.
    const items = [...this.objects.values()].filter(
      (object) =>
        typeof selector === 'string' && isSelected({ resource, namespace, selector }, object),
    );
    const kept = (structuredClone(items) as T[]).flatMap((item) => keep(trimOversize(item)) ?? []);
    return { items: kept, resourceVersion: String(this.version) };
  }

  async *watch<T extends KubernetesObject>(
    resource: Resource,
    namespace: string,
    selector: string,
    since: string,
    signal: AbortSignal,
  ): AsyncGenerator<WatchEvent<T>> {
    const waiting: WatchEvent<KubernetesObject>[] = [];
    let wake = (): void => {};
    const tell = (event: WatchEvent<KubernetesObject>): void => {
      waiting.push(event);
      wake();
    };
    const listener = { resource, namespace, selector, tell };
    this.#listeners.add(listener);
    for (const change of this.#history)
      if (change.version > Number(since)) tellOf(listener, change);
    signal.addEventListener('abort', () => wake());
    try {
      while (!signal.aborted) {
        const event = waiting.shift();
        if (event !== undefined) yield event as WatchEvent<T>;
        else await new Promise<void>((resolve) => (wake = resolve));
      }
    } finally {
      this.#listeners.delete(listener);
    }
  }

  async get<T extends KubernetesObject>(resource: Resource, name: ObjectName) {
    this.refuseGet?.(resource, name);
    return structuredClone(this.objects.get(objectPath(resource, name))) as T | undefined;
  }

  /** Server-side apply by a single manager: our fields become as written, others stay. */
  async apply<T extends KubernetesObject>(resource: Resource, object: T): Promise<T> {
    const { namespace = '', name = '', uid } = object.metadata ?? {};
    this.#arrived(`apply ${resource.kind} ${name}`);
    const present = this.objects.get(objectPath(resource, { namespace, name }));
    if (uid !== undefined && present === undefined) throw conflict('uid');
    if (present !== undefined) assertVersion(object.metadata?.resourceVersion, present);
    if (uid !== undefined) assertUid(uid, present);
    return this.#stored(resource, merged(present ?? {}, object));
  }

  async mergePatch<T extends KubernetesObject>(
    resource: Resource,
    name: ObjectName,
    patch: object,
    subresource = '',
  ): Promise<T> {
    this.#arrived(`${subresource === '' ? 'patch' : subresource} ${resource.kind} ${name.name}`);
    const present = this.#present(resource, name);
    const { metadata } = patch as KubernetesObject;
    assertVersion(metadata?.resourceVersion, present);
    if (subresource === 'status') {
      // A status patch changes only the status, and its UID is ignored.
      const { status } = patch as Fields;
      return this.#stored(resource, merged(present, { status }));
    }
    if (metadata?.uid !== undefined) assertUid(metadata.uid, present);
    return this.#stored(resource, merged(present, patch));
  }

  async jsonPatch<T extends KubernetesObject>(
    resource: Resource,
    name: ObjectName,
    patch: readonly object[],
  ): Promise<T> {
    this.#arrived(`json ${resource.kind} ${name.name}`);
    const present = this.#present(resource, name);
    for (const step of patch as JsonPatch) changeField(present, step);
    assertVersion(present.metadata?.resourceVersion, this.#present(resource, name));
    return this.#stored(resource, present);
  }

  async delete<T extends KubernetesObject>(
    resource: Resource,
    name: ObjectName,
    { uid, resourceVersion }: DeleteOptions,
  ): Promise<T | undefined> {
    this.#arrived(`delete ${resource.kind} ${name.name}`);
    const present = this.objects.get(objectPath(resource, name));
    if (present !== undefined) assertVersion(resourceVersion, present);
    if (present?.metadata?.uid !== uid) return undefined;
    this.remove(resource, name);
    return undefined;
  }

  /** Events are recorded but not stored. */
  async create<T extends KubernetesObject>(
    resource: Resource,
    object: T,
    _?: AbortSignal,
    { dryRun }: { readonly dryRun?: 'All' } = {},
  ): Promise<T> {
    if (resource.kind !== 'Event') {
      const { namespace = '', name = '' } = object.metadata ?? {};
      this.refuse?.(`create ${resource.kind} ${name}`);
      if (this.objects.has(objectPath(resource, { namespace, name }))) {
        throw new KubernetesError(409, 'AlreadyExists', `${name} already exists`);
      }
      return dryRun ? object : this.#stored(resource, object);
    }
    const { reason = '', note = '' } = object as { reason?: string; note?: string };
    this.notes.push({ reason, note });
    return object;
  }

  /** Creates or replaces an object, as a user or another controller would. */
  store<T extends KubernetesObject>(resource: Resource, object: T): KubernetesObject {
    const { namespace = '', name = '' } = object.metadata ?? {};
    const path = objectPath(resource, { namespace, name });
    const before = this.objects.get(path);
    this.version += 1;
    this.#uids += 1;
    const metadata = {
      ...object.metadata,
      uid: before?.metadata?.uid ?? object.metadata?.uid ?? `uid-${this.#uids}`,
      resourceVersion: String(this.version),
    };
    const { apiVersion, kind } = resource;
    const after = { ...object, apiVersion, kind, metadata };
    this.objects.set(path, after);
    this.#publish(resource, before, after);
    return after;
  }

  remove(resource: Resource, name: ObjectName): void {
    const path = objectPath(resource, name);
    const before = this.objects.get(path);
    if (before === undefined) return;
    this.version += 1;
    this.objects.delete(path);
    this.#publish(resource, before, undefined);
  }

  /** A label with the value undefined is taken off. */
  label(resource: Resource, name: ObjectName, labels: Record<string, string | undefined>): void {
    const present = this.#present(resource, name);
    const entries = Object.entries({ ...present.metadata?.labels, ...labels });
    const left = Object.fromEntries(entries.filter(([, value]) => value !== undefined));
    const metadata = { ...present.metadata, labels: left as Record<string, string> };
    this.store(resource, { ...present, metadata });
  }

  #present(resource: Resource, name: ObjectName): KubernetesObject {
    const present = this.objects.get(objectPath(resource, name));
    if (present === undefined) throw new KubernetesError(404, 'NotFound', `no ${name.name}`);
    return structuredClone(present);
  }

  #arrived(write: string): void {
    this.writes.push(write);
    this.refuse?.(write);
  }

  /** Refuses a change of owners for which the chart's role lacks a right, as OpenShift does. */
  #stored<T extends KubernetesObject>(resource: Resource, object: KubernetesObject): T {
    const { namespace = '', name = '' } = object.metadata ?? {};
    const before = this.objects.get(objectPath(resource, { namespace, name }));
    const needed = ownerRights(
      `${groupOf(resource.apiVersion)}/${resource.plural}`,
      before,
      object,
    );
    const lacking = needed.find((right) => !(chartRights ??= permissionsOf()).has(right));
    if (lacking) throw new KubernetesError(403, 'Forbidden', `setting owners needs ${lacking}`);
    return structuredClone(this.store(resource, object)) as T;
  }

  #publish(
    resource: Resource,
    before: KubernetesObject | undefined,
    after: KubernetesObject | undefined,
  ): void {
    if (this.isMute) return;
    const change = { resource, version: this.version, before, after };
    this.#history.push(change);
    for (const listener of this.#listeners) tellOf(listener, change);
  }
}

/** An object that a selector stops matching is DELETED to its watch, with the new version. */
function tellOf(listener: Listener, { resource, version, before, after }: Change): void {
  if (listener.resource.plural !== resource.plural) return;
  const was = before !== undefined && isSelected(listener, before);
  const is = after !== undefined && isSelected(listener, after);
  if (is) {
    listener.tell({ type: was ? 'MODIFIED' : 'ADDED', object: structuredClone(after) });
  } else if (was) {
    const metadata = { ...before.metadata, resourceVersion: String(version) };
    listener.tell({ type: 'DELETED', object: structuredClone({ ...before, metadata }) });
  }
}

function isSelected(
  { resource, namespace, selector }: Omit<Listener, 'tell'>,
  { kind, metadata }: KubernetesObject,
): boolean {
  if (kind !== resource.kind) return false;
  if (namespace !== '' && metadata?.namespace !== namespace) return false;
  return selector.split(',').every((term) => {
    if (term.startsWith('!')) return metadata?.labels?.[term.slice(1)] === undefined;
    const [key = '', value] = term.split('=');
    const label = metadata?.labels?.[key];
    return key === '' || (label !== undefined && (value === undefined || value === label));
  });
}

/** The subset of RFC 6902 that the operator uses. `test` operations are ignored. */
function changeField(object: object, { op, path, value }: JsonPatch[number]): void {
  const keys = path.split('/').slice(1);
  const last = keys.pop()?.replace('~1', '/') ?? '';
  const holder = keys.reduce<unknown>((at, key) => (at as Fields)[key], object) as Fields;
  if (op === 'replace') holder[last] = value;
  if (op === 'remove' && Array.isArray(holder)) holder.splice(Number(last), 1);
}

/** RFC 7396; null takes a field away. */
export function merged(target: object, patch: object): Fields {
  const result: Fields = { ...target };
  for (const [key, value] of Object.entries(patch)) {
    if (value === null) delete result[key];
    else if (typeof value === 'object' && !Array.isArray(value)) {
      result[key] = merged((result[key] as object | undefined) ?? {}, value as object);
    } else if (value !== undefined) result[key] = value;
  }
  return result;
}

function assertVersion(version: string | undefined, present: KubernetesObject): void {
  if (version !== undefined && version !== present.metadata?.resourceVersion)
    throw conflict('resourceVersion');
}

function assertUid(uid: string, present: KubernetesObject | undefined): void {
  if (uid === present?.metadata?.uid) return;
  throw new KubernetesError(422, 'Invalid', 'metadata.uid: field is immutable');
}

function conflict(field: string): KubernetesError {
  return new KubernetesError(409, 'Conflict', `${field} does not match`);
}
