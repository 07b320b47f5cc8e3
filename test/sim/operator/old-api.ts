import { isDeepStrictEqual } from 'node:util';
import type { KubernetesObject } from '@kubernetes/client-node';
import { isMap } from '../../../src/operator/api/unknown-fields.ts';
import { KubernetesError } from '../../../src/operator/kubernetes-client/kubernetes-client.ts';

/** The API server for the objects of a takeover: versions, merge patches and finalizers. */
export class OldApi {
  readonly #objects = new Map<string, KubernetesObject>();
  #version = 0;
  nowMs = 0;

  get<T extends KubernetesObject>(kind: string, name: string): T | undefined {
    return this.#objects.get(`${kind}/${name}`) as T | undefined;
  }

  list<T extends KubernetesObject>(kind: string): T[] {
    return [...this.#objects.values()].filter((one) => one.kind === kind) as T[];
  }

  create<T extends KubernetesObject>(object: T): void {
    if (this.get(object.kind ?? '', object.metadata?.name ?? ''))
      throw new KubernetesError(409, 'AlreadyExists', 'it exists');
    // A pod stays until its kubelet has stopped it.
    const metadata = {
      uid: `old-object-${this.#version}`,
      ...(object.kind === 'Pod' && { finalizers: ['kubelet'] }),
    };
    this.#store(merged({ metadata }, object));
  }

  patch(kind: string, name: string, patch: object): void {
    const before = this.get(kind, name);
    if (before === undefined) throw new KubernetesError(404, 'NotFound', 'it was not found');
    const after = merged(before, patch);
    this.requireVersion(kind, name, after.metadata?.resourceVersion);
    if (!isDeepStrictEqual(after, before)) this.#store(after);
  }

  /** The precondition of a write. */
  requireVersion(kind: string, name: string, version: string | undefined): void {
    const { resourceVersion = version } = this.get(kind, name)?.metadata ?? {};
    if (version !== undefined && version !== resourceVersion)
      throw new KubernetesError(409, 'Conflict', 'it has been modified');
  }

  delete(kind: string, name: string): void {
    const { metadata } = this.get(kind, name) ?? {};
    const deletionTimestamp =
      metadata?.deletionTimestamp ?? new Date(this.nowMs + 30_000).toISOString();
    if (metadata) this.patch(kind, name, { metadata: { deletionTimestamp } });
  }

  #store(object: KubernetesObject): void {
    const { name, deletionTimestamp, finalizers } = object.metadata ?? {};
    const key = `${object.kind}/${name}`;
    this.#version += 1;
    if (deletionTimestamp && !finalizers?.length) this.#objects.delete(key);
    else
      this.#objects.set(
        key,
        merged(object, { metadata: { resourceVersion: String(this.#version) } }),
      );
  }
}

function merged(target: unknown, patch: object): KubernetesObject {
  const fields: Record<string, unknown> = { ...(target as object) };
  for (const [key, value] of Object.entries(patch)) {
    if (value === null) delete fields[key];
    else fields[key] = isMap(value) ? merged(fields[key], value) : value;
  }
  return fields;
}
