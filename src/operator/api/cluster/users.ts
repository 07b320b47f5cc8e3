import type { Revocation } from '../../../base/reports/reserved-users.ts';
import { flag, list, object, type Parsed, reported, secretRef, text, time } from '../schema.ts';

const auth = object("etcd's authentication. Without this it is left as it is.", {
  enabled: flag('Whether clients must authenticate. May change while the cluster runs.'),
  rootCredentialsSecretRef: secretRef(
    "A Secret whose `password` is that of etcd's user root. Default: one that the operator " +
      'makes, NAME-root.',
  ).optional(),
});

const authStatus = reported('Authentication, while spec.auth is set or etcd requires it.', {
  enabled: flag('Whether etcd required authentication when it last answered.'),
  rootSecret: text("The Secret with root's password, which backups use.").exactOptional(),
  revokedCertificates: list(
    'The last 64 users whose certificates were revoked.',
    reported('', { user: text('Its name.'), before: time('Older ones are refused.') }),
  ).exactOptional(),
});

export const usersFields = {
  spec: { auth: auth.exactOptional() },
  status: { auth: authStatus.optional() },
};

/** The reserved etcd users, and the role with all permissions. */
export const rootUser = 'root';
export const rootRole = 'root';
export { operatorUser, userRecordRole } from '../../../base/reports/reserved-users.ts';

type WithAuth = {
  readonly metadata: { readonly name: string };
  readonly spec: { readonly auth?: Parsed<typeof auth> };
  readonly status: { readonly auth?: Parsed<typeof authStatus> | undefined } | undefined;
};

export function revocationsInStatus({ status }: WithAuth): readonly Revocation[] {
  return (status?.auth?.revokedCertificates ?? []).map(({ user, before }) => ({
    user,
    beforeSeconds: Math.floor(Date.parse(before) / 1_000),
  }));
}

/**
 * Returns the Secret and key that hold root's password. If `spec.auth` names no Secret and does not
 * enable authentication, this is the Secret that was used last.
 */
export function rootSecret({ metadata, spec, status }: WithAuth) {
  const own = `${metadata.name}-root`;
  const given = spec.auth?.rootCredentialsSecretRef?.name;
  const name = given ?? (spec.auth?.enabled ? undefined : status?.auth?.rootSecret) ?? own;
  return { name, key: 'password', isOurs: given === undefined && name === own };
}

/**
 * Whether the operator's own clients log in as root, because etcd requires authentication or soon
 * will. Sending a password does no harm while authentication is off.
 */
export function needsRootLogin({ spec, status }: WithAuth): boolean {
  return spec.auth?.enabled === true || status?.auth?.rootSecret !== undefined;
}

/**
 * Whether clients must authenticate once the spec is applied. Without `spec.auth`, nothing changes.
 */
export function willRequireAuth({ spec, status }: WithAuth): boolean {
  return (spec.auth ?? status?.auth)?.enabled === true;
}

/**
 * Whether the initial members of a new or restored cluster enable authentication. Removing
 * `spec.auth` leaves authentication on, so an in-place restore from an older backup must leave it
 * on too.
 */
export function foundsWithAuth(
  cluster: WithAuth & { readonly spec: { readonly restore?: unknown } },
): boolean {
  const { auth, restore } = cluster.spec;
  return (
    auth?.enabled ?? (restore !== undefined && willRequireAuth(cluster) && needsRootLogin(cluster))
  );
}
