import { operatorUser, rootUser } from '../cluster/users.ts';
import { metadataFields } from '../pod-fields.ts';
import { clusterColumn, metadataOf, type Resource, type StoredResource } from '../resource.ts';
import { flag, list, object, operatorDefault, secretKeyRef, text, withRules } from '../schema.ts';
import { readSpec } from '../validate.ts';
import {
  declaredColumns,
  declaredFields,
  declaredStatus,
  finalizerNote,
  identityRules,
  nameInEtcd,
  statusOfDeclared,
} from './declared-access.ts';
import { secretCopies } from './secret-copies.ts';

export const userKind = 'EtcdUser';
export const userPlural = 'etcdusers';

export type EtcdUser = ReturnType<typeof readEtcdUser>;

const roles = list(
  'Names of roles in etcd, declared as EtcdRole or not. Other roles are revoked.',
  text('', { minLength: 1, maxLength: 256 }),
  64,
).meta({ 'x-kubernetes-list-type': 'set' });

const passwordDescription =
  "Where the user's password is. Without it the user has none and logs in with a client " +
  "certificate whose common name is the user's.";

const userSpec = withRules(
  object('The user as etcd should have it.', {
    ...declaredFields,
    userName: nameInEtcd,
    roles: operatorDefault(roles, []),
    passwordSecretRef: secretKeyRef(passwordDescription, 'password')
      .extend({
        generate: flag(
          'If true, the operator creates the Secret with a random password while it is missing.',
        ).exactOptional(),
      })
      .describe(passwordDescription)
      .optional(),
    secretCopies: secretCopies.exactOptional(),
    secretTemplate: object(
      'Metadata for the connection Secret. Its copies do not get it.',
      metadataFields(),
    ).exactOptional(),
  }),
  ...identityRules('userName'),
  {
    // `etcd-ts up` reports a reserved name in the status instead.
    rule: `!has(self.userName) || !(self.userName in ['${rootUser}', '${operatorUser}'])`,
    message: 'root and the operator belong to the EtcdCluster: see its spec.auth',
  },
);

export function readEtcdUser(stored: StoredResource) {
  const { spec } = readSpec(userSpec, stored);
  const metadata = metadataOf(stored);
  const userName = spec.userName ?? metadata.name;
  return { ...spec, kind: userKind, metadata, userName, status: statusOfDeclared(stored) } as const;
}

export const userResource: Resource = {
  kind: userKind,
  plural: userPlural,
  description: 'A user of etcd with its roles. ' + finalizerNote,
  spec: userSpec,
  status: declaredStatus,
  columns: [clusterColumn, ['Login', 'string', '.status.login'], ...declaredColumns],
};
