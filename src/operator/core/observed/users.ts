import type { EtcdRole } from '../../api/users/etcd-role.ts';
import type { EtcdUser } from '../../api/users/etcd-user.ts';

/** A cluster's declared users and roles, and their actual state in etcd and in Secrets. */
export type ObservedAccess = {
  readonly roles: readonly EtcdRole[];
  readonly users: readonly EtcdUser[];
  /**
   * Whether `users` and `roles` are complete, so that a missing user or role must have been
   * deleted.
   */
  readonly hasAllUsers?: boolean;
  /** The state of each declared password, by `passwordId`. */
  readonly passwords: ReadonlyMap<string, PasswordState>;
  /** undefined if no member answered, for lack of a quorum or because the operator is refused. */
  readonly found: FoundAccess | undefined;
  /**
   * Whether etcd refused the operator's login. Members still report to an operator that has a
   * client certificate.
   */
  readonly isLoginRefused?: boolean;
  /** Whether the operator knows a password that etcd has not refused. */
  readonly hasLoginLeft?: boolean;
  /** Whether the operator has logged in with a password, because its certificate is not enough. */
  readonly hasToken?: boolean;
  /** etcd's messages for recently refused changes, by `changeId`. */
  readonly refused: ReadonlyMap<string, string>;
};

export type PasswordState =
  /** No such Secret. */
  | { readonly kind: 'missing' }
  /** The Secret cannot be read, or holds an invalid password. */
  | { readonly kind: 'unusable'; readonly reason: SecretProblem; readonly message: string }
  /** Etcd has this password. */
  | { readonly kind: 'current' }
  /**
   * etcd has another password. If the Secret's password `wasCurrent`, the change was made in etcd
   * and not in the Secret.
   */
  | { readonly kind: 'other'; readonly wasCurrent?: boolean }
  /** The user was created without a password and cannot be given one. */
  | { readonly kind: 'refused' };

export type SecretProblem = 'SecretInvalid' | 'NotPermitted' | 'SecretUnreadable';

/** The state in etcd of the declared and the recorded users and roles. No others are queried. */
export type FoundAccess = {
  readonly isEnabled: boolean;
  /** Roles by user. */
  readonly users: ReadonlyMap<string, readonly string[]>;
  readonly roles: ReadonlyMap<string, readonly Permission[]>;
  /** Whether each user has a password. It has entries only for users as which a login was tried. */
  readonly hasPassword?: ReadonlyMap<string, boolean>;
};

/** A permission on a key range, as etcd stores it. Each character of a key is one byte. */
export type Permission = {
  readonly key: string;
  /** '' means a single key; a zero byte means all keys from `key` on. */
  readonly rangeEnd: string;
  readonly access: 'Read' | 'Write' | 'ReadWrite';
};

export type SecretSource = {
  readonly name: string;
  readonly key: string;
  /** Whether the operator creates the Secret, with a random password, if it is missing. */
  readonly isOurs: boolean;
  /**
   * Set if the operator generates the Secret for an EtcdUser. The Secret is then deleted with
   * `owner`, and not with the cluster.
   */
  readonly generated?: { readonly owner?: { readonly name: string; readonly uid: string } };
};

/** One mutation. All are safe to repeat, and none disturbs a member. */
export type AccessChange = Mutation & {
  /** The certificates that this user has had until now are revoked first. */
  readonly endsCertificatesOf?: string;
  /** Set if no EtcdUser has that name, so the operator has not seen its deletion. */
  readonly isUndeclared?: true;
};

type Mutation =
  | { readonly do: 'make-secret'; readonly user: string; readonly secret: SecretSource }
  | { readonly do: 'add-role' | 'delete-role'; readonly role: string }
  | {
      readonly do: 'grant-permission' | 'revoke-permission';
      readonly role: string;
      readonly permission: Permission;
    }
  /** If `secret` is undefined, the user has no password and is identified by its certificate. */
  | { readonly do: 'add-user'; readonly user: string; readonly secret: SecretSource | undefined }
  | { readonly do: 'delete-user'; readonly user: string }
  | { readonly do: 'set-password'; readonly user: string; readonly secret: SecretSource }
  | { readonly do: 'grant-role' | 'revoke-role'; readonly user: string; readonly role: string }
  | { readonly do: 'enable' | 'disable' };

export function secretId({ name, key }: SecretSource): string {
  return `${name}/${key}`;
}

export function passwordId(user: string, secret: SecretSource): string {
  return `${user} ${secretId(secret)}`;
}

export function changeId(change: AccessChange): string {
  return JSON.stringify(change);
}

/** Whether etcd requires authentication, by its present answer or else by the recorded answer. */
export function requiresAuth(
  access: ObservedAccess | undefined,
  isRefused: boolean,
  before: { readonly enabled: boolean } | undefined,
): boolean {
  return access?.found?.isEnabled ?? (isRefused || before?.enabled === true);
}

export type DeclaredAccess = Pick<ObservedAccess, 'roles' | 'users' | 'hasAllUsers'>;
