import type { Random } from '../../../src/base/random.ts';
import type { EtcdClient } from '../../support/etcd-client.ts';
import { LedgerWriter } from '../../support/ledger-writer.ts';
import type { Ledger } from './ledger.ts';

/** Writers that choose members and sizes at random, and run until they are stopped. */
export class Load {
  readonly #writer: LedgerWriter;
  readonly #clients: () => readonly EtcdClient[];
  readonly #random: Random;

  constructor(ledger: Ledger, clients: () => readonly EtcdClient[], random: Random) {
    this.#writer = new LedgerWriter(ledger);
    this.#clients = clients;
    this.#random = random;
  }

  start(writerCount: number, pauseMs = 0): void {
    for (let i = 0; i < writerCount; i += 1) {
      this.#writer.start({
        nextClient: () => {
          const clients = this.#clients();
          return clients[this.#random.below(Math.max(1, clients.length))];
        },
        // Mostly small, sometimes larger than a disk page and a WAL sector.
        valueBytes: () => (this.#random.below(20) === 0 ? 20_000 : 20 + this.#random.below(200)),
        pauseMs: (hasFailed) => (hasFailed ? 5 : pauseMs),
      });
    }
  }

  stop(): Promise<void> {
    return this.#writer.stop();
  }
}
