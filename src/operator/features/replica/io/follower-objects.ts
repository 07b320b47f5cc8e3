/**
 * Reads and writes the Deployment of the follower, the process that replays a source cluster's
 * changes on a replica cluster. The operator has no permission to watch Deployments, so it asks the
 * API server each time.
 */
import type { V1Deployment, V1Pod } from '@kubernetes/client-node';
import { httpGet } from '../../../../base/net/http-get.ts';
import { hostPortText } from '../../../../base/net/proxy.ts';
import { parseFollowerReport } from '../../../../base/reports/follower-report.ts';
import type { EtcdCluster } from '../../../api/etcd-cluster.ts';
import { type ApiVerbs, KubernetesError } from '../../../kubernetes-client/kubernetes-client.ts';
import { matching, resources } from '../../../kubernetes-client/resources.ts';
import { annotationKeys, createdMs, isOwnedBy } from '../../../resources/labels.ts';
import { streamStatusPort } from '../../../resources/names.ts';
import { containerOf, isLive } from '../../backup/backup-pod.ts';
import { unresponsiveStream } from '../../backup/schedule-status.ts';
import { followerDeployment, followerLabel, followerName } from '../follower-deployment.ts';
import type { FollowerAction, ObservedFollower } from '../observed.ts';

/**
 * A reconcile pass waits for the follower's report. The timeout is short, so that a pod on a dead
 * node does not delay the replica's promotion for long.
 */
const TIMEOUT_MS = 1_000;
const REPORT_BYTES_MAX = 16 * 1024;

/** Makes no request for a cluster that has never had a follower. */
export async function readFollower(
  client: ApiVerbs<'get' | 'list'>,
  cluster: EtcdCluster,
  nowMs: number,
): Promise<ObservedFollower | undefined> {
  if (!cluster.spec.replica && !cluster.status?.replica) return undefined;
  const { name, namespace, uid } = cluster.metadata;
  const found = await findDeployment(client, cluster);
  if (found?.metadata?.labels?.[followerLabel] !== name) return undefined;
  const selector = matching({ [followerLabel]: name });
  const { items } = await client.list<V1Pod>(resources.pod, namespace, selector);
  const pod = items.filter(isLive).toSorted((a, b) => createdMs(b) - createdMs(a))[0];
  const address = containerOf(pod)?.state?.running && pod?.status?.podIP;
  const report = address ? await readReport(address).catch(() => undefined) : undefined;
  const { reason, message } = unresponsiveStream(found, pod, nowMs).verdict;
  // A Deployment that was scaled by hand, or restored without its owner, is written again.
  const isKept = found.spec?.replicas === 1 && isOwnedBy(found, uid);
  return {
    uid: found.metadata.uid ?? '',
    hash: (isKept && found.metadata.annotations?.[annotationKeys.hash]) || '',
    blocker: report || reason === 'Starting' ? '' : message,
    report,
  };
}

export async function changeFollower(
  client: ApiVerbs<'get' | 'apply' | 'delete'>,
  cluster: EtcdCluster,
  action: FollowerAction,
): Promise<unknown> {
  const { name, namespace } = cluster.metadata;
  if (action.kind === 'stop-follower') {
    const at = { namespace, name: followerName(cluster) };
    return await client.delete(resources.deployment, at, { uid: action.uid });
  }
  const found = await findDeployment(client, cluster);
  if (found !== undefined && found.metadata?.labels?.[followerLabel] !== name) {
    const why = `an unrelated Deployment is already named ${followerName(cluster)}`;
    throw new KubernetesError(422, 'Invalid', why);
  }
  const wanted = followerDeployment(cluster, action.follower, action.hash);
  const metadata = { ...wanted.metadata, ...(found && { uid: found.metadata?.uid ?? '' }) };
  return await client.apply(resources.deployment, { ...wanted, metadata });
}

function findDeployment(client: ApiVerbs<'get'>, cluster: EtcdCluster) {
  const at = { namespace: cluster.metadata.namespace, name: followerName(cluster) };
  return client.get<V1Deployment>(resources.deployment, at);
}

async function readReport(address: string) {
  const url = `http://${hostPortText({ host: address, port: streamStatusPort })}/status`;
  const { text } = await httpGet(url, AbortSignal.timeout(TIMEOUT_MS), REPORT_BYTES_MAX);
  return parseFollowerReport(text);
}
