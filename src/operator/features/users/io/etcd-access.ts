import { userRecordRole } from '../../../api/cluster/users.ts';
import {
  type AccessChange,
  changeId,
  type FoundAccess,
  type PasswordState,
  type Permission,
} from '../../../core/observed/users.ts';
import type { MemberCalls } from '../../../member-client/member-client.ts';
import type { DesiredAccess, DesiredUser } from '../desired-access.ts';
import { recordedUsers } from '../user-record.ts';
import { readAuthStatus, readRole, readUser } from './read-access.ts';

/** A change that etcd has refused is tried again after this time. */
const REFUSED_MS = 30_000;
/** The most password checks in one reconcile pass, since each costs a member a slow hash. */
const TRIES_MAX = 8;
/** The most concurrent queries; each is an entry in etcd's log. */
const QUESTIONS_MAX = 16;

type Tried = {
  readonly password: string;
  readonly result: Awaited<ReturnType<MemberCalls['tryLogin']>>;
};

/**
 * Caches etcd's state of the declared users and roles. etcd's auth revision counts every change, so
 * nothing is queried or checked again while only the operator's changes have advanced it.
 */
export class EtcdAccess {
  readonly #users = new Map<string, readonly string[] | undefined>();
  readonly #roles = new Map<string, readonly Permission[] | undefined>();
  readonly #tried = new Map<string, Tried>();
  /**
   * Each user's last accepted password. Unlike the other caches, it survives a change from outside.
   */
  #accepted = new Map<string, string>();
  readonly #refused = new Map<string, { readonly message: string; readonly untilMs: number }>();
  #status: { readonly isEnabled: boolean; readonly revision: number } | undefined;
  #isKnown = false;
  #ownChanges = 0;

  /** The users and roles that etcd has; undefined while no member answers. */
  get found(): FoundAccess | undefined {
    if (!this.#isKnown || this.#status === undefined) return undefined;
    const { isEnabled } = this.#status;
    const hasPassword = new Map(
      Array.from(this.#tried, ([name, { result }]) => [name, result !== 'has no password']),
    );
    return { isEnabled, users: present(this.#users), roles: present(this.#roles), hasPassword };
  }

  /**
   * Forgets the status, because the cluster may come back restored, with other users at the same
   * auth revision.
   */
  lose(): void {
    this.#isKnown = false;
    this.#status = undefined;
  }

  async ask(
    wanted: DesiredAccess,
    client: MemberCalls,
    passwordOf: (user: DesiredUser) => string | undefined,
  ): Promise<void> {
    this.#isKnown = false;
    const status = await readAuthStatus(client);
    const before = this.#status;
    const hasOnlyOwnChanges =
      before?.isEnabled === status.isEnabled &&
      before.revision + this.#ownChanges === status.revision;
    if (!hasOnlyOwnChanges) this.#forget();
    this.#status = status;
    this.#ownChanges = 0;
    // Roles are read first. An error "user not found" from such a read can only be about the
    // caller, whose certificate names no user.
    await inTurn([userRecordRole, ...wanted.roles.map(({ name }) => name)], async (name) => {
      if (!this.#roles.has(name)) this.#roles.set(name, await readRole(client, name));
    });
    const recorded = recordedUsers(this.#roles.get(userRecordRole));
    const users = new Set([...wanted.users.map(({ name }) => name), ...recorded]);
    await inTurn([...users], async (name) => {
      if (!this.#users.has(name)) this.#users.set(name, await readUser(client, name));
    });
    if (status.isEnabled) await this.#tryPasswords(wanted, client, passwordOf);
    this.#accepted = new Map([...this.#accepted].filter(([name]) => users.has(name)));
    this.#isKnown = true;
  }

  /** Whether the password was accepted or set, with no outside change since. */
  isProven(name: string, password: string): boolean {
    const tried = this.#tried.get(name);
    return tried?.password === password && tried.result === 'let in';
  }

  /** An unchecked password counts as correct, since none can be checked with authentication off. */
  stateOf(name: string, password: string): PasswordState {
    const tried = this.#tried.get(name);
    if (tried?.password !== password) return { kind: 'current' };
    if (tried.result === 'has no password') return { kind: 'refused' };
    if (tried.result === 'let in') return { kind: 'current' };
    return { kind: 'other', wasCurrent: this.#accepted.get(name) === password };
  }

  /** Records a change by the operator. `password` is the user's new password. */
  changed(change: AccessChange, password: string | undefined): void {
    this.#ownChanges += 1;
    if (change.do === 'delete-role') this.#users.clear();
    if ('user' in change) this.#users.delete(change.user);
    else if ('role' in change) this.#roles.delete(change.role);
    if (change.do === 'delete-user') this.#tried.delete(change.user);
    if ('user' in change && password !== undefined) {
      this.#tried.set(change.user, { password, result: 'let in' });
      this.#accepted.set(change.user, password);
    }
  }

  refuse(change: AccessChange, message: string, nowMs: number): void {
    this.#refused.set(changeId(change), { message, untilMs: nowMs + REFUSED_MS });
  }

  refused(nowMs: number): ReadonlyMap<string, string> {
    for (const [id, { untilMs }] of this.#refused) if (untilMs <= nowMs) this.#refused.delete(id);
    return new Map([...this.#refused].map(([id, { message }]) => [id, message]));
  }

  async #tryPasswords(
    { users }: DesiredAccess,
    client: MemberCalls,
    passwordOf: (user: DesiredUser) => string | undefined,
  ): Promise<void> {
    let tries = 0;
    for (const user of users) {
      const { name } = user;
      const password = user.mayHaveOldPassword ? '' : passwordOf(user);
      const isTried = password === undefined || this.#tried.get(name)?.password === password;
      if (isTried || this.#users.get(name) === undefined || tries >= TRIES_MAX) continue;
      tries += 1;
      this.#tried.set(name, { password, result: await client.tryLogin({ name, password }) });
      if (this.isProven(name, password)) this.#accepted.set(name, password);
    }
  }

  #forget(): void {
    this.#users.clear();
    this.#roles.clear();
    this.#tried.clear();
  }
}

function present<T>(found: ReadonlyMap<string, T | undefined>): ReadonlyMap<string, T> {
  return new Map([...found].flatMap(([name, one]) => (one === undefined ? [] : [[name, one]])));
}

async function inTurn<T>(all: readonly T[], ask: (one: T) => Promise<void>): Promise<void> {
  for (let at = 0; at < all.length; at += QUESTIONS_MAX) {
    await Promise.all(all.slice(at, at + QUESTIONS_MAX).map(ask));
  }
}
