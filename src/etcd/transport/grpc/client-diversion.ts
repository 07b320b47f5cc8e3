import type { Duplex } from 'node:stream';
import type { Clock } from '../../../base/clock.ts';
import { isRefusal } from '../../../proto/errors.ts';
import { socketAddresses } from '../socket-addresses.ts';

/**
 * How long new connections are held. etcd's client waits half a second after a failed lease
 * renewal, and may then have to log in. After other calls the hold is shorter, because it also
 * delays any HTTP/2 probe from the client's address.
 */
const HOLD_MS = { renewal: 1_000, other: 400 };

/**
 * Makes a client's next call go to another member, after this member has refused a call because it
 * is draining (sending its clients elsewhere).
 *
 * gRPC skips a member only while it is still connecting to that member. So the client's connection
 * is dismissed, and its next connection is held: it gets no answer for a while. A client with
 * several endpoints then uses the others. A client with only this endpoint waits, instead of
 * spinning on refusals.
 */
export class ClientDiversion {
  readonly #clock: Clock;
  /** For each remote `address:port`, the function that dismisses its connection. */
  readonly #dismissals = new Map<string, () => void>();
  /** The hosts whose new connections are held, each with the time at which the hold ends. */
  readonly #heldUntilMs = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Called before anything is written to the socket. */
  accept(socket: Duplex, dismiss: () => void): void {
    const { remote } = socketAddresses(socket);
    if (remote === undefined || socket.destroyed) return;
    this.#dismissals.set(remote, dismiss);
    socket.once('close', () => this.#dismissals.delete(remote));
    const untilMs = this.#heldUntilMs.get(hostOf(remote));
    if (untilMs === undefined) return;
    socket.cork();
    void this.#clock.after(untilMs - this.#clock.monotonicMs()).then(() => socket.uncork());
  }

  callFailed(error: unknown, path: string, remote = ''): void {
    const dismiss = this.#dismissals.get(remote);
    if (!isRefusal(error) || dismiss === undefined) return;
    this.#dismissals.delete(remote);
    this.#hold(hostOf(remote), HOLD_MS[path.endsWith('/LeaseKeepAlive') ? 'renewal' : 'other']);
    dismiss();
  }

  #hold(host: string, ms: number): void {
    const untilMs = this.#clock.monotonicMs() + ms;
    if (untilMs <= (this.#heldUntilMs.get(host) ?? 0)) return;
    this.#heldUntilMs.set(host, untilMs);
    void this.#clock.after(ms).then(() => {
      if (this.#heldUntilMs.get(host) === untilMs) this.#heldUntilMs.delete(host);
    });
  }
}

function hostOf(remote: string): string {
  return remote.slice(0, remote.lastIndexOf(':'));
}
