import { status } from '@grpc/grpc-js';
import { type Clock, systemClock } from '../../base/clock.ts';
import { mentions } from '../../proto/errors.ts';
import type { UserCredentials } from './member-credentials.ts';

/** The back-off after a refused login, since each attempt costs a member a slow hash. */
const REFUSED_LOGIN_MS = 5_000;
/**
 * The time for a new token to reach all members, which learn it by applying its entry. During this
 * time a refusal does not mean that the token has expired.
 */
const SPREADING_MS = 500;
const PAUSE_MS = 100;

/** Asks one member for a token. */
export type LogIn = (user: UserCredentials) => Promise<string>;

type Login = {
  readonly password: string;
  token?: string;
  givenMs?: number;
  /** The login in flight, which all callers share. */
  pending?: Promise<unknown> | undefined;
  refusal?: { readonly error: unknown; readonly untilMs: number };
};

/**
 * Caches the tokens of a cluster's users. Logging in is slow by design, so the clients of all
 * members share one token. Learners and members without a quorum cannot issue tokens, but accept
 * those of other members.
 */
export class UserTokens {
  /** Logins by user name. Only the newest password counts. */
  readonly #logins = new Map<string, Login>();
  readonly #members = new Set<LogIn>();
  readonly #clock: Clock;
  #wasDemanded = false;

  constructor(clock: Clock = systemClock) {
    this.#clock = clock;
  }

  /** Registers a member that can be asked for tokens, until the returned function is called. */
  join(member: LogIn): () => void {
    this.#members.add(member);
    return () => this.#members.delete(member);
  }

  /** The user's token; undefined until a login with this name and password has succeeded. */
  tokenOf(user: UserCredentials | undefined): string | undefined {
    return this.#known(user)?.token;
  }

  /**
   * Whether the call was refused, without effect, for a missing or stale token. For a call without
   * a token, etcd may also have treated the certificate's name as a user.
   */
  needsNewToken(error: unknown, token: string | undefined): boolean {
    const isNeeded =
      mentions(error, 'UserEmpty', 'InvalidAuthToken', 'AuthOldRevision') ||
      (token === undefined && mentions(error, 'PermissionDenied', 'UserNotFound'));
    this.#wasDemanded ||= isNeeded;
    return isNeeded;
  }

  /**
   * Whether a member has demanded a token. That may be the only sign that authentication is on,
   * because a member shows its status to any caller with a certificate.
   */
  get wasDemanded(): boolean {
    return this.#wasDemanded;
  }

  /** Whether etcd's latest answer was that this user or password is invalid. */
  isRefused(user: UserCredentials): boolean {
    return this.#known(user)?.refusal !== undefined;
  }

  /** Whether that refusal is so recent that etcd is not asked again yet. */
  isBackingOff(user: UserCredentials): boolean {
    return this.#clock.monotonicMs() < (this.#known(user)?.refusal?.untilMs ?? -Infinity);
  }

  /** Treats a user as refused if it can log in, but lacks the rights that the operator needs. */
  deny({ name, password }: UserCredentials, error: unknown): void {
    const untilMs = this.#clock.monotonicMs() + REFUSED_LOGIN_MS;
    this.#logins.set(name, { password, refusal: { error, untilMs } });
  }

  /** Drops the cached login after the user was created or its password changed. */
  forget(name: string): void {
    this.#logins.delete(name);
  }

  /**
   * Replaces a refused token, either with a token that another client has obtained meanwhile, or by
   * a new login. A very recent token is kept, because it may not have reached the member yet: this
   * pauses, and the caller retries. Throws the error of `member`. After a refused login, that error
   * is thrown again for a while without asking.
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

  /**
   * Falls back to other members, because a learner issues no tokens, and knows none after a
   * snapshot.
   */
  async #logIn(user: UserCredentials, member: LogIn): Promise<string> {
    try {
      return await member(user);
    } catch (refusal) {
      if (!mentions(refusal, 'NotSupportedForLearner')) throw refusal;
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

/** Whether the member refused a call that had no user, or a user without the needed rights. */
export function isAccessDenied(error: unknown): boolean {
  return mentions(error, 'UserEmpty', 'PermissionDenied', 'InvalidAuthToken', 'UserNotFound');
}

/**
 * Whether authentication is on and the operator has no accepted user. An unanswered login, as
 * during an election, does not show that.
 */
export function isAuthRefusal(error: unknown): boolean {
  if (!isAccessDenied(error)) return false;
  const { cause } = error as Error;
  const { code } = (cause ?? {}) as { readonly code?: unknown };
  return code !== status.UNAVAILABLE && code !== status.DEADLINE_EXCEEDED;
}
