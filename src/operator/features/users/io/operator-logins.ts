import { operatorUser, rootUser } from '../../../api/cluster/users.ts';
import type { UserCredentials } from '../../../member-client/member-credentials.ts';
import type { UserTokens } from '../../../member-client/user-tokens.ts';

/**
 * Chooses the operator's credentials. A Secret says which password a user should have, but setting
 * that password needs a login with the former password. A password is therefore kept after its
 * Secret has changed or gone, until it is replaced in etcd or refused.
 */
export class OperatorLogins {
  readonly #tokens: UserTokens;
  readonly #declared = new Map<string, UserCredentials | undefined>();
  readonly #former = new Map<string, UserCredentials>();

  constructor(tokens: UserTokens) {
    this.#tokens = tokens;
  }

  /** The operator's own etcd user, or root until that user can log in. */
  get user(): UserCredentials | undefined {
    const [own, root] = [this.#credentials(operatorUser), this.#credentials(rootUser)];
    if (this.#isLoggedInAsRoot) return root;
    const isRefused = own === undefined || this.#tokens.isRefused(own);
    // If both are refused they take turns, because a restore or a reset may let root in.
    return isRefused && root !== undefined && !this.#tokens.isBackingOff(root) ? root : own;
  }

  /** Whether etcd has refused every password that is known. */
  get areExhausted(): boolean {
    return [operatorUser, rootUser].every((name) => {
      const user = this.#credentials(name);
      return user === undefined || this.#tokens.isRefused(user);
    });
  }

  /** Records the password that the user's Secret holds now. */
  declare(name: string, password: string | undefined): void {
    const before = this.#credentials(name);
    if (before === undefined || before.password === password) this.#former.delete(name);
    else this.#former.set(name, before);
    this.#declared.set(name, password === undefined ? undefined : { name, password });
  }

  /** Records that etcd has the declared password of this user. */
  confirm(name: string): void {
    this.#former.delete(name);
  }

  /**
   * Stops using root, once the operator's own user has its password and its role. Returns whether
   * root was in use.
   */
  leaveRoot(): boolean {
    if (!this.#isLoggedInAsRoot) return false;
    this.#tokens.forget(rootUser);
    this.#tokens.forget(operatorUser);
    return true;
  }

  get #isLoggedInAsRoot(): boolean {
    const root = this.#credentials(rootUser);
    if (root === undefined || this.#tokens.isRefused(root)) return false;
    return this.#tokens.tokenOf(root) !== undefined;
  }

  #credentials(name: string): UserCredentials | undefined {
    const former = this.#former.get(name);
    if (former !== undefined && this.#tokens.isRefused(former)) this.#former.delete(name);
    return this.#former.get(name) ?? this.#declared.get(name);
  }
}
