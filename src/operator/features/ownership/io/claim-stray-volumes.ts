import type { KubernetesObject, V1PersistentVolumeClaim } from '@kubernetes/client-node';
import { messageOf } from '../../../../base/text/error-text.ts';
import { requestedRestore } from '../../../core/active-restore.ts';
import type { Blocker } from '../../../core/status.ts';
import { hasStatus, nameOf } from '../../../kubernetes-client/kubernetes-client.ts';
import { readPersistentVolumes } from '../../../kubernetes-client/namespaced-client.ts';
import { resources } from '../../../kubernetes-client/resources.ts';
import { belongsTo, labelKeys } from '../../../resources/labels.ts';
import { memberOfClaim, planStrayVolumes, type StrayVolumes } from '../stray-volumes.ts';
import { ask, deleteReaderJob, type Reader, volumeQuestion } from './read-volume.ts';

/** The most claims that are read: several times as many as the largest cluster has. */
const CLAIMS_MAX = 64;

const claiming: Blocker = {
  reason: 'AdoptingVolumes',
  message: 'claiming the volumes of an earlier cluster',
  isPassing: true,
};

/**
 * Looks for an earlier cluster's data (stray-volumes.ts) while a cluster has neither a volume nor a
 * workload (StatefulSet). The returned blocker ends the reconcile pass. Returns undefined if the
 * cluster may go on. `cached` has the cluster's labelled claims and workloads.
 */
export async function claimStrayVolumes(
  reader: Reader,
  cached: readonly KubernetesObject[],
): Promise<Blocker | undefined> {
  const { client, cluster } = reader;
  // The takeover of an existing etcd and a restore in place already name the data that they use.
  if (cluster.spec.bootstrap?.adopt || requestedRestore(cluster)) return undefined;
  if (cached.some((object) => belongsTo(cluster, object))) return undefined;
  const found = await readStrayVolumes(reader);
  let plan = planStrayVolumes(cluster, found);
  if (plan?.kind === 'read') {
    const delays = new Map<string, string>();
    for (const claim of plan.claims) {
      const why = await ask(reader, claim, volumeQuestion(reader, claim));
      if (why !== undefined) delays.set(nameOf(claim).name, why);
    }
    plan = planStrayVolumes(cluster, { ...found, delays });
  }
  if (plan?.kind === 'read') {
    const names = plan.claims.map((claim) => nameOf(claim).name).sort();
    return { ...claiming, message: `reading which cluster's data is on ${names.join(', ')}` };
  }
  if (plan === undefined) {
    // The pass decides from the cache, so it must wait until the cache is current. Otherwise it
    // would bootstrap a new cluster beside a claim that is not cached yet, or whose labels have
    // just changed.
    const isUncached = ({ metadata }: KubernetesObject) =>
      metadata?.labels?.[labelKeys.cluster] === cluster.metadata.name &&
      !cached.some(
        ({ metadata: other }) =>
          other?.uid === metadata.uid && other?.resourceVersion === metadata.resourceVersion,
      );
    return found.claims.some(isUncached) ? claiming : undefined;
  }
  if (plan.kind === 'ask') return plan.blocker;
  const at = nameOf(plan.claim);
  try {
    if (plan.kind === 'create') await client.create(resources.volumeClaim, plan.claim);
    else {
      await deleteReaderJob(reader, plan.claim);
      await client.mergePatch(resources.volumeClaim, at, plan.claim);
    }
    return claiming;
  } catch (error) {
    if (!hasStatus(error, 403, 422)) throw error;
    const message = `writing PersistentVolumeClaim ${at.name} is refused: ${messageOf(error)}`;
    return { reason: 'WriteRefused', message, isPassing: false };
  }
}

async function readStrayVolumes({ client, cluster }: Reader): Promise<StrayVolumes> {
  let count = 0;
  const keep = (claim: V1PersistentVolumeClaim) =>
    memberOfClaim(cluster, claim.metadata?.name) && (count += 1) <= CLAIMS_MAX ? claim : undefined;
  const { namespace } = cluster.metadata;
  const claims = await client.list(resources.volumeClaim, namespace, '', undefined, keep);
  return { claims: claims.items, volumes: await readPersistentVolumes(client) };
}
