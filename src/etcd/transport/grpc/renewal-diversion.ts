import type { Duplex } from 'node:stream';
import type { Clock } from '../../../base/clock.ts';
import { OutageError } from '../../errors.ts';
import { socketAddresses } from '../socket-addresses.ts';

/** etcd's client waits half a second after a failed renewal, and may then have to log in. */
const HOLD_MS = 1_000;

/**
 * Makes a client's next lease renewal go to another member, after a draining one has refused it.
 *
 * etcd's client never repeats that stream at once, and its other calls can bring its round robin
 * back to this member before every attempt. It skips only a member to which it is still connecting.
 * So its connection is dismissed, and the next one gets no answer until the attempt has been made.
 */
export class RenewalDiversion {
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

  callFailed(error: unknown, path: string, remote = ''): void {
    const isRefused = error instanceof OutageError && error.call === 'refused';
    const dismiss = this.#dismissals.get(remote);
    if (!isRefused || !path.endsWith('/LeaseKeepAlive') || dismiss === undefined) return;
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
