import type { Duplex } from 'node:stream';
import type { Clock } from '../../../base/clock.ts';
import { isRefusal } from '../../../proto/errors.ts';
import { socketAddresses } from '../socket-addresses.ts';

/**
 * etcd's client waits half a second after a failed renewal, and may then have to log in. Other
 * holds are shorter, because they also delay a probe over HTTP/2 from the client's address.
 */
const HOLD_MS = { renewal: 1_000, other: 400 };

/**
 * Makes a client's next call go to another member, after a draining one has refused a call.
 *
 * gRPC skips only a member to which it is still connecting. So the client's connection is
 * dismissed, and its next one gets no answer for a while. A client that names several members then
 * uses the others, and one that names only this member waits instead of spinning on refusals.
 */
export class ClientDiversion {
  readonly #clock: Clock;
  /** Dismisses the connection from an address and port. */
  readonly #dismissals = new Map<string, () => void>();
  /** The hosts whose new connections are held, each with the time at which that ends. */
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
