import type { Clock } from '../../../base/clock.ts';
import type { Random } from '../../../base/random.ts';
import { EtcdError } from '../../../proto/errors.ts';
import {
  type AuthenticateRequest,
  type AuthUserAddRequest,
  type AuthUserChangePasswordRequest,
  encodeAuthenticateResponse,
} from '../../../proto/generated/etcdserverpb.ts';
import { type AccessRequest, encodeAccessResponse } from '../../../proto/generated/etcdtspb.ts';
import { limits } from '../../config/limits.ts';
import type { Answer, Consensus } from '../../consensus/consensus.ts';
import { FairGate } from '../../scheduling/fair-gate.ts';
import { Job } from '../../scheduling/job.ts';
import type { Sharing } from '../../scheduling/sharing.ts';
import type { AuthStore } from '../../state/auth/auth-store.ts';
import type { PasswordHasher } from '../../state/auth/password-hasher.ts';
import { encodeHash } from '../../state/auth/password-hasher.ts';
import { newTokenPrefix } from '../../state/auth/simple-token.ts';
import { VerifiedPasswords } from '../../state/auth/verified-passwords.ts';
import type { Access, SampledLogger, ServiceCall, Tokens } from './access.ts';

export type AuthServiceOptions = {
  readonly consensus: Consensus;
  readonly access: Access;
  readonly auth: () => AuthStore;
  readonly currentRevision: () => number;
  readonly tokens: Tokens;
  readonly passwords: Pick<PasswordHasher, 'hash' | 'matches'>;
  readonly sharing: Sharing;
  readonly random: Random;
  readonly clock: Clock;
  readonly log: SampledLogger;
};

/** An unauthenticated client chooses the name, and may send megabytes. */
const loggedNameLengthMax = 256;

/** The Auth methods that handle passwords. The others are proposed unchanged by the RPC table. */
export class AuthService {
  readonly #options: AuthServiceOptions;
  readonly #gate: FairGate;
  readonly #verified: VerifiedPasswords;

  constructor(options: AuthServiceOptions) {
    this.#options = options;
    const { passwordHashesMax: insideMax, passwordHashesQueuedMax: waitingMax } = limits;
    this.#gate = new FairGate('logins', { insideMax, waitingMax }, options.sharing);
    this.#verified = new VerifiedPasswords({
      hasher: options.passwords,
      random: options.random,
      clock: options.clock,
      countMax: limits.verifiedPasswordsMax,
      keptMsMax: limits.verifiedPasswordMs,
    });
  }

  /**
   * Checks the password locally, so it never enters the log, and checks again if the rules changed
   * in the meantime. Throws AuthNotEnabled, AuthFailed, NoPasswordUser or TokenVerifyOnly.
   */
  async authenticate(request: AuthenticateRequest, call: ServiceCall): Promise<Answer> {
    const { signal } = call;
    const { consensus, auth, random, tokens } = this.#options;
    const { name } = request;
    await consensus.readBarrier(signal);
    for (;;) {
      const revision = await this.#checkPassword(request, call);
      const simpleToken = tokens.kind === 'simple' ? newTokenPrefix(random) : '';
      const answer = await consensus.propose({ authenticate: { name, simpleToken } }, signal);
      if (tokens.kind === 'none') throw new EtcdError('AuthFailed');
      if (revision !== auth().revision) continue;
      if (tokens.kind === 'simple') return answer;
      const nowMs = this.#options.clock.wallMs();
      const token = await tokens.tokens.sign({ username: name, revision }, nowMs);
      return { body: encodeAuthenticateResponse({ token }), revision: answer.revision };
    }
  }

  /** Only the password's hash enters the log. */
  async addUser(request: AuthUserAddRequest, call: ServiceCall): Promise<Answer> {
    const noPassword = request.options?.noPassword === true;
    const hashedPassword = noPassword ? '' : await this.#hash(request.password, call);
    return await this.#options.access.propose(
      { authUserAdd: { ...request, password: '', hashedPassword } },
      call,
    );
  }

  /** An empty password is not hashed, so it cannot be used to log in. */
  async changePassword(request: AuthUserChangePasswordRequest, call: ServiceCall): Promise<Answer> {
    const { password } = request;
    const hashedPassword =
      password === '' ? request.hashedPassword : await this.#hash(password, call);
    const authUserChangePassword = { ...request, password: '', hashedPassword };
    return await this.#options.access.propose({ authUserChangePassword }, call);
  }

  async beforeAccess({ signal }: ServiceCall): Promise<void> {
    await this.#options.consensus.readBarrier(signal);
  }

  /**
   * Reads synchronously, so the users, the roles, the auth revision and the store's revision all
   * belong to the same moment.
   */
  access({ statusOnly }: AccessRequest): Answer {
    const auth = this.#options.auth();
    const status = { enabled: auth.isEnabled, authRevision: auth.revision };
    const body = encodeAccessResponse(statusOnly ? status : { ...status, ...auth.records() });
    return { body, revision: this.#options.currentRevision() };
  }

  async #hash(password: string, call: ServiceCall): Promise<string> {
    return encodeHash(
      await this.#inTurn(call, password, () => this.#options.passwords.hash(password)),
    );
  }

  /**
   * Password checks wait in a queue for one of a few slots. A login is queued under the client that
   * sent it, because the user name in it is not proven yet. The check keeps its slot even if the
   * call is canceled, and a remembered password needs a slot too. Otherwise an attacker could take
   * the lack of a quick answer for a refusal, and go on to the next guess.
   */
  async #inTurn<T>(call: ServiceCall, password: string, work: () => Promise<T>): Promise<T> {
    const job = new Job(this.#options.access.clientOf(call), () => 'a password').until(call.signal);
    const release = await this.#gate.enter(job, 1, 1 + Math.floor(password.length / 1024));
    return await work().finally(release);
  }

  /** Returns the auth revision at which the password was valid. */
  async #checkPassword(
    { name, password }: AuthenticateRequest,
    call: ServiceCall,
  ): Promise<number> {
    const auth = this.#options.auth();
    if (!auth.isEnabled) throw new EtcdError('AuthNotEnabled');
    const user = auth.user(name);
    const { log } = this.#options;
    const refusal = (why: 'AuthFailed' | 'NoPasswordUser'): EtcdError => {
      const error = new EtcdError(why);
      const shown = name.slice(0, loggedNameLengthMax);
      log.warn('invalid authentication was requested', () => ({ user: shown, error }));
      return error;
    };
    if (user === undefined) throw refusal('AuthFailed');
    if (user.options?.noPassword === true) throw refusal('NoPasswordUser');
    const { revision } = auth;
    if (
      !(await this.#inTurn(call, password, () => this.#verified.matches(password, user.password)))
    ) {
      log.info('invalid password', () => ({ 'user-name': name }));
      throw refusal('AuthFailed');
    }
    return revision;
  }
}
