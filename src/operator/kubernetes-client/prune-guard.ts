import type { KubernetesObject } from '@kubernetes/client-node';
import type { Clock } from '../../base/clock.ts';
import { messageOf } from '../../base/text/error-text.ts';
import type { EtcdCluster } from '../api/etcd-cluster.ts';
import type { EventNote, EventSubject } from '../core/action.ts';
import { pruneProtection } from '../resources/prune-protection.ts';
import { type ApiVerbs, hasStatus, nameOf } from './kubernetes-client.ts';
import type { Resource } from './resources.ts';

/**
 * The writes are repeated at most this often, in case a policy refuses or removes the annotations.
 */
const RETRY_MS = 600_000;

type Parts = {
  readonly client: ApiVerbs<'mergePatch'>;
  readonly clock: Clock;
  readonly events: { record(subject: EventSubject, note: EventNote): Promise<void> };
};

/**
 * Adds the annotations that keep Argo CD from pruning an object (resources/prune-protection.ts) to
 * one cluster's existing objects of a kind, such as those that an earlier release made. A failure
 * is reported in an event, and does not stop the reconcile pass.
 */
export class PruneGuard {
  readonly #resource: Resource;
  #dueMs = -Infinity;

  constructor(resource: Resource) {
    this.#resource = resource;
  }

  async protect(
    { client, clock, events }: Parts,
    cluster: EtcdCluster,
    objects: readonly KubernetesObject[],
  ): Promise<void> {
    if (clock.monotonicMs() < this.#dueMs) return;
    for (const object of objects.filter(isExposed)) {
      this.#dueMs = clock.monotonicMs() + RETRY_MS;
      const { uid, name, annotations } = object.metadata ?? {};
      const patch = { metadata: { uid, annotations: pruneProtection(annotations) } };
      try {
        await client.mergePatch(this.#resource, nameOf(object), patch);
      } catch (error) {
        if (hasStatus(error, 404)) continue;
        const message = `${this.#resource.kind} ${name} could not be protected from pruning by Argo CD: ${messageOf(error)}`;
        await events.record(cluster, { type: 'Warning', reason: 'ActionFailed', message });
      }
    }
  }
}

function isExposed({ metadata }: KubernetesObject): boolean {
  return (
    metadata?.labels?.['app.kubernetes.io/instance'] !== undefined &&
    metadata.deletionTimestamp === undefined &&
    Object.keys(pruneProtection(metadata.annotations)).length > 0
  );
}
