import { equalBytes } from '../../../base/bytes.ts';
import type { Clock } from '../../../base/clock.ts';
import { everyShared } from '../../../base/shared-timer.ts';
import { Code, EtcdError, StatusError } from '../../../proto/errors.ts';
import { endedFor, type LoginEnd } from '../../telemetry/calls/endings.ts';
import type { Call, RpcStream } from '../../transport/rpc.ts';
import { AbortableStream } from '../forwarded-stream.ts';
import { type Access, tokenOf } from '../service/access.ts';

const CHECK_MS = 1_000;
/**
 * `UserStreams` checks its streams periodically. The failure of a stream is put off for at most
 * this many checks (see `beforeFailure`). Otherwise a client that keeps opening watches could keep
 * its stream forever.
 */
const DELAYS_MAX = 10;

/**
 * Ends a stream when its user is deleted, its certificate is revoked, or the password that its
 * token came from is changed. etcd leaves such streams open. Once this member has applied the
 * change, no more data is sent on the stream, and the stream fails at the next periodic check.
 */
export class UserStreams {
  readonly #access: Access;
  readonly #clock: Clock;
  readonly #open = new Set<UserStream>();
  #stop: (() => void) | undefined;

  constructor(access: Access, clock: Clock) {
    this.#access = access;
    this.#clock = clock;
  }

  /** Wraps a stream. Returns undefined if the call cannot have a user. */
  bind(stream: RpcStream, call: Call): UserStream | undefined {
    const mayHaveUser = this.#access.isEnabled || call.certificate !== undefined;
    if (!mayHaveUser || call.signal.aborted) return undefined;
    const bound: UserStream = new UserStream(stream, call, this.#access, () => this.#forget(bound));
    this.#open.add(bound);
    this.#stop ??= everyShared(this.#clock, CHECK_MS, () => {
      for (const open of this.#open) open.check();
    });
    return bound;
  }

  #forget(stream: UserStream): void {
    this.#open.delete(stream);
    if (this.#open.size > 0) return;
    this.#stop?.();
    this.#stop = undefined;
  }
}

/** The user of a stream. The stream goes on when the user's token expires. */
type Login = {
  readonly name: string;
  /** An auth revision at which the user existed. */
  readonly revision: number;
  /** The user's password hash at that revision; undefined for a login by certificate. */
  readonly password: Uint8Array | undefined;
};

export class UserStream extends AbortableStream {
  /**
   * A handler sets this if it checks `isCutOff` itself before it sends data. The writes of such a
   * handler are not dropped. The function is called before the stream fails, and returns true if it
   * has sent something. The failure then waits for the next check, because etcd's Go client drops
   * its unread messages when a stream fails.
   */
  beforeFailure: ((reason: LoginEnd) => boolean) | undefined;
  readonly #access: Access;
  #login: Login | undefined;
  #ended: LoginEnd | undefined;
  #delays = 0;

  constructor(stream: RpcStream, call: Call, access: Access, onOver: () => void) {
    super(stream, call, onOver);
    this.#access = access;
    this.#identify();
  }

  /** Undefined until the user is known, and if the credentials name no user. */
  get userName(): string | undefined {
    if (this.#login === undefined) this.#identify();
    return this.#login?.name;
  }

  check(): void {
    if (!this.isCutOff() || this.#ended === undefined) return;
    if (this.beforeFailure?.(this.#ended) === true && this.#delays < DELAYS_MAX) this.#delays += 1;
    else this.end();
  }

  override write(message: Uint8Array): boolean {
    return this.#dropsWrites() || super.write(message);
  }

  override writeParts(head: Uint8Array, headBytes: number, rest: Uint8Array): boolean {
    return this.#dropsWrites() || super.writeParts(head, headBytes, rest);
  }

  override writeInChunks(chunks: readonly Uint8Array[]): boolean {
    return this.#dropsWrites() || super.writeInChunks(chunks);
  }

  /** A stream whose messages were dropped must not end as a success. */
  override end(): void {
    if (this.#ended === undefined) return super.end();
    // After UNAVAILABLE, a client that knows the new password logs in and resumes.
    const error =
      this.#ended === 'user-deleted'
        ? new EtcdError('PermissionDenied')
        : new StatusError(Code.unavailable, 'etcdserver: the password has changed, log in again');
    this.abort(endedFor(this.#ended, error, { user: this.#login?.name }));
  }

  /** Whether the user has lost the right to this stream. Once true, it stays true. */
  isCutOff(): boolean {
    if (this.#ended === undefined && this.#access.isEnabled) {
      if (this.#login === undefined) this.#identify();
      else this.#ended = this.#endOf(this.#login);
    }
    return this.#ended !== undefined;
  }

  /**
   * Compares the password hashes, because a change may have come in a snapshot from the leader and
   * not as an entry.
   */
  #endOf({ name, revision, password }: Login): LoginEnd | undefined {
    if (revision === this.#access.revision) return undefined;
    if (!this.#access.hasUserSince(name, revision)) return 'user-deleted';
    if (password === undefined)
      return this.#access.hasRevokedCertificate(this.call) ? 'user-deleted' : undefined;
    const now = this.#access.passwordHashOf(name);
    return password === now || equalBytes(password, now) ? undefined : 'password-changed';
  }

  #dropsWrites(): boolean {
    return this.beforeFailure === undefined && this.isCutOff();
  }

  /**
   * Tries to find the stream's user. It is tried again later if the token is not yet verified or
   * has not reached this member.
   */
  #identify(): void {
    const { revision, isEnabled } = this.#access;
    const name = isEnabled ? this.#access.userOf(this.call) : undefined;
    if (name === undefined || !this.#access.hasUserSince(name, revision)) return;
    const hasToken = tokenOf(this.call) !== undefined;
    const password = hasToken ? this.#access.passwordHashOf(name) : undefined;
    this.#login = { name, revision, password };
  }
}
