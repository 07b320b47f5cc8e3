import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import type { MemberTemplate } from '../../core/member-plan.ts';
import { isInMemory } from '../../core/state.ts';
import type { StepInput } from '../../core/step.ts';
import { contentHash } from '../../resources/content-hash.ts';
import { parseTemplate } from '../../resources/member-stateful-set.ts';
import { memberImage, presentImage } from '../rollout/image.ts';
import { retryAnnotation, type UpdateStatus } from './spec.ts';

/**
 * Holds an update back by giving the pass the last good image, options and pod template in place of
 * the manifest's. Every other feature then works as usual: a new member, a restore or a change of
 * TLS gets the template that is known to run, and a rollback is an ordinary rollout.
 */
export function withHeldSpec(input: StepInput): StepInput {
  const { cluster, observed, settings } = input;
  const good = lastGoodOf(cluster);
  if (good === undefined) return input;
  const { spec, status, metadata } = cluster;
  const { etcdOptions, podTemplate, updateStrategy, version, imageRegistry } = spec;
  const memorySize = isInMemory(cluster) ? spec.storageSpec.volumeSizeRequest : undefined;
  const asked = { etcdOptions, podTemplate, memorySize };
  const retry = metadata.annotations[retryAnnotation];
  const specHash = contentHash({
    ...asked,
    image: spec.image,
    version,
    imageRegistry,
    updateStrategy,
    retry,
  });
  const present = presentImage(observed.workloads) ?? good.image;
  const image = memberImage(cluster, settings.defaultImage, present);
  const before = status?.update;
  const isGated =
    updateStrategy?.backup !== undefined || (spec.maintenance?.windows ?? []).length > 0;
  // A change during a rollout may be its correction, and waits for nothing.
  const isHeld =
    (before?.phase === 'RolledBack' && before.specHash === specHash) ||
    (isGated && !isUnderWay(before) && !hasSameSettings({ ...asked, image }, good));
  // The values of options and pod templates may be secret, and messages become events.
  const undone = [
    memberImage(cluster, settings.defaultImage, good.image) !== good.image && `image ${good.image}`,
    contentHash(etcdOptions) !== contentHash(good.etcdOptions) && 'the earlier etcdOptions',
    contentHash(podTemplate) !== contentHash(good.podTemplate) && 'the earlier podTemplate',
    memorySize !== good.memorySize && `volumeSizeRequest ${good.memorySize}`,
  ].filter((one) => one !== false);
  return {
    ...input,
    cluster: isHeld ? withSettings(cluster, good) : cluster,
    askedUpdate: { specHash, isHeld, isNewImage: image !== good.image, undone },
  };
}

/** The cluster as the pods of backups and trial restores must see it: they copy its settings. */
export function asItRuns(cluster: EtcdCluster): EtcdCluster {
  const update = cluster.status?.update;
  const good = update && !isUnderWay(update) && lastGoodOf(cluster);
  return good ? withSettings(cluster, good) : cluster;
}

export function isUnderWay(update: UpdateStatus | undefined): boolean {
  return update?.phase === 'Canary' || update?.phase === 'Rolling';
}

export function lastGoodOf({ status }: EtcdCluster): MemberTemplate | undefined {
  return status?.lastGoodTemplate && parseTemplate(status.lastGoodTemplate.template);
}

/** Compares what an update changes. TLS stages and restarts are never held back or undone. */
export function hasSameSettings(a: MemberTemplate, b: MemberTemplate): boolean {
  const hashOf = ({ image, etcdOptions, podTemplate, memorySize }: MemberTemplate): string =>
    contentHash({ image, etcdOptions, podTemplate, memorySize });
  return hashOf(a) === hashOf(b);
}

function withSettings(cluster: EtcdCluster, good: MemberTemplate): EtcdCluster {
  const { spec } = cluster;
  const { image, etcdOptions, podTemplate, memorySize } = good;
  const storageSpec = { ...spec.storageSpec, ...(memorySize && { volumeSizeRequest: memorySize }) };
  return { ...cluster, spec: { ...spec, image, etcdOptions, podTemplate, storageSpec } };
}
