import { optionValue } from '../../api/cluster/etcd-options.ts';
import { changedOptions } from '../../api/cluster/maintenance.ts';
import { retryAnnotation } from '../../api/cluster/upgrades.ts';
import { isInMemory } from '../../core/state.ts';
import type { StepInput } from '../../core/step.ts';
import { currentImage, memberImage } from '../../core/template/image.ts';
import {
  hasSameSettings,
  isRollingOut,
  lastGoodOf,
  withSettings,
} from '../../core/template/last-good.ts';
import { contentHash } from '../../resources/content-hash.ts';

/**
 * Holds an update back by giving the reconcile pass the last good image, options and pod template
 * in place of the manifest's. Those are the settings with which all members were last healthy.
 * Every other feature then works as usual: a new member, a restore or a change of TLS gets the
 * template that is known to run, and a rollback is an ordinary rollout.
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
  const present = currentImage(observed.workloads) ?? good.image;
  const image = memberImage(cluster, settings.defaultImage, present);
  const before = status?.update;
  const isGated =
    updateStrategy?.backup !== undefined || (spec.maintenance?.windows ?? []).length > 0;
  // A change during a rollout may be a correction, and so waits for no backup or window.
  const isHeld =
    (before?.phase === 'RolledBack' && before.specHash === specHash) ||
    (isGated && !isRollingOut(before) && !hasSameSettings({ ...asked, image }, good));
  // The values of options and pod templates may be secret, and messages become events.
  const undone = [
    memberImage(cluster, settings.defaultImage, good.image) !== good.image && `image ${good.image}`,
    contentHash(etcdOptions) !== contentHash(good.etcdOptions) &&
      `the earlier ${changedOptions(good.etcdOptions, etcdOptions)}`,
    contentHash(podTemplate) !== contentHash(good.podTemplate) && 'the earlier podTemplate',
    memorySize !== good.memorySize && `volumeSizeRequest ${good.memorySize}`,
  ].filter((one) => one !== false);
  const isNewQuota =
    memorySize !== good.memorySize || quotaIn(etcdOptions) !== quotaIn(good.etcdOptions);
  return {
    ...input,
    cluster: isHeld ? withSettings(cluster, good) : cluster,
    requestedUpdate: {
      spec,
      specHash,
      isHeld,
      isNewImage: image !== good.image,
      isNewQuota,
      undone,
    },
  };
}

function quotaIn(options: readonly string[]): string | undefined {
  return optionValue(options, 'quota-backend-bytes');
}
