import { isDeepStrictEqual } from 'node:util';
import type { KubernetesObject } from '@kubernetes/client-node';
import { merged } from '../../support/operator/fake-api-server.ts';
import { NamespaceObjects } from './namespace-objects.ts';

/** The objects of a takeover. Deleted ones have a grace period. */
export class OldApi extends NamespaceObjects {
  nowMs = 0;

  create<T extends KubernetesObject>(object: T): void {
    this.requireAbsent(object);
    // A pod stays until its kubelet has stopped it.
    const metadata = {
      uid: `old-object-${this.server.version}`,
      ...(object.kind === 'Pod' && { finalizers: ['kubelet'] }),
    };
    this.store(merged({ metadata }, object));
  }

  patch(kind: string, name: string, patch: object): void {
    const before = this.present(kind, name);
    const after: KubernetesObject = merged(before, patch);
    this.requireVersion(kind, name, after.metadata?.resourceVersion);
    if (!isDeepStrictEqual(after, before)) this.store(after);
  }

  delete(kind: string, name: string): void {
    const { metadata } = this.get(kind, name) ?? {};
    const deletionTimestamp =
      metadata?.deletionTimestamp ?? new Date(this.nowMs + 30_000).toISOString();
    if (metadata) this.patch(kind, name, { metadata: { deletionTimestamp } });
  }
}
