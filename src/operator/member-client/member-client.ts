import { type StatusObject, status } from '@grpc/grpc-js';
import type { Channel, Method } from '../../client/channel.ts';
import { mentions } from '../../proto/errors.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import type { Member, StatusResponse } from '../../proto/generated/etcdserverpb.ts';
import type { ObserveResponse } from '../../proto/generated/etcdtspb.ts';
import { MemberChannel, type TlsContexts } from './member-channel.ts';
import type { MemberCredentials, UserCredentials } from './member-credentials.ts';
import {
  type ExpectedMember,
  ForeignServerError,
  foreignReason,
  type ReportedIdentity,
  verifyIdentity,
} from './member-identity.ts';
import { isWrongPassword, type LogIn, UserTokens } from './user-tokens.ts';

const { Auth, Cluster, Failover, Health, Maintenance, Top } = methods;

/** How long a call to a member may take; a member that does not answer is unreachable. */
const CALL_TIMEOUT_MS = 2_000;
/** Membership changes wait for a quorum's disks. */
const CHANGE_TIMEOUT_MS = 10_000;
/**
 * A login costs the member a slow hash and waits for a quorum's disks. Too short a timeout would
 * cause retries that add load to an already busy machine.
 */
const LOGIN_TIMEOUT_MS = 5_000;
/**
 * The most logins for one call. More than one may be needed: a token that the client of another
 * member has just obtained may be refused too, or may reach this member late.
 */
const LOGINS_MAX = 8;
/**
 * Answers are limited, because a member may run any image, and two bytes of an answer can decode to
 * a whole object. Only users, roles and quotas need the large limit: an EtcdRole can have 256
 * ranges with two keys of 1,024 characters each, and a cluster can have 1,000 prefixes of 256
 * bytes.
 */
const ANSWER_BYTES_MAX = { usual: 64 * 1024, large: 640 * 1024 };
/**
 * The member list is limited, because a reconcile pass compares every listed member with every
 * other.
 */
export const MEMBERS_MAX = 128;

/** The calls that change a cluster, and that read its users. */
export type MemberCalls = Pick<MemberClient, 'read' | 'change' | 'tryLogin'>;

/** Returns a member's client; undefined while the member has no address. */
export type ClientOf = (memberName: string) => MemberCalls | undefined;

/**
 * A client for one member. An address can be reassigned, so every mutating call first verifies the
 * member's identity.
 */
export class MemberClient {
  readonly endpoint: string;
  readonly #expected: () => ExpectedMember | undefined;
  readonly #credentials: () => MemberCredentials | undefined;
  readonly #tokens: UserTokens;
  readonly #channel: MemberChannel;
  readonly #logIn: LogIn = (user) => this.#authenticate(user);
  readonly #leave: () => void;
  /** The connection of the newest Failover.Observe stream. */
  #observed: Channel | undefined;

  /**
   * `endpoint` is a client URL such as `http://127.0.0.1:2379`. Without an expected member the
   * client is read-only. Credentials are fetched for every call, so changes apply immediately.
   * Clients of one cluster share its tokens and TLS contexts.
   */
  constructor(
    endpoint: string,
    expected: () => ExpectedMember | undefined = () => undefined,
    memberCredentials: () => MemberCredentials | undefined = () => undefined,
    tokens = new UserTokens(),
    contexts?: TlsContexts,
  ) {
    this.endpoint = endpoint;
    this.#expected = expected;
    this.#credentials = memberCredentials;
    this.#tokens = tokens;
    this.#leave = tokens.join(this.#logIn);
    this.#channel = new MemberChannel(endpoint, () => memberCredentials()?.tls, contexts);
  }

  get hasUser(): boolean {
    return this.#credentials()?.user !== undefined;
  }

  close(): void {
    this.#leave();
    this.#channel.close();
  }

  status(): Promise<StatusResponse> {
    return this.#call(Maintenance.Status, {});
  }

  /** A linearizable list is confirmed by a quorum; a serializable one may be stale. */
  async memberList(linearizable: boolean): Promise<readonly Member[]> {
    const { members } = await this.#call(Cluster.MemberList, { linearizable });
    if (members.length > MEMBERS_MAX) throw new Error(`it lists more than ${MEMBERS_MAX} members`);
    return members;
  }

  /** Checks whether etcd accepts this user's password. Authentication must be enabled. */
  async tryLogin(user: UserCredentials): Promise<'let in' | 'wrong password' | 'has no password'> {
    try {
      await this.#logIn(user);
      return 'let in';
    } catch (error) {
      if (!isWrongPassword(error)) throw error;
      return mentions(error, 'NoPasswordUser') ? 'has no password' : 'wrong password';
    }
  }

  /** Returns why the responder cannot be the expected member, or undefined if it can be. */
  foreignReason(shown: ReportedIdentity): string | undefined {
    const expected = this.#expected();
    return expected === undefined ? undefined : foreignReason(expected, shown);
  }

  /**
   * Reports until the returned function is called or the stream ends; `onEnd` is called at most
   * once.
   */
  observe(onReport: (report: ObserveResponse) => void, onEnd: (error: Error) => void): () => void {
    let cancel = (): void => {};
    let isCancelled = false;
    const report = (one: ObserveResponse): void => {
      const clusterId = one.header?.clusterId ?? 0n;
      // Reports from another cluster say nothing about our leader.
      if (this.foreignReason({ clusterId, peerUrls: undefined }) === undefined) onReport(one);
    };
    const follow = async (): Promise<Error> => {
      for (let logins = 0; ; logins += 1) {
        if (isCancelled) return new Error('cancelled');
        const token = this.#token();
        const ended = await new Promise<Error>((resolve) => {
          cancel = this.#openStream(token, report, resolve);
        });
        if (logins === LOGINS_MAX) return ended;
        await this.#loginAfter(ended, token);
      }
    };
    const end = (error: unknown): void => {
      if (isCancelled) return;
      onEnd(error instanceof Error ? error : new Error(String(error)));
    };
    follow().then(end, end);
    return () => {
      isCancelled = true;
      cancel();
    };
  }

  /**
   * Resolves to whether the process behind the stream answers. A refusal counts as an answer. The
   * ping needs no login, and waits for as long as the connection lasts.
   */
  async ping(): Promise<boolean> {
    try {
      return (await this.#observed?.call(bounded(Health.Check), {}, {})) !== undefined;
    } catch (error) {
      const { code = status.UNAVAILABLE } = error as Partial<StatusObject>;
      return ![status.UNAVAILABLE, status.CANCELLED, status.INTERNAL].includes(code);
    }
  }

  #openStream(
    token: string | undefined,
    onReport: (report: ObserveResponse) => void,
    onEnd: (error: Error) => void,
  ): () => void {
    const { channel, done } = this.#channel.forCall();
    this.#observed = channel;
    const stream = channel.serverStream(bounded(Failover.Observe), {}, { token });
    let wasOpen = false;
    stream.on('data', (report: ObserveResponse) => {
      wasOpen = true;
      try {
        onReport(report);
      } catch (error) {
        // An error that is thrown from an event listener would end the operator.
        onEnd(error as Error);
        stream.cancel();
      }
    });
    stream.on('error', onEnd);
    stream.on('end', () => onEnd(new Error('the member ended the stream')));
    // This event fires exactly once, however the stream ends. The first redial keeps the channel.
    stream.on('status', ({ code }: StatusObject) => done(wasOpen ? undefined : code));
    return () => stream.cancel();
  }

  /** Makes a read-only call. */
  read<Q, R>(method: Method<Q, R>, request: NoInfer<Q>, timeoutMs?: number): Promise<R> {
    return this.#call(method, request, timeoutMs);
  }

  /** Makes a call that waits for a quorum's disks, after verifying the member's identity. */
  async change<Q, R>(
    method: Method<Q, R>,
    request: NoInfer<Q>,
    timeoutMs = CHANGE_TIMEOUT_MS,
  ): Promise<R> {
    await this.#verifyIdentity();
    return await this.#call(method, request, timeoutMs);
  }

  /** Verifies the identity every time, because the address may have been reassigned. */
  async #verifyIdentity(): Promise<void> {
    const expected = this.#expected();
    if (expected === undefined)
      throw new ForeignServerError('no member is expected at this address');
    // Authentication may hide the member list; the cluster id must then suffice.
    const list = this.memberList(false).catch(() => undefined);
    const { header } = await this.status();
    const peerUrls = (await list)?.flatMap(({ peerURLs }) => peerURLs);
    verifyIdentity(expected, { clusterId: header?.clusterId ?? 0n, peerUrls });
  }

  async #call<Q, R>(
    method: Method<Q, R>,
    request: NoInfer<Q>,
    timeoutMs = CALL_TIMEOUT_MS,
  ): Promise<R> {
    for (let logins = 0; ; logins += 1) {
      const token = this.#token();
      try {
        return await this.#callOnce(method, request, timeoutMs, token);
      } catch (error) {
        if (logins === LOGINS_MAX) throw error;
        await this.#loginAfter(error, token);
      }
    }
  }

  #token(): string | undefined {
    return this.#tokens.tokenOf(this.#credentials()?.user);
  }

  /** Replaces a refused token. Throws if a login cannot help or is refused. */
  async #loginAfter(error: unknown, refused: string | undefined): Promise<void> {
    const user = this.#credentials()?.user;
    if (!this.#tokens.needsNewToken(error, refused) || user === undefined) throw error;
    try {
      await this.#tokens.renew(user, refused, this.#logIn);
    } catch (cause) {
      const [refusal, why] = [error, cause].map((one) => (one instanceof Error ? one.message : ''));
      throw new Error(`${refusal}; no login as ${user.name}: ${why}`, { cause });
    }
  }

  async #authenticate({ name, password }: UserCredentials): Promise<string> {
    return (await this.#callOnce(Auth.Authenticate, { name, password }, LOGIN_TIMEOUT_MS)).token;
  }

  async #callOnce<Q, R>(
    method: Method<Q, R>,
    request: NoInfer<Q>,
    timeoutMs: number,
    token?: string,
  ): Promise<R> {
    const { channel, done } = this.#channel.forCall();
    const deadline = Date.now() + timeoutMs;
    const answer = channel.call(bounded(method), request, { deadline, token });
    answer.then(
      () => done(),
      ({ code }: Partial<StatusObject>) => done(code),
    );
    return await answer;
  }
}

function bounded<Q, R, Kind>(method: Method<Q, R, Kind>): Method<Q, R, Kind> {
  const { path } = method;
  const isLarge = path.startsWith('/etcdserverpb.Auth/') || path === Top.Quotas.path;
  const bytesMax = ANSWER_BYTES_MAX[isLarge ? 'large' : 'usual'];
  const decodeResponse = (bytes: Uint8Array): R => {
    if (bytes.length > bytesMax) throw new Error(`the answer has more than ${bytesMax} bytes`);
    return method.decodeResponse(bytes);
  };
  return { ...method, decodeResponse };
}
