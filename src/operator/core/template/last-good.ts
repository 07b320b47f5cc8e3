/**
 * The last good template: the image, options and pod settings with which all members were last
 * healthy. A failed update is rolled back to it.
 */

import type { UpdateStatus } from '../../api/cluster/upgrades.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { contentHash } from '../../resources/content-hash.ts';
import { parseTemplate } from '../../resources/member-stateful-set.ts';
import { memoized, oncePer } from '../../resources/memoize.ts';
import type { MemberTemplate } from '../member-plan.ts';
import type { MemberFacts } from '../state.ts';
import type { StepInput } from '../step.ts';

export function lastGoodOf({ status }: EtcdCluster): MemberTemplate | undefined {
  return status?.lastGoodTemplate && parsed(status.lastGoodTemplate.template);
}

const parsed = memoized((text: string) => text, parseTemplate);

/** Compares what an update changes. TLS stages and restarts are not part of it. */
export function hasSameSettings(a: MemberTemplate, b: MemberTemplate): boolean {
  return settingsHash(a) === settingsHash(b);
}

const settingsHash = oncePer(({ image, etcdOptions, podTemplate, memorySize }: MemberTemplate) =>
  contentHash({ image, etcdOptions, podTemplate, memorySize }),
);

export function isRollingOut(update: UpdateStatus | undefined): boolean {
  return update?.phase === 'Canary' || update?.phase === 'Rolling';
}

/**
 * The cluster with the settings that its members run, even while an update is held back. The pods
 * of backups and trial restores copy these settings.
 */
export function withRunningSettings(cluster: EtcdCluster): EtcdCluster {
  const update = cluster.status?.update;
  const good = update && !isRollingOut(update) && lastGoodOf(cluster);
  return good ? withSettings(cluster, good) : cluster;
}

/** Whether the member runs settings that have not yet been healthy on all members. */
export function isUnproven({ cluster }: StepInput, { workload }: MemberFacts): boolean {
  const good = lastGoodOf(cluster);
  return (
    good !== undefined &&
    workload?.template !== undefined &&
    !hasSameSettings(workload.template, good)
  );
}

export function withSettings(cluster: EtcdCluster, good: MemberTemplate): EtcdCluster {
  const { spec } = cluster;
  const { image, etcdOptions, podTemplate, memorySize } = good;
  const storageSpec = { ...spec.storageSpec, ...(memorySize && { volumeSizeRequest: memorySize }) };
  return { ...cluster, spec: { ...spec, image, etcdOptions, podTemplate, storageSpec } };
}
