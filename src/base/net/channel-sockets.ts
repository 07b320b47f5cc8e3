import type { Socket } from 'node:net';
import type { Clock } from '../clock.ts';

/** gRPC-Go's time for setting up a connection. It ends with the server's first HTTP/2 frame. */
export const handshakeMs = 20_000;
const frameHeaderBytes = 9;
/**
 * The time that a closed channel gets to end its connections in order. A host that is gone would
 * never answer.
 */
const lingerMs = 1_000;

type Watched = {
  /** The socket that HTTP/2 reads from, once the tunnel and TLS are set up. */
  top: Socket | undefined;
  /** The part of `top.bytesRead` that has been counted. */
  countedBytes: number;
  receivedBytes: number;
  silentMs: number;
};

/**
 * The connections of one gRPC channel. They are tracked here because grpc-js neither counts their
 * bytes nor limits the time of their set-up.
 */
export class ChannelSockets {
  readonly #clock: Clock;
  readonly #open = new Map<Socket, Watched>();
  #receivedBytes = 0;
  #isClosed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The HTTP/2 bytes that have arrived on all connections so far. */
  get receivedBytes(): number {
    for (const watched of this.#open.values()) this.#count(watched);
    return this.#receivedBytes;
  }

  /** Runs `handshake`, and destroys the socket unless the first frame follows in time. */
  async adopt(socket: Socket, handshake: () => Promise<Socket>): Promise<Socket> {
    if (this.#isClosed) throw new Error('the channel was closed');
    const watched: Watched = { top: undefined, countedBytes: 0, receivedBytes: 0, silentMs: 0 };
    this.#open.set(socket, watched);
    const cancel = this.#later(handshakeMs, () => {
      this.#count(watched);
      if (watched.receivedBytes < frameHeaderBytes) this.#drop(socket, 'the handshake timed out');
    });
    // An error may come while HTTP/2 does not listen for it.
    socket.on('error', () => {});
    socket.once('close', () => {
      cancel();
      this.#open.delete(socket);
    });
    const top = await handshake();
    return Object.assign(watched, { top, countedBytes: top.bytesRead }).top;
  }

  /**
   * Notes that an answer has been awaited for another `ms`, and drops the connections that have
   * been silent for longer than `silentMsMax`.
   */
  expect(ms: number, silentMsMax: number): void {
    for (const [socket, watched] of this.#open) {
      watched.silentMs += ms;
      this.#count(watched);
      if (watched.silentMs > silentMsMax) this.#drop(socket, 'the server does not answer pings');
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#later(lingerMs, () => {
      for (const socket of this.#open.keys()) this.#drop(socket, 'the channel was closed');
    });
  }

  #count(watched: Watched): void {
    const bytes = (watched.top?.bytesRead ?? 0) - watched.countedBytes;
    if (bytes <= 0) return;
    watched.countedBytes += bytes;
    watched.receivedBytes += bytes;
    watched.silentMs = 0;
    this.#receivedBytes += bytes;
  }

  #drop(socket: Socket, reason: string): void {
    // With this code, grpc-js fails the open calls as Unavailable, so that they can be repeated.
    const error = Object.assign(new Error(reason), { code: 'ETIMEDOUT' });
    (this.#open.get(socket)?.top ?? socket).destroy(error);
  }

  /** Unlike `Clock.after`, this does not keep the process alive. */
  #later(ms: number, run: () => void): () => void {
    const cancel = this.#clock.every(ms, () => {
      cancel();
      run();
    });
    return cancel;
  }
}
