/**
 * Simulates the effect of the operator's writes on PVCs, for `kubectl etcd diff`. The storage is
 * assumed to do everything that it is asked to.
 */

import { bytesOf } from '../../base/text/quantity.ts';
import type { EtcdCluster } from '../../operator/api/etcd-cluster.ts';
import type { PlatformAction } from '../../operator/core/action.ts';
import type { VolumePlan } from '../../operator/core/member-plan.ts';
import type { ObservedVolume } from '../../operator/core/observed/storage.ts';
import type { Observed } from '../../operator/core/observed.ts';
import { readVolume } from '../../operator/kubernetes-client/read-objects.ts';
import { addedRecord } from '../../operator/resources/added-metadata.ts';
import { memberVolumeClaim, memberVolumePlan } from '../../operator/resources/claim.ts';

/** The new claim is bound once its pod has a node. */
export function newVolume(cluster: EtcdCluster, plan: VolumePlan, id: string): ObservedVolume {
  const volume = readVolume(memberVolumeClaim(cluster, plan));
  return { ...volume, id, modification: undefined };
}

export function withVolumeChange(
  cluster: EtcdCluster,
  { volumes, keptVolumes, takenNames, replacedVolumes = [] }: Observed,
  action: Extract<PlatformAction, { volumeName: string }>,
  refusal: string | undefined,
): Partial<Observed> {
  const { memberName, volumeName: name, volumeId: id } = action;
  const isOther = (volume: { readonly id: string }): boolean => volume.id !== id;
  const changed = (fields: Partial<ObservedVolume>) => ({
    volumes: volumes.map((one) => (isOther(one) ? one : { ...one, ...fields })),
  });
  const plan = { ...memberVolumePlan(cluster, memberName), name };
  const found = { ...newVolume(cluster, plan, id), state: 'bound' } as const;
  switch (action.kind) {
    case 'grow-volume': {
      const { sizeRequest } = action;
      if (refusal) return changed({ refusedSize: { size: sizeRequest, why: refusal } });
      return changed({ sizeRequest, bytes: bytesOf(sizeRequest), hasGrown: true });
    }
    case 'modify-volume':
      return changed({ attributesClassName: action.attributesClassName });
    case 'own-volume':
      return changed({ isOwned: action.isOwned });
    case 'label-volume':
      return changed({ added: addedRecord(cluster.spec.storageSpec) });
    case 'mark-volume': {
      const { hasPeerTls, protections } = action;
      return changed(protections === undefined ? { hasPeerTls } : { protections });
    }
    case 'retain-volume': {
      const { keptUntilMs: _, ...volume } = volumes.find((one) => !isOther(one)) ?? found;
      const end = action.until ? { keptUntilMs: Date.parse(action.until) } : { isOwned: false };
      const kept = {
        ...volume,
        isRetained: true,
        ...end,
        ...(action.damage && { damage: action.damage }),
      };
      return { volumes: [...volumes.filter(isOther), kept] };
    }
    case 'delete-volume':
      return { volumes: volumes.filter(isOther) };
    case 'adopt-volume': {
      const {
        clusterUid: origin = '',
        hasPeerTls,
        protections,
      } = keptVolumes.find((one) => !isOther(one)) ?? {};
      return {
        volumes: [...volumes, { ...found, origin, hasPeerTls, protections }],
        keptVolumes: keptVolumes.filter(isOther),
        takenNames: takenNames.filter((taken) => taken !== memberName),
      };
    }
    case 'set-volume-aside': {
      const { sizeRequest } = volumes.find((one) => !isOther(one)) ?? found;
      const { clusterId } = action;
      const removal = 'see status.warnings';
      const aside = { memberName, name, id, clusterId, sizeRequest, removal };
      return { volumes: volumes.filter(isOther), replacedVolumes: [...replacedVolumes, aside] };
    }
    case 'take-volume-back':
      return { volumes: [...volumes, found], replacedVolumes: replacedVolumes.filter(isOther) };
  }
}
