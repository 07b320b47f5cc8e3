import type { TLSSocket } from 'node:tls';
import { systemClock } from '../../../base/clock.ts';
import { yieldToLoop } from '../../../base/end-of-turn.ts';
import type { Log } from '../../../base/log.ts';
import type { TlsContext } from '../../../base/net/tls-context.ts';
import { everyShared } from '../../../base/shared-timer.ts';
import { Endings } from '../../telemetry/calls/endings.ts';
import type { CertificateFiles } from './certificate-files.ts';

const CHECK_MS = 1_000;

/**
 * Closes connections whose other side was trusted through a CA that the CA file no longer has. etcd
 * checks a certificate only at the handshake, so with etcd the holder of a leaked certificate keeps
 * its watches.
 */
export class OpenConnections {
  readonly #files: CertificateFiles;
  readonly #log: Log;
  readonly #endings: Endings;
  /** The kind of connections, for log lines. */
  readonly #endpoint: string;
  /** Each open connection, with the files against which it was last checked. */
  readonly #open = new Map<TLSSocket, TlsContext>();
  #lastSeen: TlsContext | undefined;
  #isChecking = false;
  #stop: (() => void) | undefined;

  constructor(files: CertificateFiles, log: Log, endpoint: string, endings = new Endings()) {
    this.#endings = endings;
    this.#files = files;
    this.#log = log;
    this.#endpoint = endpoint;
  }

  /** Takes a connection whose handshake `context` has accepted. */
  add(socket: TLSSocket, context: TlsContext): void {
    if (socket.destroyed) return;
    this.#open.set(socket, context);
    this.#stop ??= everyShared(systemClock, CHECK_MS, () => this.#tick());
    socket.once('close', () => {
      this.#open.delete(socket);
      if (this.#open.size > 0) return;
      this.#stop?.();
      this.#stop = undefined;
    });
  }

  #tick(): void {
    if (this.#isChecking) return;
    const context = this.#files.context();
    // The files must be the same at two ticks, because a CA file that is being rewritten in place
    // is briefly incomplete.
    if (context === this.#lastSeen) void this.#check(context);
    this.#lastSeen = context;
  }

  /**
   * Checking a connection verifies signatures, so each check gets its own turn of the event loop.
   */
  async #check(context: TlsContext): Promise<void> {
    this.#isChecking = true;
    let connections = 0;
    for (const [socket, judgedBy] of this.#open) {
      if (judgedBy === context) continue;
      if (this.#files.context() !== context) break;
      this.#open.set(socket, context);
      if (!context.stillTrusts(socket)) {
        connections += 1;
        this.#endings.count('ca-removed');
        socket.destroy();
      }
      await yieldToLoop();
    }
    this.#isChecking = false;
    if (connections === 0) return;
    this.#log.warn('closed connections whose CA is no longer trusted', {
      endpoint: this.#endpoint,
      connections,
    });
  }
}
