import type { V1Secret } from '@kubernetes/client-node';
import type { Clock } from '../../../../base/clock.ts';
import { messageOf } from '../../../../base/text/error-text.ts';
import { operatorUser, rootRole, rootSecret, rootUser } from '../../../api/cluster/users.ts';
import type { EtcdCluster } from '../../../api/etcd-cluster.ts';
import type { EtcdRole } from '../../../api/users/etcd-role.ts';
import type { EtcdUser } from '../../../api/users/etcd-user.ts';
import { reconcileLimits } from '../../../core/limits.ts';
import {
  type AccessChange,
  type DeclaredAccess,
  type ObservedAccess,
  type PasswordState,
  passwordId,
  type SecretSource,
  secretId,
} from '../../../core/observed/users.ts';
import {
  type ApiVerbs,
  hasStatus,
  SECRET_READ_MS,
} from '../../../kubernetes-client/kubernetes-client.ts';
import { InvalidNameError, resources } from '../../../kubernetes-client/resources.ts';
import type { MemberCalls } from '../../../member-client/member-client.ts';
import type { UserCredentials } from '../../../member-client/member-credentials.ts';
import { UserTokens } from '../../../member-client/user-tokens.ts';
import { fieldManager } from '../../../resources/names.ts';
import { type DesiredUser, desiredAccess, operatorSecret, withRoot } from '../desired-access.ts';
import { type PasswordText, passwordText } from '../password-text.ts';
import { EtcdAccess } from './etcd-access.ts';
import { OperatorLogins } from './operator-logins.ts';
import { readAuthStatus } from './read-access.ts';

export type PasswordReader = ApiVerbs<'get'>;

/** A Secret that the operator made. */
type MadeSecret = {
  readonly name: string;
  readonly uid: string;
  readonly owners: readonly string[];
  readonly metadata: NonNullable<V1Secret['metadata']>;
};

type Reading = PasswordText | { readonly kind: 'missing' };

/**
 * Caches the state of one cluster's users between reconcile passes. Observations never contain
 * passwords, only whether they match.
 */
export class AccessObserver {
  readonly tokens: UserTokens;
  readonly logins: OperatorLogins;
  readonly etcd = new EtcdAccess();
  readonly #reader: PasswordReader;
  readonly #clock: Clock;
  readonly #readings = new Map<string, Reading>();
  readonly #made = new Map<string, MadeSecret>();
  #readMs = -Infinity;
  #askedMs = -Infinity;
  #declaration = '';
  #users: readonly DesiredUser[] = [];

  constructor(reader: PasswordReader, clock: Clock, tokens = new UserTokens(clock)) {
    this.#reader = reader;
    this.#clock = clock;
    this.tokens = tokens;
    this.logins = new OperatorLogins(this.tokens);
  }

  /** The user for the operator's calls. */
  readonly user = (): UserCredentials | undefined => this.logins.user;

  readonly passwordOf = (secret: SecretSource): string | undefined => {
    const reading = this.#readings.get(secretId(secret));
    return reading?.kind === 'text' ? reading.text : undefined;
  };

  /**
   * The declared password, once etcd accepts it. With authentication off, etcd accepts any
   * password.
   */
  readonly passwordInEffect = ({ name, secret }: DesiredUser): string | undefined => {
    const password = secret && this.passwordOf(secret);
    const isOpen = this.etcd.found?.isEnabled === false;
    return password !== undefined && (isOpen || this.etcd.isProven(name, password))
      ? password
      : undefined;
  };

  get madeSecrets(): readonly MadeSecret[] {
    return [...this.#made.values()];
  }

  /** Reads the cluster's Secrets if the cached ones are stale. */
  async readSecrets(cluster: EtcdCluster, declared: DeclaredAccess): Promise<void> {
    const declaration = declarationOf(cluster, declared);
    const nowMs = this.#clock.monotonicMs();
    const isNew = declaration !== this.#declaration;
    if (!isNew && nowMs - this.#readMs < reconcileLimits.freshMs) return;
    const own = { operator: operatorSecret(cluster), root: rootSecret(cluster) };
    const { users } = desiredAccess(cluster, declared.roles, declared.users);
    const sources = [own.operator, own.root, ...users.map(({ secret }) => secret)];
    const { namespace } = cluster.metadata;
    this.#made.clear();
    const distinct = new Map(sources.flatMap((one) => (one ? [[JSON.stringify(one), one]] : [])));
    const readings = await Promise.all(
      [...distinct.values()].map((one) => this.#read(namespace, one)),
    );
    this.#readings.clear();
    for (const [id, reading] of readings) this.#readings.set(id, reading);
    this.logins.declare(operatorUser, this.passwordOf(own.operator));
    this.logins.declare(rootUser, this.passwordOf(own.root));
    this.#users = users;
    this.#declaration = declaration;
    this.#readMs = nowMs;
    if (isNew) this.#askedMs = -Infinity;
  }

  /** Reads the declared users and roles from etcd if the cached ones are stale. */
  async ask(
    cluster: EtcdCluster,
    { roles, users }: DeclaredAccess,
    client: MemberCalls | undefined,
  ): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    if (client !== undefined && nowMs - this.#askedMs < reconcileLimits.freshMs) return;
    this.#askedMs = -Infinity;
    if (client === undefined) return this.etcd.lose();
    const wanted = desiredAccess(cluster, roles, users);
    const checked = { ...wanted, users: withRoot(cluster, wanted.users) };
    await this.etcd.ask(checked, client, (user) => user.secret && this.passwordOf(user.secret));
    this.#askedMs = nowMs;
    for (const { name, secret, by } of wanted.users) {
      const password = secret && this.passwordOf(secret);
      if (by !== undefined || !this.etcd.isProven(name, password ?? '')) continue;
      this.logins.confirm(name);
      const isRoot = this.etcd.found?.users.get(name)?.includes(rootRole);
      if (name !== operatorUser || !isRoot || !this.logins.leaveRoot()) continue;
      // Log in now, because the next pass may be a minute away. Replacing a dead leader early needs
      // a token, and a login is impossible without a leader.
      await readAuthStatus(client).catch(() => undefined);
    }
  }

  /** Passwords that etcd is not known to have; they must be set before enabling authentication. */
  unprovenPasswords(): readonly Extract<AccessChange, { do: 'set-password' }>[] {
    return this.#users.flatMap(({ name: user, secret }) => {
      const password = secret && this.passwordOf(secret);
      if (secret === undefined || password === undefined) return [];
      const isThere = this.etcd.found?.users.has(user) === true;
      if (!isThere || this.etcd.isProven(user, password)) return [];
      return [{ do: 'set-password', user, secret }];
    });
  }

  /** Invalidates the cache after a change. */
  stale(): void {
    this.#readMs = -Infinity;
    this.#askedMs = -Infinity;
  }

  observed(cluster: EtcdCluster, declared: DeclaredAccess): ObservedAccess {
    const { users } = desiredAccess(cluster, declared.roles, declared.users);
    const passwords = new Map<string, PasswordState>();
    for (const { name, secret } of withRoot(cluster, users)) {
      if (secret === undefined) continue;
      const reading = this.#readings.get(secretId(secret)) ?? { kind: 'missing' };
      const isText = reading.kind === 'text';
      const state = isText ? this.etcd.stateOf(name, reading.text) : reading;
      passwords.set(passwordId(name, secret), state);
    }
    const refused = this.etcd.refused(this.#clock.monotonicMs());
    const hasLoginLeft = !this.logins.areExhausted;
    const hasToken = this.tokens.tokenOf(this.user()) !== undefined;
    return { ...declared, passwords, found: this.etcd.found, refused, hasLoginLeft, hasToken };
  }

  async #read(namespace: string, source: SecretSource): Promise<readonly [string, Reading]> {
    const id = secretId(source);
    try {
      const at = { namespace, name: source.name };
      const limit = AbortSignal.timeout(SECRET_READ_MS);
      const found = await this.#reader.get<V1Secret>(resources.secret, at, limit);
      if (found === undefined) return [id, { kind: 'missing' }];
      const { metadata = {} } = found;
      const { name = '', uid = '', labels, ownerReferences = [] } = metadata;
      const isMade = labels?.['app.kubernetes.io/managed-by'] === fieldManager;
      const owners = ownerReferences.map((owner) => owner.uid);
      if (source.isOurs && !source.generated && isMade)
        this.#made.set(name, { name, uid, owners, metadata });
      return [id, passwordText(source, found.data)];
    } catch (error) {
      if (error instanceof InvalidNameError) {
        const message = `${error.message}: name one in the same namespace`;
        return [id, { kind: 'unusable', reason: 'SecretInvalid', message }];
      }
      if (hasStatus(error, 403)) {
        const message = `the operator may not read Secret ${source.name}: bind the chart's role to its service account`;
        return [id, { kind: 'unusable', reason: 'NotPermitted', message }];
      }
      // Keep using the password read earlier, which the members still accept.
      const known = this.#readings.get(id);
      if (known?.kind === 'text') return [id, known];
      const why = messageOf(error);
      const message = `Secret ${source.name} cannot be read: ${why}`;
      return [id, { kind: 'unusable', reason: 'SecretUnreadable', message }];
    }
  }
}

function declarationOf(cluster: EtcdCluster, { roles, users }: DeclaredAccess): string {
  const objects: readonly (EtcdRole | EtcdUser)[] = [...roles, ...users];
  return JSON.stringify([
    cluster.metadata.generation,
    rootSecret(cluster).name,
    objects.map((one) => [one.metadata.uid, one.metadata.generation, one.metadata.isBeingDeleted]),
  ]);
}
