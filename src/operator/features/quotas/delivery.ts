/**
 * Brings the size limits of key prefixes (`spec.quotas`) to the members, through a ConfigMap that
 * their pods mount.
 */
import type { V1ConfigMap } from '@kubernetes/client-node';
import type { PrefixQuota } from '../../../base/reports/prefix-quotas.ts';
import { byPrefix } from '../../../base/reports/prefix-quotas.ts';
import type { QuotasStatus } from '../../api/cluster/quotas.ts';
import { isoSeconds } from '../../api/conditions.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { type Action, podNamed } from '../../core/action.ts';
import { planObjects } from '../../core/apply-objects.ts';
import { defaultWaits } from '../../core/limits.ts';
import { findObject } from '../../core/observed.ts';
import {
  act,
  type Decision,
  type PlanInput,
  proceed,
  type StepInput,
  subReconciler,
} from '../../core/step.ts';
import { contentHash } from '../../resources/content-hash.ts';
import { childMetadata } from '../../resources/labels.ts';
import { oncePer } from '../../resources/memoize.ts';
import { quotaConfigMapName, quotaFileName } from '../../resources/quota-file.ts';
import { deliveryOf } from '../tls/delivery.ts';
import { declaredQuotas, quoted } from './usage.ts';

/**
 * No change to the members waits for this step, and Ready stays true, because a member runs well
 * without its quotas.
 */
export const deliverQuotas = subReconciler({ isUnreported: true }, (input) => {
  if (input.observed.quotas?.configMap !== 'read') return proceed;
  const written = writeConfigMap(input);
  return written.then === 'continue' ? act('ApplyingServices', promptKubelets(input)) : written;
});

/**
 * When the last quota is removed, the ConfigMap stays with an empty list until the cluster is
 * deleted.
 */
function writeConfigMap(input: PlanInput): Decision {
  const { cluster, observed } = input;
  const declared = declaredQuotas(cluster);
  const name = quotaConfigMapName(cluster);
  if (declared.length === 0 && !findObject(observed, 'ConfigMap', name)) return proceed;
  return planObjects(input, [configMapOf(cluster, declared)], 'QuotasApplied');
}

/** Whether the ConfigMap is missing, or was last written without quotas. */
export function hasEmptyFile({ cluster, observed }: StepInput): boolean {
  const present = findObject(observed, 'ConfigMap', quotaConfigMapName(cluster));
  return present === undefined || present.hash === contentHash(configMapOf(cluster, []));
}

function configMapOf(cluster: EtcdCluster, declared: readonly PrefixQuota[]): V1ConfigMap {
  return {
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: childMetadata(cluster, quotaConfigMapName(cluster)),
    data: { [quotaFileName]: fileText(declared) },
  };
}

/** Equal quotas give equal text, whatever their order. */
function fileText(quotas: readonly PrefixQuota[]): string {
  const lines = quotas
    .toSorted(byPrefix)
    .map(
      (one) => `\n  {"prefix": ${quoted(one)}, "size": ${one.sizeBytes}, "mode": "${one.mode}"}`,
    );
  return `{"quotas": [${lines.join(',')}\n]}\n`;
}

/**
 * Prompts the kubelets to refresh the file. A tenant at its quota is waiting for the larger size,
 * and a kubelet takes up to 90 s by itself.
 */
function promptKubelets(input: PlanInput): readonly Action[] {
  const { observed, nowMs } = input;
  const pending = pendingOf(input);
  if (pending === undefined) return [];
  const pods = observed.pods.filter(({ memberName }) => pending.members.includes(memberName));
  const readers = { pods, secretSyncMs: syncMsOf(input) };
  const { stale } = deliveryOf(Date.parse(pending.since), readers, nowMs);
  return stale.map((pod) => ({ kind: 'refresh-instance', ...podNamed(pod), atMs: nowMs }));
}

/** The time within which a kubelet refreshes a mounted ConfigMap without being prompted. */
export function syncMsOf({ settings }: StepInput): number {
  return settings.secretSyncMs ?? defaultWaits.secretSyncMs;
}

/** The members whose quotas differ from the spec's. `since` counts from the spec's last change. */
export const pendingOf = oncePer((input: StepInput): QuotasStatus['pending'] => {
  const { cluster, observed, nowMs } = input;
  const declared = declaredQuotas(cluster);
  const wanted = new Map(declared.map((one) => [one.prefix, one]));
  const isWanted = ({ prefix, sizeBytes, mode }: PrefixQuota): boolean => {
    const one = wanted.get(prefix);
    return one?.sizeBytes === sizeBytes && one.mode === mode;
  };
  const isCurrent = (usages: readonly PrefixQuota[]) =>
    usages.length === wanted.size && usages.every(isWanted);
  const members = (observed.quotas?.members ?? [])
    .flatMap(({ name, usages }) => (usages && !isCurrent(usages) ? name : []))
    .sort();
  const { status, metadata } = cluster;
  const before =
    status?.observedGeneration === metadata.generation && status.quotas?.pending?.since;
  return members.length > 0 ? { members, since: before || isoSeconds(nowMs) } : undefined;
});
