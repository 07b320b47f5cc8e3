import { messageOf } from '../../../../base/text/error-text.ts';
import { bytesOf } from '../../../../base/text/quantity.ts';
import type { EtcdCluster } from '../../../api/etcd-cluster.ts';
import { activeRestore, requestedRestore } from '../../../core/active-restore.ts';
import type { ObservedTrial } from '../../../core/observed/restore.ts';
import type { Observed } from '../../../core/observed.ts';
import { isInMemory } from '../../../core/state.ts';
import { providedSize } from '../../../core/template/volume-growth.ts';
import { type ApiVerbs, hasStatus } from '../../../kubernetes-client/kubernetes-client.ts';
import { resources } from '../../../kubernetes-client/resources.ts';
import { memberVolumeClaim, memberVolumePlan } from '../../../resources/claim.ts';
import { memberName } from '../../../resources/names.ts';
import { isRefusal } from './refused-writes.ts';

/**
 * Once the trial restore of a backup has succeeded, checks whether the API server would refuse the
 * restored member's claim. That matters because the old volumes are kept, so stopping their members
 * frees no storage quota. The check is a dry run, which leaves nothing behind if the restore is
 * withdrawn.
 */
export async function withClaimRefusal(
  client: ApiVerbs<'create'>,
  cluster: EtcdCluster,
  { volumes, replacedVolumes = [] }: Pick<Observed, 'volumes' | 'replacedVolumes'>,
  trial: ObservedTrial | undefined,
): Promise<ObservedTrial | undefined> {
  const isDue = requestedRestore(cluster) !== undefined && activeRestore(cluster) === undefined;
  if (trial?.state !== 'passed' || !isDue || isInMemory(cluster)) return trial;
  const taken = [...volumes, ...replacedVolumes].map(({ name }) => name);
  const plan = memberVolumePlan(cluster, memberName(cluster, 0), taken);
  // The new volume is as large as the largest volume that it replaces.
  const sizeRequest = volumes
    .filter(({ isRetained, state }) => !isRetained && state !== 'deleting')
    .map((volume) => providedSize(volume) || plan.sizeRequest)
    .reduce((a, b) => (bytesOf(b) > bytesOf(a) ? b : a), plan.sizeRequest);
  const claim = memberVolumeClaim(cluster, { ...plan, sizeRequest });
  try {
    await client.create(resources.volumeClaim, claim, undefined, { dryRun: 'All' });
    return trial;
  } catch (error) {
    if (isRefusal(error)) return { ...trial, claimRefusal: messageOf(error) };
    // A name conflict is detected only after admission has passed, and the restore picks a free
    // name.
    if (hasStatus(error, 409)) return trial;
    throw error;
  }
}
