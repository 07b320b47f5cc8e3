import type { Clock } from '../../../base/clock.ts';
import { everyShared } from '../../../base/shared-timer.ts';
import { EtcdError } from '../../../proto/errors.ts';
import { endedFor } from '../../telemetry/calls/endings.ts';
import type { Call, RpcStream } from '../../transport/rpc.ts';
import { AbortableStream } from '../forwarded-stream.ts';
import type { Access } from '../service/access.ts';

const CHECK_MS = 1_000;
/** A client that keeps opening watches must not keep its stream for good. */
const DELAYS_MAX = 10;

/**
 * Ends the streams of a deleted user, which etcd leaves open. No data is sent on one once this
 * member has applied the deletion, and it fails at the next check.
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

  /** Undefined for a call that can have no user. */
  bind(stream: RpcStream, call: Call): UserStream | undefined {
    const mayHaveUser = this.#access.isEnabled || call.certificateSubject !== undefined;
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

export class UserStream extends AbortableStream {
  /**
   * Set by a handler that asks `isCutOff` itself before it sends data; its writes are not dropped.
   * It is called before the stream fails, and returns true if it has sent something. The failure
   * then waits for the next check, because etcd's Go client drops unread messages when it comes.
   */
  beforeFailure: (() => boolean) | undefined;
  readonly #access: Access;
  /** The user, and an auth revision at which it existed. Its token may expire later. */
  #user: { readonly name: string; readonly revision: number } | undefined;
  #isDeleted = false;
  #delays = 0;

  constructor(stream: RpcStream, call: Call, access: Access, onOver: () => void) {
    super(stream, call, onOver);
    this.#access = access;
    this.#identify();
  }

  /** Undefined while authentication has been off, or the credentials name no user. */
  get userName(): string | undefined {
    if (this.#user === undefined) this.#identify();
    return this.#user?.name;
  }

  check(): void {
    if (!this.isCutOff()) return;
    if (this.beforeFailure?.() === true && this.#delays < DELAYS_MAX) this.#delays += 1;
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
    if (!this.#isDeleted) return super.end();
    const error = endedFor('user-deleted', new EtcdError('PermissionDenied'), {
      user: this.#user?.name,
    });
    this.abort(error);
  }

  /** Once true, it stays so. */
  isCutOff(): boolean {
    if (this.#isDeleted || !this.#access.isEnabled) return this.#isDeleted;
    if (this.#user === undefined) this.#identify();
    else this.#isDeleted = !this.#access.hasUserSince(this.#user.name, this.#user.revision);
    return this.#isDeleted;
  }

  #dropsWrites(): boolean {
    return this.beforeFailure === undefined && this.isCutOff();
  }

  /** A token that must be verified or waited for names its user only later. */
  #identify(): void {
    const { revision, isEnabled } = this.#access;
    const name = isEnabled ? this.#access.userOf(this.call) : undefined;
    if (name !== undefined && this.#access.hasUserSince(name, revision))
      this.#user = { name, revision };
  }
}
