import { request as httpRequest, type IncomingMessage } from 'node:http';
import { Agent, request as httpsRequest, type RequestOptions } from 'node:https';
import type { KubeConfig, KubernetesObject } from '@kubernetes/client-node';
import { systemClock } from '../../base/clock.ts';
import { nameLookup } from '../../base/net/name-lookup.ts';
import { etcdTsVersion } from '../../version.ts';
import { requireUntrimmed, trimOversize } from '../api/oversize.ts';
import { fieldManager } from '../resources/names.ts';
import {
  collectionPath,
  type ObjectName,
  objectPath,
  type Resource,
  resources,
  type Selector,
} from './resources.ts';

/** An error from the API server, with its original message. */
export class KubernetesError extends Error {
  readonly status: number;
  /** The machine-readable reason, such as NotFound, AlreadyExists, Conflict or Expired. */
  readonly reason: string;
  /** How long a busy server has asked us to wait. */
  readonly retryAfterMs: number | undefined;

  constructor(status: number, reason: string, message: string, retryAfterMs?: number) {
    super(message);
    this.name = 'KubernetesError';
    this.status = status;
    this.reason = reason;
    this.retryAfterMs = retryAfterMs;
  }
}

/** A write was refused only because its object has `blockOwnerDeletion` set. */
export class OwnerRefusedError extends KubernetesError {}

class ResponseTooLarge extends Error {}
class NoAnswer extends Error {}

/** The timeout for reading one Secret. It is short because every reconcile pass reads Secrets. */
export const SECRET_READ_MS = 5_000;

/** A refusal that ends by itself, and so is reported neither in an event nor in the status. */
export class TooEarlyError extends KubernetesError {}

export function hasStatus(error: unknown, ...statuses: readonly number[]): boolean {
  return error instanceof KubernetesError && statuses.includes(error.status);
}

/** For a promise's `catch`: these statuses give undefined, and other errors are thrown again. */
export function ignoring(...statuses: readonly number[]) {
  return (error: unknown): undefined => {
    if (!hasStatus(error, ...statuses)) throw error;
  };
}

export type ObjectList<T> = { readonly items: readonly T[]; readonly resourceVersion: string };

export type WatchEvent<T> =
  | { readonly type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'BOOKMARK'; readonly object: T }
  | { readonly type: 'ERROR'; readonly object: { readonly code?: number; message?: string } };

export type DeleteOptions = {
  /** A precondition: the object must still have this UID. */
  readonly uid: string;
  /** Another precondition. With it, a conflict is an error. */
  readonly resourceVersion?: string | undefined;
};

/** A dry run passes validation, quotas and webhooks, and stores nothing. */
type WriteOptions = { readonly dryRun?: 'All' };

type Call = {
  readonly method: string;
  readonly path: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly body?: object;
  readonly responseBytesMax?: number;
  readonly contentType?: string;
  readonly signal?: AbortSignal | undefined;
};

type Page<T> = {
  readonly items?: readonly T[];
  readonly metadata?: { readonly resourceVersion?: string; readonly continue?: string };
};

/** The API server's address, and what a request needs to reach it. */
export type ApiRoute = Pick<KubeConfig, 'getCurrentCluster' | 'applyToHTTPSOptions'>;

export type KubernetesTimes = {
  /** The timeout of a call; the API server's own limit is a minute. */
  readonly callMs: number;
  /** A silent watch is ended after this time, because its connection may be dead. */
  readonly watchSilenceMs: number;
  /** How long the API server is asked to keep one watch open. */
  readonly watchMs: number;
};

const usualTimes: KubernetesTimes = { callMs: 30_000, watchSilenceMs: 120_000, watchMs: 600_000 };
/** A watch that the server has not closed this long after its timeout is considered dead. */
const WATCH_OVERTIME_MS = 60_000;
/** These bound the memory and the stall that one page of a list causes. */
const PAGE_MAX = { objects: 100, bytes: 2 * 1024 * 1024 };
/** The most retries of a read that the server answers with `Retry-After`, as in client-go. */
const RETRIES_MAX = 10;

/**
 * The API verbs that the operator needs, over plain JSON so that objects stay as received. Only a
 * huge spec is dropped (api/oversize.ts). The client library supplies address, trust and
 * credentials (kubeconfig, plugins, service account).
 */
export class KubernetesClient {
  readonly #kubeConfig: ApiRoute;
  readonly #times: KubernetesTimes;
  readonly #fieldManager: string;
  readonly #agent = new Agent({
    keepAlive: true,
    scheduling: 'fifo',
    // All workers read several objects at once. With fewer sockets, most reads would need a TLS
    // handshake.
    maxFreeSockets: 256,
    lookup: nameLookup.forSockets(),
  });

  constructor(kubeConfig: ApiRoute, times = usualTimes, manager: string = fieldManager) {
    this.#fieldManager = manager;
    this.#kubeConfig = kubeConfig;
    this.#times = times;
  }

  /** Returns the object, or undefined if it does not exist. */
  async get<T extends KubernetesObject>(
    resource: Resource,
    name: ObjectName,
    signal?: AbortSignal,
  ): Promise<T | undefined> {
    const call = { method: 'GET', path: objectPath(resource, name), signal };
    return await this.#retrying(() => this.#json<T>(call), signal).catch(ignoring(404));
  }

  /**
   * Lists all pages, by labels or by fields, and holds only what `keep` returns for each item. The
   * returned version includes every write acknowledged before the call.
   */
  async list<T extends KubernetesObject>(
    resource: Resource,
    namespace: string,
    selector: Selector | { readonly fields: Selector },
    signal?: AbortSignal,
    keep?: (item: T) => T | undefined,
  ): Promise<ObjectList<T>> {
    const path = collectionPath(resource, namespace);
    const terms =
      typeof selector === 'string'
        ? selector !== '' && { labelSelector: selector }
        : { fieldSelector: selector.fields };
    const items: T[] = [];
    // A function of its own, so that no parsed page is held while the next is awaited.
    const readPage = async (limit: number, token: string) => {
      const query = { limit: String(limit), ...terms, ...(token !== '' && { continue: token }) };
      // The API server limits the size of a single object, so a page of one has no limit here.
      // Refusing that page would end the list for all namespaces.
      const responseBytesMax = limit > 1 ? PAGE_MAX.bytes : Infinity;
      const text = await this.#text({ method: 'GET', path, query, signal, responseBytesMax });
      const page = JSON.parse(text) as Page<T>;
      for (const item of page.items ?? []) {
        const object = trimOversize(keptOf(resource, item));
        const kept = keep ? keep(object) : object;
        if (kept !== undefined) items.push(kept);
      }
      return { ...page.metadata, hasRoom: 2 * text.length < PAGE_MAX.bytes };
    };
    for (let limit = PAGE_MAX.objects, token = ''; ; ) {
      try {
        const page = await this.#retrying(() => readPage(limit, token), signal);
        if (!page.continue) return { items, resourceVersion: page.resourceVersion ?? '' };
        token = page.continue;
        if (page.hasRoom) limit = Math.min(2 * limit, PAGE_MAX.objects);
      } catch (error) {
        // The API server may not even finish reading a page of huge objects in time.
        const isTooMuch = error instanceof ResponseTooLarge || error instanceof NoAnswer;
        // A caller without a signal cannot stop the list, so it waits for only one timeout.
        const isLate = error instanceof NoAnswer && signal?.aborted !== false;
        if (!isTooMuch || isLate || limit === 1) throw error;
        limit = Math.ceil(limit / 10);
      }
    }
  }

  /**
   * Yields changes after `resourceVersion` until the API server or the signal ends the watch, or it
   * has long been silent. That is no error, since Kubernetes does not promise bookmarks. Throws if
   * the server does not respond, or does not end the watch in time.
   */
  async *watch<T extends KubernetesObject>(
    resource: Resource,
    namespace: string,
    labelSelector: Selector,
    resourceVersion: string,
    signal: AbortSignal,
  ): AsyncGenerator<WatchEvent<T>> {
    const { watchMs, watchSilenceMs, callMs } = this.#times;
    const whole = AbortSignal.any([signal, AbortSignal.timeout(watchMs + WATCH_OVERTIME_MS)]);
    const call: Call = {
      method: 'GET',
      path: collectionPath(resource, namespace),
      query: {
        watch: 'true',
        allowWatchBookmarks: 'true',
        timeoutSeconds: String(Math.ceil(watchMs / 1_000)),
        resourceVersion,
        ...(labelSelector !== '' && { labelSelector }),
      },
      signal: whole,
    };
    const response = await this.#send(call, AbortSignal.timeout(callMs));
    const silence = new Error('the watch is silent');
    response.setTimeout(watchSilenceMs, () => response.destroy(silence));
    try {
      for await (const line of linesOf(response)) yield eventOf<T>(resource, line);
    } catch (error) {
      if (error !== silence) throw error;
    }
  }

  /** Server-side apply: sets our fields, keeps other managers', and creates a missing object. */
  async apply<T extends KubernetesObject>(resource: Resource, object: T): Promise<T> {
    try {
      return await this.#apply(resource, object);
    } catch (error) {
      if (!hasStatus(error, 403) || !(await this.#isOwnerAtFault(resource, object))) throw error;
      const { status, reason, message } = error as KubernetesError;
      throw new OwnerRefusedError(status, reason, message);
    }
  }

  /**
   * All admission plugins refuse with the same code. A dry run without `blockOwnerDeletion` shows
   * whether that field is the cause.
   */
  async #isOwnerAtFault(resource: Resource, object: KubernetesObject): Promise<boolean> {
    const owners = object.metadata?.ownerReferences ?? [];
    if (!owners.some(({ blockOwnerDeletion }) => blockOwnerDeletion)) return false;
    const ownerReferences = owners.map((owner) => ({ ...owner, blockOwnerDeletion: false }));
    const unblocking = { ...object, metadata: { ...object.metadata, ownerReferences } };
    return await this.#apply(resource, unblocking, { dryRun: 'All' }).then(Boolean, () => false);
  }

  async #apply<T extends KubernetesObject>(
    resource: Resource,
    object: T,
    options: WriteOptions = {},
  ): Promise<T> {
    return await this.#json<T>({
      method: 'PATCH',
      path: objectPath(resource, nameOf(object)),
      query: { fieldManager: this.#fieldManager, force: 'true', ...options },
      body: object,
      contentType: 'application/apply-patch+yaml',
    });
  }

  /** A `metadata.uid` in the patch is a precondition. */
  mergePatch<T extends KubernetesObject>(
    resource: Resource,
    name: ObjectName,
    patch: object,
    subresource = '',
    options: WriteOptions = {},
  ): Promise<T> {
    const contentType = 'application/merge-patch+json';
    return this.#patch<T>(resource, name, patch, contentType, subresource, options);
  }

  jsonPatch<T extends KubernetesObject>(
    resource: Resource,
    name: ObjectName,
    patch: readonly object[],
    subresource = '',
    options: WriteOptions = {},
  ): Promise<T> {
    const contentType = 'application/json-patch+json';
    return this.#patch<T>(resource, name, patch, contentType, subresource, options);
  }

  async create<T extends KubernetesObject>(
    resource: Resource,
    object: T,
    signal?: AbortSignal,
    options: WriteOptions = {},
  ): Promise<T> {
    return await this.#json<T>({
      method: 'POST',
      path: collectionPath(resource, nameOf(object).namespace),
      query: { fieldManager: this.#fieldManager, fieldValidation: 'Strict', ...options },
      body: object,
      signal,
    });
  }

  /** Refused with Conflict when the object has changed since its resourceVersion. */
  async replace<T extends KubernetesObject>(
    resource: Resource,
    object: T,
    signal?: AbortSignal,
  ): Promise<T> {
    return await this.#json<T>({
      method: 'PUT',
      path: objectPath(resource, nameOf(object)),
      query: { fieldManager: this.#fieldManager },
      body: object,
      signal,
    });
  }

  /**
   * Returns the object if its deletion is pending (on a finalizer or a terminating pod). Returns
   * undefined if it is gone or has been replaced by another of the same name.
   */
  async delete<T extends KubernetesObject>(
    resource: Resource,
    name: ObjectName,
    { uid, resourceVersion }: DeleteOptions,
  ): Promise<T | undefined> {
    const answer = await this.#json<T>({
      method: 'DELETE',
      path: objectPath(resource, name),
      body: { propagationPolicy: 'Background', preconditions: { uid, resourceVersion } },
    }).catch(resourceVersion ? ignoring(404) : ignoring(404, 409));
    return answer?.kind === 'Status' ? undefined : answer;
  }

  /** A container's log. `query` has the fields of PodLogOptions, and must bound the size. */
  async log(pod: ObjectName, query: Readonly<Record<string, string>>): Promise<string> {
    const path = `${objectPath(resources.pod, pod)}/log`;
    return await this.#retrying(() => this.#text({ method: 'GET', path, query }));
  }

  /** The schemas in the OpenAPI document of an API group's version. */
  async schemas<T>(apiVersion: string, signal?: AbortSignal): Promise<readonly T[]> {
    const path = `/openapi/v3/apis/${apiVersion}`;
    const text = await this.#text({ method: 'GET', path, signal });
    const { components } = JSON.parse(text) as { components: { schemas: Record<string, T> } };
    return Object.values(components.schemas);
  }

  close(): void {
    this.#agent.destroy();
  }

  async #patch<T extends KubernetesObject>(
    resource: Resource,
    name: ObjectName,
    body: object,
    contentType: string,
    subresource: string,
    options: WriteOptions = {},
  ): Promise<T> {
    const path = objectPath(resource, name);
    return await this.#json<T>({
      method: 'PATCH',
      path: subresource === '' ? path : `${path}/${subresource}`,
      query: { fieldManager: this.#fieldManager, ...options },
      body,
      contentType,
    });
  }

  /**
   * Repeats a read if the server answers with `Retry-After`. A write is not repeated here: after
   * the wait it may no longer be needed, or the lease may be lost, so the next pass decides again.
   */
  async #retrying<T>(read: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    for (let retries = 0, waitedMs = 0; ; retries += 1) {
      try {
        return await read();
      } catch (error) {
        if (!(error instanceof KubernetesError) || error.retryAfterMs === undefined) throw error;
        waitedMs += error.retryAfterMs;
        if (retries === RETRIES_MAX || waitedMs > 2 * this.#times.callMs) throw error;
        await systemClock.after(error.retryAfterMs, signal).catch(() => Promise.reject(error));
      }
    }
  }

  async #json<T extends KubernetesObject>(call: Call): Promise<T> {
    return trimOversize(JSON.parse(await this.#text(call)) as T);
  }

  async #text(call: Call): Promise<string> {
    const limit = AbortSignal.timeout(this.#times.callMs);
    const signal = call.signal === undefined ? limit : AbortSignal.any([call.signal, limit]);
    return await textOf(await this.#send({ ...call, signal }, limit), call.responseBytesMax);
  }

  /** Returns a successful response with its body unread. Headers must arrive before `limit`. */
  async #send(call: Call, limit: AbortSignal): Promise<IncomingMessage> {
    const { callMs } = this.#times;
    const cluster = this.#kubeConfig.getCurrentCluster();
    if (cluster === null) throw new Error('the kubeconfig has no current cluster');
    const url = new URL(cluster.server.replace(/\/$/, '') + call.path);
    for (const [key, value] of Object.entries(call.query ?? {})) url.searchParams.set(key, value);
    const body = call.body === undefined ? undefined : JSON.stringify(requireUntrimmed(call.body));
    const options: RequestOptions = { method: call.method, signal: call.signal };
    // This may run a credentials plugin from the kubeconfig, which can hang.
    await inTime(this.#kubeConfig.applyToHTTPSOptions(options), limit, callMs);
    if (cluster.proxyUrl === undefined && url.protocol === 'https:') options.agent = this.#agent;
    options.headers = {
      ...(options.headers as Record<string, string> | undefined),
      accept: 'application/json',
      'user-agent': `${this.#fieldManager}/v${etcdTsVersion} (${process.platform}/${process.arch})`,
      ...(body !== undefined && {
        'content-type': call.contentType ?? 'application/json',
        'content-length': Buffer.byteLength(body),
      }),
    };
    const request = (url.protocol === 'https:' ? httpsRequest : httpRequest)(url, options);
    const head = new Promise<IncomingMessage>((resolve, reject) => {
      request.on('response', resolve);
      request.on('error', reject);
    });
    request.end(body);
    const response = await inTime(head, limit, callMs).catch((error: unknown) => {
      request.destroy();
      throw error;
    });
    const status = response.statusCode ?? 0;
    if (status >= 200 && status < 300) return response;
    throw errorOf(status, await textOf(response), retryAfterOf(response));
  }
}

function inTime<T>(work: Promise<T>, limit: AbortSignal, ms: number): Promise<T> {
  return new Promise((resolve, reject) => {
    const late = (): void => reject(new NoAnswer(`no answer from the API server within ${ms} ms`));
    limit.addEventListener('abort', late, { once: true });
    work.then(resolve, reject).finally(() => limit.removeEventListener('abort', late));
  });
}

/** As in client-go, `Retry-After` counts only with status 429 or a server error. */
function retryAfterOf({ statusCode = 0, headers }: IncomingMessage): number | undefined {
  const seconds = headers['retry-after'] ?? '';
  const isBusy = statusCode === 429 || statusCode >= 500;
  return isBusy && /^\d+$/.test(seconds) ? Number(seconds) * 1_000 : undefined;
}

function errorOf(status: number, body: string, retryAfterMs: number | undefined): KubernetesError {
  try {
    const { reason, message } = JSON.parse(body) as { reason?: string; message?: string };
    return new KubernetesError(status, reason ?? '', message ?? body, retryAfterMs);
  } catch {
    return new KubernetesError(status, '', `HTTP ${status}: ${body.slice(0, 500)}`, retryAfterMs);
  }
}

async function textOf(response: IncomingMessage, bytesMax = Infinity): Promise<string> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > bytesMax) throw new ResponseTooLarge();
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString('utf8');
}

async function* linesOf(response: IncomingMessage): AsyncGenerator<string> {
  const decoder = new TextDecoder();
  let rest = '';
  for await (const chunk of response) {
    const lines = (rest + decoder.decode(chunk as Buffer, { stream: true })).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) if (line !== '') yield line;
  }
}

function eventOf<T extends KubernetesObject>(resource: Resource, line: string): WatchEvent<T> {
  const event = JSON.parse(line) as WatchEvent<T>;
  if (event.type === 'ERROR') return event;
  const object = resource.trim ? keptOf(resource, event.object) : event.object;
  return { type: event.type, object: trimOversize(object) };
}

export function nameOf(object: KubernetesObject): ObjectName {
  return { namespace: object.metadata?.namespace ?? '', name: object.metadata?.name ?? '' };
}

/** Selects some of the client's methods, which a test or `etcd-ts up` may implement differently. */
export type ApiVerbs<Verb extends keyof KubernetesClient> = Pick<KubernetesClient, Verb>;

/** Adds the kind, which list items lack. */
function keptOf<T extends KubernetesObject>({ apiVersion, kind, trim }: Resource, object: T): T {
  return { ...((trim?.(object) as T | undefined) ?? object), apiVersion, kind };
}
