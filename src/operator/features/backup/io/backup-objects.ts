import type { KubernetesObject, V1Job, V1Pod } from '@kubernetes/client-node';
import type { EtcdBackup } from '../../../api/backup/etcd-backup.ts';
import type { EtcdBackupSchedule } from '../../../api/backup/etcd-backup-schedule.ts';
import {
  hasStatus,
  ignoring,
  KubernetesError,
} from '../../../kubernetes-client/kubernetes-client.ts';
import type { NamespacedClient } from '../../../kubernetes-client/namespaced-client.ts';
import { replacingPatch } from '../../../kubernetes-client/replacing-patch.ts';
import {
  matching,
  type Resource,
  resourceOf,
  resources,
} from '../../../kubernetes-client/resources.ts';
import { contentHash } from '../../../resources/content-hash.ts';
import { createdMs } from '../../../resources/labels.ts';
import { exitCodeBehindSidecar } from '../backup-pod.ts';
import type { BackupCaches } from './backup-caches.ts';

/**
 * The objects of one namespace's backups. Every write needs the lease, and its result reaches the
 * caches, so that the next reconcile pass sees it.
 */
export class BackupObjects {
  readonly client: NamespacedClient;
  readonly #caches: BackupCaches;
  readonly #assertMayAct: () => void;

  constructor(client: NamespacedClient, caches: BackupCaches, assertMayAct: () => void) {
    this.client = client;
    this.#caches = caches;
    this.#assertMayAct = assertMayAct;
  }

  /**
   * Returns all cached objects of this kind in the namespace or, with `clusterName`, only those
   * that refer to that cluster.
   */
  all(resource: Resource, clusterName?: string): readonly KubernetesObject[] {
    const [cache, { namespace }] = [this.#caches.of(resource), this.client];
    if (clusterName === undefined) return cache?.inNamespace(namespace) ?? [];
    return cache?.ofCluster(`${namespace}/${clusterName}`) ?? [];
  }

  cached(resource: Resource, name: string): KubernetesObject | undefined {
    return this.#caches.of(resource)?.get(this.client.namespace, name);
  }

  /** Falls back to a live read: the caches lack unrelated objects, and may lag. */
  async find<T extends KubernetesObject>(resource: Resource, name: string): Promise<T | undefined> {
    const cached = this.cached(resource, name) as T | undefined;
    return cached ?? (await this.client.get<T>(resource, this.#named(name)));
  }

  /** Returns the Job's pods, oldest first. */
  async podsOf({ metadata }: V1Job): Promise<readonly V1Pod[]> {
    const selector = matching({ 'batch.kubernetes.io/job-name': metadata?.name ?? '' });
    const { items } = await this.client.list<V1Pod>(resources.pod, this.client.namespace, selector);
    return items.toSorted((a, b) => createdMs(a) - createdMs(b));
  }

  /**
   * Makes kubelet fail the pods that a sidecar keeps running after a failed attempt, so that their
   * Job tries again. If the patch is refused, the next pass repeats it, until the Job's own
   * deadline.
   */
  async endFailedAttempts(pods: readonly V1Pod[]): Promise<void> {
    const spec = { activeDeadlineSeconds: 1 };
    for (const pod of pods) {
      if (!exitCodeBehindSidecar(pod) || pod.spec?.activeDeadlineSeconds === 1) continue;
      const { name = '', uid } = pod.metadata ?? {};
      await this.patch(resources.pod, name, { metadata: { uid }, spec }).catch((error: unknown) => {
        if (!(error instanceof KubernetesError)) throw error;
      });
    }
  }

  /**
   * Resolves to undefined if the object exists. Another operator pod may have just created it,
   * which the next pass checks.
   */
  create<T extends KubernetesObject>(resource: Resource, object: T): Promise<T | undefined> {
    return this.#write(resource, () => this.client.create(resource, object)).catch(ignoring(409));
  }

  /** The UID of `present` keeps the API server from changing another object of this name. */
  apply<T extends KubernetesObject>(resource: Resource, wanted: T, present?: T): Promise<T> {
    const metadata = { ...wanted.metadata, ...(present && { uid: present.metadata?.uid ?? '' }) };
    return this.#write(resource, () => this.client.apply(resource, { ...wanted, metadata }));
  }

  patch(resource: Resource, name: string, patch: object, subresource = '') {
    const at = this.#named(name);
    return this.#write(resource, () => this.client.mergePatch(resource, at, patch, subresource));
  }

  async delete(resource: Resource, name: string, uid: string): Promise<void> {
    this.#assertMayAct();
    const left = await this.client.delete(resource, this.#named(name), { uid });
    if (left === undefined) this.#caches.of(resource)?.remove(this.client.namespace, name, uid);
    else this.#caches.of(resource)?.put(left);
  }

  /**
   * Returns false if the object was deleted or changed meanwhile. The resource version guards
   * against writing to another object of the same name.
   */
  async writeStatus(subject: EtcdBackup | EtcdBackupSchedule, status: object): Promise<boolean> {
    if (contentHash(subject.status) === contentHash(status)) return true;
    const { name, resourceVersion } = subject.metadata;
    const patch = { metadata: { resourceVersion }, status: replacingPatch(subject.status, status) };
    const write = this.patch(resourceOf(subject.kind), name, patch, 'status');
    return (await write.catch(ignoring(404, 409))) !== undefined;
  }

  async #write<T extends KubernetesObject>(resource: Resource, call: () => Promise<T>): Promise<T> {
    this.#assertMayAct();
    const written = await call();
    this.#caches.of(resource)?.put(written);
    return written;
  }

  #named(name: string) {
    return { namespace: this.client.namespace, name };
  }
}

/** The API server's message if it has rejected a request. Any other error is thrown again. */
export function refusalOf(error: unknown): string {
  if (hasStatus(error, 400, 403, 422)) return (error as KubernetesError).message;
  throw error;
}
