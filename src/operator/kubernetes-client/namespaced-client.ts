import type { KubernetesObject, V1PersistentVolume } from '@kubernetes/client-node';
import { requireUntrimmed } from '../api/oversize.ts';
import { heapBytes } from './heap-bytes.ts';
import { type ApiVerbs, ignoring, nameOf } from './kubernetes-client.ts';
import { type Resource, resources } from './resources.ts';

export type ObjectClient = ApiVerbs<
  'get' | 'list' | 'create' | 'apply' | 'mergePatch' | 'jsonPatch' | 'delete'
>;

/**
 * The client that a reconcile pass gets, which is confined to one namespace. The operator's
 * unconfined client does not fit this type.
 */
export type NamespacedClient = ObjectClient & { readonly namespace: string };

/**
 * The only resource that a pass may read outside its namespace: PersistentVolumes, by name or as a
 * list of the volumes that its namespace's claims have or had. A pass sees Nodes through a cache.
 * Only the informers, the leader election and copy-client.ts reach further.
 */
const clusterWideReads: readonly Resource[] = [resources.volume];

/**
 * The most heap for one list in a pass. The longest list is that of all claims in the namespace,
 * during the takeover of an existing etcd.
 */
const LIST_MIB_MAX = 8;

/**
 * A client that refuses, without a request, every call that would leave the namespace. Its reads
 * fail rather than return a part of an object or of a list.
 */
export function inNamespace(client: ObjectClient, namespace: string): NamespacedClient {
  const within = async <T>(resource: Resource, asked: string, call: () => Promise<T>) => {
    // '' stands for all namespaces.
    if (resource.isNamespaced && asked === namespace && asked !== '') return await call();
    throw new Error(`a pass in namespace ${namespace} cannot reach ${resource.plural} outside it`);
  };
  const listVolumes = <T extends KubernetesObject>() =>
    client.list<T>(resources.volume, '', '', undefined, (volume) =>
      (volume as V1PersistentVolume).spec?.claimRef?.namespace === namespace ? volume : undefined,
    );
  return {
    namespace,
    get: (resource, at, signal) =>
      clusterWideReads.includes(resource)
        ? client.get(resource, at, signal)
        : within(resource, at.namespace, async () =>
            requireUntrimmed(await client.get(resource, at, signal)),
          ),
    list: (resource, asked, selector, signal, keep) =>
      resource === resources.volume
        ? listVolumes()
        : within(resource, asked, () => {
            let bytes = 0;
            return client.list(resource, asked, selector, signal, (item) => {
              const whole = requireUntrimmed(item);
              const kept = keep ? keep(whole) : whole;
              bytes += heapBytes(kept);
              if (bytes <= LIST_MIB_MAX * 2 ** 20) return kept;
              throw new Error(
                `the ${resource.plural} of ${asked} take more than ${LIST_MIB_MAX} MiB`,
              );
            });
          }),
    create: (resource, object, ...rest) =>
      within(resource, nameOf(object).namespace, () => client.create(resource, object, ...rest)),
    apply: (resource, object) =>
      within(resource, nameOf(object).namespace, () => client.apply(resource, object)),
    mergePatch: (resource, at, ...rest) =>
      within(resource, at.namespace, () => client.mergePatch(resource, at, ...rest)),
    jsonPatch: (resource, at, ...rest) =>
      within(resource, at.namespace, () => client.jsonPatch(resource, at, ...rest)),
    delete: (resource, at, ...rest) =>
      within(resource, at.namespace, () => client.delete(resource, at, ...rest)),
  };
}

/** Empty under a chart without `rbac.readNodes`, which does not allow this list. */
export async function readPersistentVolumes(client: ApiVerbs<'list'>) {
  const list = client.list<V1PersistentVolume>(resources.volume, '', '');
  return (await list.catch(ignoring(403)))?.items ?? [];
}
