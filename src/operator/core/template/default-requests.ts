import type { DefaultRequests } from '../member-plan.ts';
import type { Observed } from '../observed.ts';
import type { StepInput } from '../step.ts';

type Seen = Pick<StepInput, 'cluster'> & { readonly observed: Pick<Observed, 'workloads'> };

/**
 * Returns the default resource requests of the members. A new cluster takes the operator's defaults
 * and keeps them, so that a change of that setting restarts no member. The status and the workloads
 * (StatefulSets) both record them, and either record is enough.
 *
 * A resource that the namespace's policies govern gets no default. A policy that is added later
 * counts only once a pod is refused, because dropping a request needs a rolling restart.
 */
export function defaultRequestsOf(input: StepInput): DefaultRequests | undefined {
  const { governedResources } = input.observed;
  // If the policies are unknown, a request might keep a pod from being admitted, so none is made.
  const offered = governedResources && input.settings.defaultRequests;
  const requests = isNew(input) ? offered : recordedRequests(input);
  const kept = Object.entries(requests ?? {}).filter(
    ([name]) => !governedResources?.includes(name),
  );
  return kept.length > 0 ? Object.fromEntries(kept) : undefined;
}

/**
 * Once all default requests are dropped, the status records an empty map. That overrules the
 * workloads that still have the old requests.
 */
export function requestsForStatus(input: StepInput): DefaultRequests | undefined {
  return defaultRequestsOf(input) ?? (recordedRequests(input) && {});
}

/**
 * Whether this reconcile pass needs `governedResources`: the resources that the namespace's
 * LimitRanges and ResourceQuotas govern.
 */
export function dependsOnPolicies(seen: Seen): boolean {
  const isRefused = seen.observed.workloads.some(({ refusal }) => refusal !== undefined);
  return isNew(seen) || (isRefused && Object.keys(recordedRequests(seen) ?? {}).length > 0);
}

/**
 * A cluster that takes over an existing etcd is not new: its members get the resources of that
 * etcd's pods.
 */
function isNew({ cluster: { spec, status }, observed }: Seen): boolean {
  return observed.workloads.length === 0 && !status?.clusterID && !spec.bootstrap?.adopt;
}

function recordedRequests({ cluster, observed }: Seen): DefaultRequests | undefined {
  return (
    cluster.status?.defaultRequests ??
    observed.workloads.map(({ template }) => template?.defaultRequests).find(Boolean)
  );
}
