/**
 * The only client by which a reconcile pass writes outside its namespace. It copies an EtcdUser's
 * connection Secret into other namespaces. There it reads only the ConfigMap by which the namespace
 * consents, and touches only Secrets that it has made for the same EtcdUser. It never returns what
 * it has read.
 */
import { isDeepStrictEqual } from 'node:util';
import type { KubernetesObject, V1ConfigMap, V1Secret } from '@kubernetes/client-node';
import { messageOf } from '../../base/text/error-text.ts';
import { consentConfigMap } from '../api/users/secret-copies.ts';
import { fieldManager } from '../resources/names.ts';
import { type ApiVerbs, KubernetesError, SECRET_READ_MS } from './kubernetes-client.ts';
import { type ObjectName, type Resource, resources } from './resources.ts';

/**
 * The annotation on a copy that names its EtcdUser, as NAMESPACE/NAME. It has no UID, so an
 * EtcdUser that is recreated keeps its copies.
 */
const senderAnnotation = 'etcd-ts.dev/copy-of';

type Client = ApiVerbs<'get' | 'create' | 'mergePatch' | 'delete'>;

/** The keys of a Secret, with their values in base64. */
export type SecretData = Readonly<Record<string, string>>;

/** A read has failed, so nothing was changed. */
export class CopyReadError extends Error {}

export class CopyClient {
  readonly #client: Client;
  readonly #namespace: string;
  readonly #watched: readonly string[];

  /** `namespace` is the namespace of the EtcdUsers. An empty `watched` means all namespaces. */
  constructor(client: Client, namespace: string, watched: readonly string[]) {
    this.#client = client;
    this.#namespace = namespace;
    this.#watched = watched;
  }

  /**
   * The namespace is the boundary of trust, so a copy in the user's own namespace needs no consent.
   */
  async hasConsent(user: string, { namespace, name }: ObjectName): Promise<boolean> {
    if (namespace === this.#namespace) return true;
    const at = { namespace, name: consentConfigMap };
    const consent = await this.#read<V1ConfigMap>(resources.configMap, at);
    // A value from a file or a YAML block ends with a newline.
    const entry = Object.entries(consent?.data ?? {}).find(([key]) => key === name);
    return entry?.[1].trim() === this.#senderOf(user);
  }

  /** Makes the copy have exactly this data. Without consent, it reads no Secret. */
  async write(user: string, at: ObjectName, data: SecretData, assertMayAct: () => void) {
    if (!(await this.hasConsent(user, at))) return 'ConsentMissing';
    const found = await this.#read<V1Secret>(resources.secret, at);
    if (found !== undefined && !this.#isCopyOf(user, found)) return 'NameTaken';
    if (found !== undefined && isDeepStrictEqual(found.data ?? {}, data)) return 'Delivered';
    assertMayAct();
    if (found === undefined) {
      // The copy takes neither its type nor its metadata from the sender, because other controllers
      // act on those.
      const labels = { 'app.kubernetes.io/managed-by': fieldManager };
      const annotations = { [senderAnnotation]: this.#senderOf(user) };
      const metadata = { namespace: at.namespace, name: at.name, labels, annotations };
      const secret = { apiVersion: 'v1', kind: 'Secret', type: 'Opaque', metadata, data };
      await this.#client.create(resources.secret, secret);
    } else {
      const { uid, resourceVersion } = found.metadata ?? {};
      const cleared = Object.fromEntries(Object.keys(found.data ?? {}).map((key) => [key, null]));
      const patch = { metadata: { uid, resourceVersion }, data: { ...cleared, ...data } };
      await this.#client.mergePatch(resources.secret, at, patch);
    }
    return 'Delivered';
  }

  async remove(user: string, at: ObjectName, assertMayAct: () => void): Promise<void> {
    const found = await this.#read<V1Secret>(resources.secret, at);
    if (found === undefined || !this.#isCopyOf(user, found)) return;
    const { uid = '', resourceVersion = '' } = found.metadata ?? {};
    assertMayAct();
    await this.#client.delete(resources.secret, at, { uid, resourceVersion });
  }

  async #read<T extends KubernetesObject>(resource: Resource, at: ObjectName) {
    try {
      if (this.#watched.length > 0 && !this.#watched.includes(at.namespace))
        throw new KubernetesError(403, 'Forbidden', 'the operator does not watch that namespace');
      return await this.#client.get<T>(resource, at, AbortSignal.timeout(SECRET_READ_MS));
    } catch (cause) {
      throw new CopyReadError(messageOf(cause), { cause });
    }
  }

  #isCopyOf(user: string, { metadata }: V1Secret): boolean {
    return metadata?.annotations?.[senderAnnotation] === this.#senderOf(user);
  }

  #senderOf(user: string): string {
    return `${this.#namespace}/${user}`;
  }
}
