import type { KubernetesObject, V1Secret } from '@kubernetes/client-node';
import { readEtcdRole } from '../../../src/operator/api/users/etcd-role.ts';
import { readEtcdUser } from '../../../src/operator/api/users/etcd-user.ts';
import type { DeclaredAccess } from '../../../src/operator/core/observed/users.ts';
import { KubernetesError } from '../../../src/operator/kubernetes-client/kubernetes-client.ts';
import { merged } from '../../support/operator/fake-api-server.ts';
import { NamespaceObjects } from './namespace-objects.ts';

type Stored = KubernetesObject & Pick<V1Secret, 'data'> & { spec?: object; status?: object };

/** Secrets, EtcdUsers and EtcdRoles, with the API server's rules for versions and finalizers. */
export class ApiObjects extends NamespaceObjects<Stored> {
  #declared: DeclaredAccess | undefined;

  /** Creates the object or replaces its content. */
  apply(object: Stored): Stored {
    const before = this.get(object.kind ?? '', object.metadata?.name ?? '');
    const generation = (before?.metadata?.generation ?? 0) + 1;
    const uid = `object-${this.server.version}`;
    const metadata = { uid, ...before?.metadata, ...object.metadata, generation };
    return this.store({ ...before, ...object, metadata });
  }

  create(object: Stored): Stored {
    this.requireAbsent(object);
    return this.apply(object);
  }

  /** Merges into the metadata, the status and a Secret's data; null removes a field. */
  patch(kind: string, name: string, { metadata = {}, status, data }: Stored): Stored {
    const before = this.present(kind, name);
    this.requireVersion(kind, name, metadata.resourceVersion);
    if (metadata.uid !== undefined && metadata.uid !== before.metadata?.uid)
      throw new KubernetesError(409, 'Conflict', 'it has been modified');
    return this.store(merged(before, { metadata, status, ...(data && { data }) }));
  }

  delete(kind: string, name: string): void {
    if (this.get(kind, name) === undefined) return;
    const deletionTimestamp = new Date(0).toISOString() as unknown as Date;
    this.patch(kind, name, { metadata: { deletionTimestamp } });
  }

  /** The garbage collector's work after the EtcdCluster is deleted. */
  collectOwned(): void {
    for (const { kind = '', metadata } of this.server.objects.values()) {
      if (metadata?.ownerReferences !== undefined) this.delete(kind, metadata.name ?? '');
    }
  }

  declared(): DeclaredAccess {
    this.#declared ??= {
      roles: this.list('EtcdRole').map(readEtcdRole),
      users: this.list('EtcdUser').map(readEtcdUser),
      hasAllUsers: true,
    };
    return this.#declared;
  }

  passwordIn(name: string): string | undefined {
    const encoded = this.get('Secret', name)?.data?.['password'];
    return encoded && Buffer.from(encoded, 'base64').toString();
  }

  putPassword(name: string, password: string): void {
    const data = { password: Buffer.from(password).toString('base64') };
    this.apply({ kind: 'Secret', metadata: { name }, data });
  }

  protected override store(object: Stored): Stored {
    this.#declared = undefined;
    return super.store(object);
  }
}
