import type { V1NetworkPolicy } from '@kubernetes/client-node';
import type { EtcdCluster } from '../../../api/etcd-cluster.ts';
import { type ApiVerbs, ignoring } from '../../../kubernetes-client/kubernetes-client.ts';
import { lackingLabel, resources } from '../../../kubernetes-client/resources.ts';
import { labelKeys } from '../../../resources/labels.ts';
import { foreignPoliciesOf } from '../foreign-policies.ts';
import type { ForeignPolicy } from '../observed.ts';

export const foreignPolicySelector = lackingLabel(labelKeys.clusterUid);

const LIST_MS = 10_000;

/**
 * Lists the namespace's NetworkPolicies from the API server, and keeps only how each policy affects
 * the members. Undefined if the operator may not list them.
 */
export async function readForeignPolicies(
  client: ApiVerbs<'list'>,
  cluster: EtcdCluster,
): Promise<readonly ForeignPolicy[] | undefined> {
  const verdicts: ReturnType<typeof foreignPoliciesOf>[] = [];
  const list = client.list<V1NetworkPolicy>(
    resources.networkPolicy,
    cluster.metadata.namespace,
    foreignPolicySelector,
    AbortSignal.timeout(LIST_MS),
    (policy) => void verdicts.push(foreignPoliciesOf(cluster, [policy])),
  );
  if (!(await list.catch(ignoring(403))) || verdicts.includes(undefined)) return undefined;
  return verdicts.flatMap((one) => one ?? []);
}
