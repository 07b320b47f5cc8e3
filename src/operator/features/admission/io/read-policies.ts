import type { V1LimitRange, V1ResourceQuota } from '@kubernetes/client-node';
import { isMap } from '../../../api/unknown-fields.ts';
import { type ApiVerbs, ignoring } from '../../../kubernetes-client/kubernetes-client.ts';
import { resources } from '../../../kubernetes-client/resources.ts';

/** The timeout is short, because the waiting reconcile pass may be repairing a cluster. */
const POLICIES_READ_MS = 3_000;

/**
 * The resources, such as `memory`, for which a default request could override the namespace's own
 * default, or get a pod refused. Undefined if the operator may not read the policies.
 */
export async function readGovernedResources(
  client: ApiVerbs<'list'>,
  namespace: string,
): Promise<readonly string[] | undefined> {
  const limit = AbortSignal.timeout(POLICIES_READ_MS);
  const lists = await Promise.all([
    client.list<V1LimitRange>(resources.limitRange, namespace, '', limit),
    client.list<V1ResourceQuota>(resources.resourceQuota, namespace, '', limit),
  ]).catch(ignoring(403));
  if (lists === undefined) return undefined;
  const [ranges, quotas] = lists;
  if (quotas.items.some(dependsOnQosClass)) return ['cpu', 'memory'];
  // Every field of a LimitRange item except `type` is a map from resources to quantities.
  return ranges.items
    .flatMap(({ spec }) => spec?.limits ?? [])
    .flatMap((item) => Object.values(item).filter(isMap).flatMap(Object.keys));
}

/**
 * Whether the quota applies only to pods with requests, so that any default request brings a pod
 * under it. Other quotas are harmless: they count only resources that every pod must name anyway,
 * and such a resource gets no default.
 */
function dependsOnQosClass({ spec }: V1ResourceQuota): boolean {
  const selected = spec?.scopeSelector?.matchExpressions?.map(({ scopeName }) => scopeName) ?? [];
  return [...(spec?.scopes ?? []), ...selected].includes('NotBestEffort');
}
