import type { KubernetesObject } from '@kubernetes/client-node';
import type { Clock } from '../../../../base/clock.ts';
import { messageOf } from '../../../../base/text/error-text.ts';
import type { EtcdCluster } from '../../../api/etcd-cluster.ts';
import { haltReasonOf } from '../../../core/state.ts';
import { type ApiVerbs, hasStatus } from '../../../kubernetes-client/kubernetes-client.ts';
import { resourceOf } from '../../../kubernetes-client/resources.ts';
import { driftOf } from '../../../resources/content-drift.ts';
import { annotationKeys, belongsTo, isOwnedBy } from '../../../resources/labels.ts';
import { childAdoption } from '../../ownership/restored-objects.ts';
import { type MonitoringObject, monitoringObjects } from '../objects.ts';
import type { MonitoringProblem, ObservedMonitoring } from '../observed.ts';

export type MonitoringWriterOptions = {
  readonly client: ApiVerbs<'get' | 'apply' | 'delete'>;
  readonly clock: Clock;
  readonly operatorNamespace: string;
  readonly mayAct: (cluster: EtcdCluster) => boolean;
  /** `observed` has changed, so a pass is due. */
  readonly onChange: () => void;
};

/** How often unchanged objects are read. Their kinds may not exist, so they are not watched. */
const RECHECK_MS = 30_000;

type Outcome = { readonly object?: string; readonly problem?: MonitoringProblem };

/**
 * Writes and deletes one cluster's monitoring objects in the background, apart from its reconcile
 * passes. A PrometheusRule goes through an admission webhook, which may hang during the very outage
 * that a pass must repair.
 */
export class MonitoringWriter {
  readonly #options: MonitoringWriterOptions;
  #isBusy = false;
  #last = { plan: '', startedMs: -Infinity };
  observed: ObservedMonitoring | undefined;

  constructor(options: MonitoringWriterOptions) {
    this.#options = options;
  }

  /**
   * Starts a round of writes if one is due. The cluster's status must be stored already: after a
   * crash, only `status.monitoring` says that there may be objects to delete.
   */
  follow(cluster: EtcdCluster): void {
    if (cluster.status?.monitoring === undefined || haltReasonOf(cluster) || this.#isBusy) return;
    const { clock, operatorNamespace, onChange } = this.#options;
    const { generation } = cluster.metadata;
    const all = monitoringObjects(cluster, operatorNamespace);
    const plan = [
      generation,
      ...all.map(({ wanted }) => wanted?.metadata?.annotations?.[annotationKeys.hash]),
    ].join();
    const startedMs = clock.monotonicMs();
    if (plan === this.#last.plan && startedMs - this.#last.startedMs < RECHECK_MS) return;
    this.#last = { plan, startedMs };
    this.#isBusy = true;
    const attempts = all.map((one) =>
      this.#write(cluster, one).catch((error: unknown) => failure(cluster, one, error)),
    );
    void Promise.all(attempts).then((outcomes) => {
      const before = JSON.stringify(this.observed);
      const objects = outcomes.flatMap(({ object }) => object ?? []);
      this.observed = {
        generation,
        objects,
        problems: outcomes.flatMap(({ problem }) => problem ?? []),
      };
      this.#isBusy = false;
      if (JSON.stringify(this.observed) !== before) onChange();
    });
  }

  async #write(cluster: EtcdCluster, { kind, name, wanted }: MonitoringObject): Promise<Outcome> {
    const { client, mayAct } = this.#options;
    const resource = resourceOf(kind);
    const at = { namespace: cluster.metadata.namespace, name };
    const object = `${kind} ${name}`;
    const present = await client.get(resource, at);
    if (present !== undefined && !isOurs(cluster, present)) {
      const message = `${object} does not belong to this cluster and is left alone; delete it`;
      return wanted ? { problem: { reason: 'NameTaken', message } } : {};
    }
    if (!mayAct(cluster)) throw new Error('the operator may no longer act');
    const uid = present?.metadata?.uid;
    if (wanted === undefined) {
      if (uid !== undefined) await client.delete(resource, at, { uid });
      return {};
    }
    if (driftOf(present, wanted) !== undefined) {
      const metadata = Object.assign({}, wanted.metadata, uid === undefined ? {} : { uid });
      await client.apply(resource, { ...wanted, metadata });
    }
    return { object };
  }
}

/** An object also counts if its labels were removed, or if a tool like Velero has restored it. */
function isOurs(cluster: EtcdCluster, object: KubernetesObject): boolean {
  return (
    belongsTo(cluster, object) ||
    isOwnedBy(object, cluster.metadata.uid) ||
    childAdoption(cluster, '', object).length > 0
  );
}

function failure(
  { status }: EtcdCluster,
  { kind, name, wanted }: MonitoringObject,
  error: unknown,
): Outcome {
  if (hasStatus(error, 404) && kind !== 'ConfigMap') {
    const message =
      "PodMonitors and PrometheusRules need the Prometheus operator's CRDs: install it, or switch spec.monitoring off";
    return { problem: { reason: 'PrometheusOperatorMissing', message } };
  }
  const object = `${kind} ${name}`;
  const wasThere = status?.monitoring?.objects.includes(object) === true;
  const isForbidden = hasStatus(error, 403);
  // If the operator was never permitted to create the object, there is nothing to delete.
  if (isForbidden && wanted === undefined && !wasThere) return {};
  const message = `${object} cannot be ${wanted ? 'written' : 'deleted'}: ${messageOf(error)}`;
  return {
    ...(wasThere && { object }),
    problem: { reason: isForbidden ? 'NotPermitted' : 'WriteFailed', message },
  };
}
