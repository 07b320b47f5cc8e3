import type { V1PersistentVolume, V1StatefulSet } from '@kubernetes/client-node';
import type { Clock } from '../../../../base/clock.ts';
import type { EtcdCluster } from '../../../api/etcd-cluster.ts';
import type { DeletedClaim } from '../../../core/observed/placement.ts';
import type { ApiVerbs } from '../../../kubernetes-client/kubernetes-client.ts';
import { readPersistentVolumes } from '../../../kubernetes-client/namespaced-client.ts';
import { resources } from '../../../kubernetes-client/resources.ts';
import { annotationKeys, belongsTo, type LabelledObjects } from '../../../resources/labels.ts';
import { dataVolumeName } from '../../../resources/names.ts';

/**
 * The list is cached, because it has all PersistentVolumes, and a cluster without a quorum has a
 * reconcile pass every second.
 */
const RELIST_MS = 30_000;

type Found = Pick<LabelledObjects, 'statefulSets' | 'volumeClaims'>;

/**
 * Looks for the data of deleted claims, so that no restore is advised while a newer copy exists.
 */
export class DeletedClaims {
  readonly #client: ApiVerbs<'get' | 'list'>;
  readonly #clock: Clock;
  #listed: { readonly atMs: number; readonly items: readonly V1PersistentVolume[] } | undefined;

  constructor(client: ApiVerbs<'get' | 'list'>, clock: Clock) {
    this.#client = client;
    this.#clock = clock;
  }

  async read(cluster: EtcdCluster, found: Found): Promise<readonly DeletedClaim[] | undefined> {
    const claims = found.statefulSets.filter((one) => belongsTo(cluster, one)).flatMap(claimOf);
    const isKept = found.volumeClaims.some(
      ({ metadata }) =>
        !metadata?.deletionTimestamp && claims.some(({ uid }) => uid === metadata?.uid),
    );
    if (claims.length === 0 || isKept) {
      this.#listed = undefined;
      return undefined;
    }
    const { namespace } = cluster.metadata;
    const volumes = await this.#volumes();
    const left = claims.map(async ({ name: claimName, uid }): Promise<readonly DeletedClaim[]> => {
      const claim = await this.#client.get(resources.volumeClaim, { namespace, name: claimName });
      if (claim && !claim.metadata?.deletionTimestamp) return [{ kind: 'recreated', claimName }];
      // A volume that a person has freed names its claim without a UID.
      return volumes
        .filter(
          ({ metadata, spec }) =>
            spec?.persistentVolumeReclaimPolicy === 'Retain' && !metadata?.deletionTimestamp,
        )
        .filter(
          ({ spec }) => spec?.claimRef?.name === claimName && (spec.claimRef.uid ?? uid) === uid,
        )
        .map(({ metadata }) => ({ kind: 'retained', claimName, volumeName: metadata?.name ?? '' }));
    });
    return (await Promise.all(left)).flat();
  }

  async #volumes(): Promise<readonly V1PersistentVolume[]> {
    const atMs = this.#clock.monotonicMs();
    if (this.#listed && atMs - this.#listed.atMs < RELIST_MS) return this.#listed.items;
    const items = await readPersistentVolumes(this.#client);
    this.#listed = { atMs, items };
    return items;
  }
}

/** The claim that a member mounts, and its recorded UID. An in-memory member has no claim. */
function claimOf({ metadata, spec }: V1StatefulSet) {
  const data = spec?.template.spec?.volumes?.find(({ name }) => name === dataVolumeName);
  const name = data?.persistentVolumeClaim?.claimName;
  const uid = metadata?.annotations?.[annotationKeys.volumeId];
  return name && uid ? [{ name, uid }] : [];
}
