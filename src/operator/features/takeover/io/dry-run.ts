/**
 * Tries the writes of a planned takeover with the API server's dry run. A takeover migrates an
 * existing etcd StatefulSet, with its old pods, to the operator.
 */

import type { KubernetesObject, V1Service } from '@kubernetes/client-node';
import { messageOf } from '../../../../base/text/error-text.ts';
import type { EtcdCluster } from '../../../api/etcd-cluster.ts';
import type { StepInput } from '../../../core/step.ts';
import { hasStatus } from '../../../kubernetes-client/kubernetes-client.ts';
import { childMetadata, clusterSelector } from '../../../resources/labels.ts';
import { clientServiceName, ports } from '../../../resources/names.ts';
import { isRefusal } from '../../admission/io/refused-writes.ts';
import { dryRunWrites } from '../dry-run-writes.ts';
import type { ObservedTakeover, TakeoverAction, TakeoverChange } from '../observed.ts';

/** Resolves to the object as it would be stored. */
type DryRun = (write: TakeoverChange) => Promise<KubernetesObject | undefined>;

const openShiftAdvice =
  ' (on OpenShift the operator needs to create endpointslices/restricted, which its chart grants with rbac.takeover)';

/**
 * Adds to a plan the writes that the API server rejects in a dry run. A write that is needed only
 * for a rollback does not block the takeover: the plan then lists the rollback as dropped.
 */
export async function withRefusedWrites(
  input: StepInput,
  seen: ObservedTakeover,
  dryRun: DryRun,
): Promise<ObservedTakeover> {
  const { survey } = seen;
  if (survey?.source === undefined || survey.obstacles.length > 0) return seen;
  const services = [...seen.services, await standInService(input.cluster, dryRun)];
  const { forward, back } = dryRunWrites(input, { ...seen, services }, survey.source);
  const obstacles = await problemsOf(forward, dryRun);
  const lost = (await problemsOf(back, dryRun)).map(
    (why) => `the way back (giveBack), as long as ${why}`,
  );
  return { ...seen, survey: { ...survey, obstacles, dropped: [...survey.dropped, ...lost] } };
}

/**
 * The old pods' names will lead to our client Service, which does not exist yet. A dry run of that
 * Service gives an address in the same network. If it is refused, the writes for the names are not
 * tried.
 */
async function standInService(cluster: EtcdCluster, dryRun: DryRun): Promise<V1Service> {
  const { labels, annotations = {} } = cluster.spec.service ?? {};
  const own = childMetadata(cluster, clientServiceName(cluster));
  const metadata = { ...own, labels: { ...labels, ...own.labels }, annotations };
  const spec = {
    selector: clusterSelector(cluster),
    ports: [{ name: 'client', port: ports.client }],
  };
  const object = { apiVersion: 'v1', kind: 'Service', metadata, spec };
  return (await dryRun({ do: 'create', object }).catch(() => undefined)) ?? {};
}

async function problemsOf(writes: readonly TakeoverAction[], dryRun: DryRun): Promise<string[]> {
  const attempts = writes.map((write) =>
    dryRun(write).then(
      () => undefined,
      (error: unknown) => problemOf(write, error),
    ),
  );
  return (await Promise.all(attempts)).filter((problem) => problem !== undefined);
}

function problemOf(write: TakeoverAction, error: unknown): string | undefined {
  // A name conflict is detected only after admission has passed. The takeover reuses or replaces
  // the object.
  if (hasStatus(error, 409)) return undefined;
  const isSlice = 'object' in write && write.object.kind === 'EndpointSlice';
  const advice = isSlice && hasStatus(error, 403) ? openShiftAdvice : '';
  const verdict = isRefusal(error) ? 'would be refused' : 'could not be tried';
  return `${write.what} ${verdict}: ${messageOf(error)}${advice}`;
}
