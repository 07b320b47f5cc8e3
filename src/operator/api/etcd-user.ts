import type { KubernetesObject } from '@kubernetes/client-node';
import { operatorUser, rootUser, secretRefSchema } from './auth-spec.ts';
import {
  type DeclaredMetadata,
  type DeclaredStatus,
  declaredCrd,
  metadataOf,
  type ReclaimPolicy,
  statusOfDeclared,
} from './declared-access.ts';

export const userKind = 'EtcdUser';
export const userPlural = 'etcdusers';

/** A declared etcd user. Roles that are not declared are revoked. */
export type EtcdUser = {
  readonly kind: typeof userKind;
  readonly metadata: DeclaredMetadata;
  readonly clusterRef: string;
  readonly userName: string;
  readonly roles: readonly string[];
  /** If undefined, the user logs in with a client certificate that has its common name. */
  readonly passwordSecretRef: { readonly name: string; readonly key: string } | undefined;
  readonly reclaimPolicy: ReclaimPolicy;
  readonly status: DeclaredStatus | undefined;
};

type Spec = Partial<Omit<EtcdUser, 'passwordSecretRef'>> & {
  readonly passwordSecretRef?: { readonly name: string; readonly key?: string };
};

/** Reads an object that the API server has validated against the schema below. */
export function readEtcdUser(object: KubernetesObject): EtcdUser {
  const { spec = {} } = object as { readonly spec?: Spec };
  const metadata = metadataOf(object);
  const { passwordSecretRef: ref } = spec;
  return {
    kind: userKind,
    metadata,
    clusterRef: spec.clusterRef ?? '',
    userName: spec.userName ?? metadata.name,
    roles: spec.roles ?? [],
    passwordSecretRef: ref === undefined ? undefined : { key: 'password', ...ref },
    reclaimPolicy: spec.reclaimPolicy ?? 'Delete',
    status: statusOfDeclared(object),
  };
}

export function etcdUserCrd(): KubernetesObject & { readonly spec: object } {
  const reserved = [rootUser, operatorUser].map((name) => `'${name}'`).join(', ');
  return declaredCrd({
    kind: userKind,
    plural: userPlural,
    description: 'A user of etcd with its roles.',
    nameField: 'userName',
    spec: {
      roles: {
        type: 'array',
        maxItems: 64,
        items: { type: 'string', minLength: 1, maxLength: 256 },
        'x-kubernetes-list-type': 'set',
        description: 'Names of roles in etcd, declared as EtcdRole or not.',
      },
      passwordSecretRef: secretRefSchema(
        "Where the user's password is. Without it the user has none and logs in with a client " +
          "certificate whose common name is the user's.",
        { key: { type: 'string', minLength: 1, maxLength: 253, default: 'password' } },
      ),
    },
    rules: [
      {
        rule: `!has(self.userName) || !(self.userName in [${reserved}])`,
        message: 'root and the operator belong to the EtcdCluster: see its spec.auth',
      },
    ],
    columns: [{ name: 'Login', type: 'string', jsonPath: '.status.login' }],
  });
}
