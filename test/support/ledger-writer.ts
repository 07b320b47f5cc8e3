import { setTimeout as sleep } from 'node:timers/promises';
import type { Ledger } from '../faults/crash/ledger.ts';
import type { EtcdClient } from './etcd-client.ts';

type Loop = {
  /** The client for the next write. Without one, that turn counts as failed. */
  readonly nextClient: () => EtcdClient | undefined;
  readonly valueBytes: () => number;
  /** The pause after each turn. */
  readonly pauseMs: (hasFailed: boolean) => number;
  /** If set, the loop does not wait for answers, and skips its turns while this many are due. */
  readonly outstandingMax?: number;
  readonly onSent?: (write: Promise<void>) => void;
};

/**
 * Loops that write to a ledger until they are stopped. They ignore errors: after a refusal or a
 * timeout it is unknown whether the write took place, so the ledger promises nothing about it.
 */
export class LedgerWriter {
  readonly #ledger: Ledger;
  readonly #loops: Promise<void>[] = [];
  readonly #outstanding = new Set<Promise<boolean>>();
  #isStopping = false;

  constructor(ledger: Ledger) {
    this.#ledger = ledger;
  }

  /** Adds a loop, also after a stop. */
  start(loop: Loop): void {
    this.#isStopping = false;
    this.#loops.push(this.#run(loop));
  }

  /** Resolves once every write has been answered or has failed. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    await Promise.all(this.#loops);
    await Promise.all(this.#outstanding);
  }

  async #run(loop: Loop): Promise<void> {
    while (!this.#isStopping) {
      const client = loop.nextClient();
      let hasFailed = true;
      if (client !== undefined && this.#outstanding.size < (loop.outstandingMax ?? Infinity)) {
        const isAcknowledged = this.#write(client, loop);
        hasFailed = loop.outstandingMax === undefined && !(await isAcknowledged);
      }
      // A loop that has not waited for an answer must sleep, or it would block the process.
      const pauseMs = loop.pauseMs(hasFailed);
      if (pauseMs > 0 || hasFailed || loop.outstandingMax !== undefined) await sleep(pauseMs);
    }
  }

  #write(client: EtcdClient, { valueBytes, onSent }: Loop): Promise<boolean> {
    const write = this.#ledger.writeNext(client, valueBytes());
    onSent?.(write);
    const isAcknowledged = write
      .then(
        () => true,
        () => false,
      )
      .finally(() => this.#outstanding.delete(isAcknowledged));
    this.#outstanding.add(isAcknowledged);
    return isAcknowledged;
  }
}
