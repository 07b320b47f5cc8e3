import { createHash } from 'node:crypto';
import type { Clock } from '../../../base/clock.ts';
import type { LogFields } from '../../../base/log.ts';
import type { UserCertificate } from '../../../base/reports/client-summary.ts';
import { EtcdError, isEtcdError } from '../../../proto/errors.ts';
import type { InternalRaftRequestInit } from '../../../proto/generated/etcdserverpb.ts';
import { type Caller, type Cancelable, callAsPromise } from '../../consensus/caller.ts';
import type { Answer, Consensus, DecodedRequest } from '../../consensus/consensus.ts';
import { type AuthInfo, anonymous, rootName } from '../../state/auth/auth-info.ts';
import type { AuthStore } from '../../state/auth/auth-store.ts';
import type { JwtTokens } from '../../state/auth/jwt-token.ts';
import type { KeyRanges } from '../../state/auth/key-ranges.ts';
import type { AttachedKeys, AuthContext } from '../../state/auth/request-permission.ts';
import { type SimpleTokens, simpleTokenIndex } from '../../state/auth/simple-token.ts';
import type { Client } from '../../telemetry/calls/client.ts';
import { clientOf } from '../../telemetry/calls/client.ts';

/**
 * The `call` in every service's `(request, call)`: the client's credentials and its abort signal. A
 * call of any transport satisfies it.
 */
export interface ServiceCall {
  /** The first value under this lower-case name. */
  metadata(name: string): string | undefined;
  /** Whether the call came through the JSON gateway, where certificates do not identify users. */
  readonly viaGateway: boolean;
  /** The client's verified certificate, if it may identify a user. */
  readonly certificate?: UserCertificate | undefined;
  readonly signal?: AbortSignal;
  readonly remoteAddress?: string | undefined;
}

export type Tokens =
  | { readonly kind: 'simple'; readonly tokens: SimpleTokens }
  | { readonly kind: 'jwt'; readonly tokens: JwtTokens }
  /** An empty `--auth-token` disables login. */
  | { readonly kind: 'none' };

/** A log that samples its lines, because unauthenticated clients can cause them. */
export type SampledLogger = Record<
  'info' | 'warn',
  (message: string, fields: () => LogFields) => void
>;

export type AccessOptions = {
  readonly consensus: Consensus;
  /** Returns the current users and roles; a snapshot from the leader replaces them. */
  readonly auth: () => AuthStore;
  readonly attachedKeys: AttachedKeys;
  readonly tokens: Tokens;
  readonly appliedIndex: () => number;
  /** Whether the call's connection was opened while authentication was disabled. */
  readonly predatesAuth?: (call: ServiceCall) => boolean;
  readonly clock: Clock;
  readonly log: SampledLogger;
};

type Identified = AuthInfo | undefined;

/**
 * Bounds the cache of clients. Without the cache, building the `Client` for every call would slow a
 * short list by a few per cent.
 */
const knownClientsMax = 1_024;

/**
 * Metadata that external JSON gateways add to forwarded calls. etcd checks only the first, which a
 * client can avoid by omitting the Accept header.
 */
const gatewayMarks = ['grpcgateway-accept', 'x-forwarded-host'];

/** Identifies clients and checks their rights. With authentication disabled, all is allowed. */
export class Access {
  readonly #options: AccessOptions;
  /**
   * The user of each call whose token was resolved asynchronously, after a wait or a verification.
   */
  readonly #lateUsers = new WeakMap<ServiceCall, string>();
  /** Caches the `Client` that each recent connection was last identified as. */
  readonly #clients = new Map<string | undefined, { user: string | undefined; client: Client }>();

  constructor(options: AccessOptions) {
    this.#options = options;
  }

  get isEnabled(): boolean {
    return this.#options.auth().isEnabled;
  }

  get revision(): number {
    return this.#options.auth().revision;
  }

  hasUser(name: string): boolean {
    return this.#options.auth().user(name) !== undefined;
  }

  hasUserSince(name: string, revision: number): boolean {
    return this.#options.auth().hasUserSince(name, revision);
  }

  hasRevokedCertificate({ certificate }: ServiceCall): boolean {
    if (certificate === undefined) return false;
    const { commonName, notBeforeSeconds } = certificate;
    return this.#options.auth().isCertificateRevoked(commonName, notBeforeSeconds);
  }

  /** Empty for a user without a password, or one that does not exist. */
  passwordHashOf(name: string): Uint8Array {
    return this.#options.auth().user(name)?.password ?? new Uint8Array(0);
  }

  readableBy(name: string | undefined): KeyRanges {
    return this.#options.auth().readableBy(name);
  }

  /**
   * Returns the user named by a token or certificate, or undefined if there is no such credential
   * or authentication is disabled. A known token resolves synchronously. Throws InvalidAuthToken.
   */
  identify(call: ServiceCall): Identified | Promise<Identified> {
    if (!this.isEnabled) return undefined;
    const token = tokenOf(call);
    if (token === undefined) return this.#bySubject(call);
    try {
      const info = this.#byToken(token, call);
      if (!(info instanceof Promise)) return info;
      const remember = (late: AuthInfo): AuthInfo => {
        this.#lateUsers.set(call, late.username);
        return late;
      };
      return info.then(remember, (error) => this.#refuse(token, error));
    } catch (error) {
      return this.#refuse(token, error);
    }
  }

  /**
   * Returns the user to name in reports, as far as the user is known by now. Never use the result
   * to grant rights. This method logs nothing and does not extend a token's life. A certificate
   * names a user even while authentication is disabled.
   */
  userOf(call: ServiceCall): string | undefined {
    const token = this.isEnabled ? tokenOf(call) : undefined;
    if (token === undefined) {
      const { certificate, viaGateway } = call;
      const isOwn = certificate !== undefined && !viaGateway && !isForwarded(call);
      return isOwn && !this.hasRevokedCertificate(call) ? certificate.commonName : undefined;
    }
    const { tokens } = this.#options;
    const owner = tokens.kind === 'none' ? undefined : tokens.tokens.ownerOf(token);
    return owner ?? this.#lateUsers.get(call);
  }

  /** The sender of a call, for reports and fair queues; see `userOf`. */
  clientOf(call: ServiceCall): Client {
    const user = this.userOf(call);
    const { remoteAddress } = call;
    const known = this.#clients.get(remoteAddress);
    if (known !== undefined && known.user === user) return known.client;
    const client = clientOf(user, remoteAddress);
    if (this.#clients.size >= knownClientsMax) this.#clients.clear();
    this.#clients.set(remoteAddress, { user, client });
    return client;
  }

  /** Logs a digest of the token, never the token: it may be valid on another member. */
  #refuse(token: string, error: unknown): never {
    if (!isEtcdError(error, 'InvalidAuthToken')) throw error;
    const { log } = this.#options;
    const { cause } = error as Error;
    if (cause !== undefined) log.warn('failed to parse a JWT token', () => ({ error: cause }));
    log.warn('invalid auth token', () => ({
      'token-fingerprint': createHash('sha256').update(token).digest('hex').slice(0, 12),
    }));
    throw error;
  }

  #byToken(token: string, call: ServiceCall): AuthInfo | Promise<AuthInfo> {
    const { tokens } = this.#options;
    switch (tokens.kind) {
      case 'simple':
        return this.#bySimpleToken(tokens.tokens, token, call);
      case 'jwt':
        return tokens.tokens.verify(token, this.#options.clock.wallMs());
      case 'none':
        throw new EtcdError('InvalidAuthToken');
    }
  }

  /**
   * Proposes a request with the client's identity, against which the applier checks it. With
   * authentication disabled the request is proposed unchanged.
   */
  proposeFor(
    request: InternalRaftRequestInit,
    call: ServiceCall,
    caller: Caller<Answer>,
    decoded?: DecodedRequest,
  ): void {
    const { consensus } = this.#options;
    if (!this.isEnabled) return consensus.proposeFor(request, caller, decoded);
    const info = this.identify(call);
    if (!(info instanceof Promise)) return consensus.proposeFor(inNameOf(info, request), caller);
    info
      .then((identified) => consensus.proposeFor(inNameOf(identified, request), caller))
      .catch((error: unknown) => caller.failed(error));
  }

  propose(request: InternalRaftRequestInit, call: ServiceCall): Promise<Answer> {
    return callAsPromise(call.signal, (caller) => this.proposeFor(request, call, caller));
  }

  /** Throws UserEmpty or InvalidAuthToken. */
  async requireUser(call: ServiceCall): Promise<void> {
    const info = await this.identify(call);
    if (info === undefined && this.isEnabled) throw new EtcdError('UserEmpty');
  }

  /** Throws UserEmpty, InvalidAuthToken, UserNotFound or PermissionDenied. */
  async requireRoot(call: ServiceCall): Promise<void> {
    const info = await this.identify(call);
    this.#options.auth().checkRoot(info ?? anonymous);
  }

  /** Returns the client's identity and the current rules, to check a request served locally. */
  async asking(call: ServiceCall): Promise<AuthContext> {
    return this.#askingAs((await this.identify(call)) ?? anonymous);
  }

  /**
   * Runs `check`, which throws to refuse, and then `read`. If the rules change during the read, the
   * result is discarded and the caller gets AuthOldRevision.
   */
  readFor<T>(
    call: ServiceCall,
    check: (asking: AuthContext) => void,
    caller: Caller<T>,
    read: (caller: Caller<T>) => void,
  ): void {
    const readAs = (identified: Identified): void => {
      const info = identified ?? anonymous;
      check(this.#askingAs(info));
      const { revision } = info;
      read(revision === 0 ? caller : new UnderSameRules(caller, revision, () => this.revision));
    };
    const info = this.identify(call);
    if (!(info instanceof Promise)) return readAs(info);
    info.then(readAs).catch((error: unknown) => caller.failed(error));
  }

  /**
   * Logs the two causes for which every permission check will fail: an outdated auth revision, and
   * an unknown user. For writes, the applier logs them.
   */
  #askingAs(info: AuthInfo): AuthContext {
    const { log, attachedKeys } = this.#options;
    const auth = this.#options.auth();
    const { username, revision } = info;
    if (revision !== 0 && revision < auth.revision) {
      log.warn('request auth revision is less than current node auth revision', () => ({
        'current node auth revision': auth.revision,
        'request auth revision': revision,
        'user-name': username,
      }));
    } else if (revision !== 0 && auth.user(username) === undefined) {
      log.warn('cannot find a user for permission check', () => ({ 'user-name': username }));
    }
    return { auth, info, attachedKeys };
  }

  /**
   * Identifies the user by the client certificate. A call through a gateway is not identified,
   * because its certificate is the gateway's and not the client's.
   */
  #bySubject(call: ServiceCall): Identified {
    const { viaGateway, certificate } = call;
    if (certificate === undefined || viaGateway) return undefined;
    const { commonName, notBeforeSeconds } = certificate;
    if (isForwarded(call)) {
      this.#options.log.warn('ignoring common name in gRPC-gateway proxy request', () => ({
        'common-name': commonName,
      }));
      return undefined;
    }
    const auth = this.#options.auth();
    const isRevoked = auth.isCertificateRevoked(commonName, notBeforeSeconds);
    // A client that has a password, and connected before authentication was enabled, was told that
    // it needs no token. It logs in only when it gets UserEmpty. So if its certificate names no
    // user, it is treated as anonymous. Newer connections get etcd's PermissionDenied, which
    // `endpoint health` counts as healthy.
    const isStranger = isRevoked || auth.user(commonName) === undefined;
    if (isStranger && this.#options.predatesAuth?.(call) === true) return anonymous;
    if (!isRevoked) return { username: commonName, revision: auth.revision };
    this.#options.log.warn('refused a revoked client certificate; issue a new one', () => ({
      'common-name': commonName,
      'not-before': new Date(notBeforeSeconds * 1_000).toISOString(),
      'remote-addr': call.remoteAddress,
    }));
    throw new EtcdError('PermissionDenied');
  }

  #bySimpleToken(
    tokens: SimpleTokens,
    token: string,
    call: ServiceCall,
  ): AuthInfo | Promise<AuthInfo> {
    const known = this.#known(tokens, token);
    if (known !== undefined) return known;
    const index = simpleTokenIndex(token);
    if (index === undefined || index < this.#options.appliedIndex()) {
      throw new EtcdError('InvalidAuthToken');
    }
    // This member may not have applied the login yet, so it catches up with a read barrier. Waiting
    // for `index` itself could take days, because the token may be from before a restore, or from
    // the cluster that this one was copied from as a replica.
    return this.#options.consensus.readBarrier(call.signal).then(() => {
      const now = this.#known(tokens, token);
      if (now === undefined) throw new EtcdError('InvalidAuthToken');
      return now;
    });
  }

  #known(tokens: SimpleTokens, token: string): AuthInfo | undefined {
    const { auth, clock } = this.#options;
    const username = tokens.usernameOf(token, clock.monotonicMs());
    return username === undefined ? undefined : { username, revision: auth().revision };
  }
}

/** Delivers a read's result only if the auth revision is unchanged since the permission check. */
class UnderSameRules<T> implements Caller<T> {
  readonly #caller: Caller<T>;
  readonly #revision: number;
  readonly #currentRevision: () => number;

  constructor(caller: Caller<T>, revision: number, currentRevision: () => number) {
    this.#caller = caller;
    this.#revision = revision;
    this.#currentRevision = currentRevision;
  }

  answered(value: T): void {
    if (this.#revision === this.#currentRevision()) this.#caller.answered(value);
    else this.#caller.failed(new EtcdError('AuthOldRevision'));
  }

  failed(error: unknown): void {
    this.#caller.failed(error);
  }

  waitsFor(work: Cancelable): void {
    this.#caller.waitsFor(work);
  }
}

function isForwarded(call: ServiceCall): boolean {
  return gatewayMarks.some((mark) => call.metadata(mark) !== undefined);
}

export function inNameOf(
  info: Identified,
  request: InternalRaftRequestInit,
): InternalRaftRequestInit {
  if (info === undefined) return request;
  return { ...request, header: { username: info.username, authRevision: info.revision } };
}

/** The JSON gateway and HTTP clients use `authorization`, gRPC clients `token`. */
export function tokenOf(call: ServiceCall): string | undefined {
  const text = call.metadata('token') ?? call.metadata('authorization');
  return text?.startsWith('Bearer ') === true ? text.slice('Bearer '.length) : text;
}

/** Marks one of the server's own requests as root's while authentication is enabled. */
export function asRoot(auth: AuthStore, request: InternalRaftRequestInit): InternalRaftRequestInit {
  if (!auth.isEnabled) return request;
  return { ...request, header: { username: rootName, authRevision: auth.revision } };
}
