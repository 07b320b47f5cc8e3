import { type Clock, systemClock } from '../../base/clock.ts';
import { mentions } from '../../etcd/errors.ts';
import type { UserCredentials } from './member-credentials.ts';

/** Every refused login costs a member a slow hash: the next one comes after this time. */
const REFUSED_LOGIN_MS = 5_000;
/**
 * The member that gives a token knows it first, the others when they have applied the same entry:
 * for so long a refusal does not mean that it was forgotten.
 */
const SPREADING_MS = 500;
const PAUSE_MS = 100;

/** Asks one member for a token. */
export type LogIn = (user: UserCredentials) => Promise<string>;

type Login = {
  readonly password: string;
  token?: string;
  givenMs?: number;
  /** On its way; everybody waits for the same one. */
  pending?: Promise<unknown> | undefined;
  refusal?: { readonly error: unknown; readonly untilMs: number };
};

/**
 * The tokens of a cluster's users. Logging in is slow by design, so one token serves the clients of
 * all members. A learner logs nobody in, and nor does a member without a quorum; they know the
 * token that another member gave.
 */
export class UserTokens {
  /** By name. Only the newest password counts. */
  readonly #logins = new Map<string, Login>();
  readonly #members = new Set<LogIn>();
  readonly #clock: Clock;

  constructor(clock: Clock = systemClock) {
    this.#clock = clock;
  }

  /** Another member that can be asked, until the returned function is called. */
  join(member: LogIn): () => void {
    this.#members.add(member);
    return () => this.#members.delete(member);
  }

  /** undefined until somebody is logged in with this name and password. */
  tokenOf(user: UserCredentials | undefined): string | undefined {
    return this.#known(user)?.token;
  }

  /** Etcd has said that there is no such user, or not with this password, and nothing else since. */
  isRefused(user: UserCredentials): boolean {
    return this.#known(user)?.refusal !== undefined;
  }

  /** Etcd has this user now, or another password for it. */
  forget(name: string): void {
    this.#logins.delete(name);
  }

  /**
   * Gets a token other than the refused one: what another client has got meanwhile, or a new one.
   * One that is quite new is worth another try, after a pause that is over when this returns.
   * Throws what `member` throws, and for a while again without asking when the login was refused.
   */
  async renew(user: UserCredentials, refused: string | undefined, member: LogIn): Promise<void> {
    const known: Login = this.#known(user) ?? { password: user.password };
    this.#logins.set(user.name, known);
    const hasOther = (): boolean => known.token !== undefined && known.token !== refused;
    if (hasOther()) return;
    if (known.givenMs !== undefined && this.#clock.monotonicMs() < known.givenMs + SPREADING_MS) {
      return await this.#clock.after(PAUSE_MS);
    }
    if (known.pending !== undefined) {
      await known.pending;
      if (hasOther()) return;
    }
    const { refusal } = known;
    if (refusal !== undefined && this.#clock.monotonicMs() < refusal.untilMs) throw refusal.error;
    const login = this.#logIn(user, member);
    const pending = login.then(
      (token) => {
        known.token = token;
        known.givenMs = this.#clock.monotonicMs();
        delete known.refusal;
      },
      (error: unknown) => {
        if (!isWrongPassword(error)) return;
        known.refusal = { error, untilMs: this.#clock.monotonicMs() + REFUSED_LOGIN_MS };
      },
    );
    known.pending = pending;
    await pending;
    if (known.pending === pending) delete known.pending;
    await login;
  }

  /** A learner that got its data as a snapshot knows no token, and gives none: others do. */
  async #logIn(user: UserCredentials, member: LogIn): Promise<string> {
    try {
      return await member(user);
    } catch (refusal) {
      if (!isLearners(refusal)) throw refusal;
      for (const other of this.#members) {
        if (other === member) continue;
        try {
          return await other(user);
        } catch (error) {
          if (isWrongPassword(error)) throw error;
        }
      }
      throw refusal;
    }
  }

  #known(user: UserCredentials | undefined): Login | undefined {
    const known = user === undefined ? undefined : this.#logins.get(user.name);
    return known?.password === user?.password ? known : undefined;
  }
}

export function isWrongPassword(error: unknown): boolean {
  return mentions(error, 'AuthFailed', 'NoPasswordUser');
}

function isLearners(error: unknown): boolean {
  return mentions(error, 'NotSupportedForLearner');
}

/**
 * Etcd wants to know who calls, or does not know the token any more; it has done nothing. To a
 * caller without a token it may also have taken a certificate's name for a user's.
 */
export function wantsLogin(error: unknown, token: string | undefined): boolean {
  if (mentions(error, 'UserEmpty', 'InvalidAuthToken', 'AuthOldRevision')) return true;
  return token === undefined && mentions(error, 'PermissionDenied', 'UserNotFound');
}
