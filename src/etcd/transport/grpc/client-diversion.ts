import type { Duplex } from 'node:stream';
import type { Clock } from '../../../base/clock.ts';
import { isRefusal } from '../../errors.ts';
import { socketAddresses } from '../socket-addresses.ts';

/** etcd's client waits half a second after a failed renewal, and may then have to log in. */
const HOLD_MS = 1_000;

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
  /** The hosts whose new connections are held, each with the timer of its last refusal. */
  readonly #held = new Map<string, Promise<void>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Called before anything is written to the socket. */
  accept(socket: Duplex, dismiss: () => void): void {
    const { remote } = socketAddresses(socket);
    if (remote === undefined || socket.destroyed) return;
    this.#dismissals.set(remote, dismiss);
    socket.once('close', () => this.#dismissals.delete(remote));
    const hold = this.#held.get(hostOf(remote));
    if (hold === undefined) return;
    socket.cork();
    void hold.then(() => socket.uncork());
  }

  callFailed(error: unknown, remote = ''): void {
    const dismiss = this.#dismissals.get(remote);
    if (!isRefusal(error) || dismiss === undefined) return;
    this.#dismissals.delete(remote);
    const host = hostOf(remote);
    const hold = this.#clock.after(HOLD_MS).then(() => {
      if (this.#held.get(host) === hold) this.#held.delete(host);
    });
    this.#held.set(host, hold);
    dismiss();
  }
}

function hostOf(remote: string): string {
  return remote.slice(0, remote.lastIndexOf(':'));
}
