import type { KubernetesObject } from '@kubernetes/client-node';
import { KubernetesError } from '../../../src/operator/kubernetes-client/kubernetes-client.ts';
import {
  collectionPath,
  resourceOf,
  resources,
} from '../../../src/operator/kubernetes-client/resources.ts';
import { FakeApiServer } from '../../support/operator/fake-api-server.ts';

const namespace = 'db';
const paths = new Map(
  Object.values(resources).map((one) => [one.kind, collectionPath(one, namespace)]),
);

/**
 * One namespace of a fake API server, with finalizers. The model reads it in every step, so the
 * calls are synchronous and copy nothing.
 */
export class NamespaceObjects<Stored extends KubernetesObject = KubernetesObject> {
  protected readonly server = Object.assign(new FakeApiServer(), { isMute: true });

  get<T extends KubernetesObject = Stored>(kind: string, name: string): T | undefined {
    return this.server.objects.get(`${paths.get(kind)}/${name}`) as T | undefined;
  }

  list<T extends KubernetesObject = Stored>(kind: string): T[] {
    return [...this.server.objects.values()].filter((one) => one.kind === kind) as T[];
  }

  /** The precondition of a write. */
  requireVersion(kind: string, name: string, version: string | undefined): void {
    const { resourceVersion = version } = this.get(kind, name)?.metadata ?? {};
    if (version !== undefined && version !== resourceVersion)
      throw new KubernetesError(409, 'Conflict', 'it has been modified');
  }

  protected requireAbsent({ kind = '', metadata }: KubernetesObject): void {
    if (this.get(kind, metadata?.name ?? ''))
      throw new KubernetesError(409, 'AlreadyExists', 'it already exists');
  }

  protected present(kind: string, name: string): KubernetesObject {
    const object = this.get(kind, name);
    if (object === undefined) throw new KubernetesError(404, 'NotFound', 'it was not found');
    return object;
  }

  /** A deleted object goes with its last finalizer. */
  protected store(object: KubernetesObject): KubernetesObject {
    const { name = '', deletionTimestamp, finalizers } = object.metadata ?? {};
    const resource = resourceOf(object.kind);
    const metadata = { ...object.metadata, namespace };
    const stored = this.server.store(resource, { ...object, metadata });
    if (deletionTimestamp && !finalizers?.length) this.server.remove(resource, { namespace, name });
    return stored;
  }
}
