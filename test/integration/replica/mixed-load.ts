/** Every kind of change that a source can make, at a pace that leaves processor time to the rest. */
import type { TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { utf8Bytes } from '../../../src/base/bytes.ts';
import type { Random } from '../../../src/base/random.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import { until } from '../../support/until.ts';
import type { RootClient, Site } from './sites.ts';

const { KV, Lease, Lock } = methods;
const clientCount = 3;
const pauseMs = 15;
const shortTtlSeconds = 2;
/** No test lasts as long. */
const longTtlSeconds = 3_600;

type Kind = 'put' | 'txn' | 'deletePrefix' | 'grant' | 'leasedPut' | 'revoke' | 'expiry' | 'lock';

export class MixedLoad {
  readonly #source: Site;
  readonly #random: Random;
  readonly #running: readonly Promise<void>[];
  readonly #leases: bigint[] = [];
  /** The kinds of operations that the source has acknowledged. */
  readonly #done = new Set<Kind>();
  #doneCount = 0;
  #lastError: unknown;
  #isStopping = false;

  readonly #operations: Record<Kind, (client: RootClient) => Promise<unknown>> = {
    put: (client) => client.ask(KV.Put, this.#pair()),
    txn: (client) => {
      const [first, second, third] = [this.#pair('a'), this.#pair('b'), this.#pair('c')];
      return client.ask(KV.Txn, {
        // The first key's version is 0.
        compare: [{ result: 0, target: 0, key: first.key, version: 0 }],
        success: [{ requestPut: first }, { requestPut: second }, { requestPut: third }],
        failure: [{ requestDeleteRange: { key: first.key } }, { requestPut: second }],
      });
    },
    deletePrefix: (client) => {
      const folder = `app/${this.#random.below(8)}`;
      const [key, rangeEnd] = [utf8Bytes(`${folder}/`), utf8Bytes(`${folder}0`)];
      return client.ask(KV.DeleteRange, { key, rangeEnd });
    },
    grant: async (client) => {
      const TTL = longTtlSeconds + this.#random.below(1_000);
      this.#leases.push((await client.ask(Lease.LeaseGrant, { TTL })).ID);
    },
    leasedPut: (client) => {
      const lease = this.#leases[this.#random.below(this.#leases.length)];
      return lease === undefined ? noLease() : client.ask(KV.Put, { ...this.#pair(), lease });
    },
    revoke: (client) => {
      // Some leases stay, so that there are some to compare.
      if (this.#leases.length <= 5) return noLease();
      const [ID = 0n] = this.#leases.splice(this.#random.below(this.#leases.length), 1);
      return client.ask(Lease.LeaseRevoke, { ID });
    },
    expiry: async (client) => {
      const lease = await shortLease(client);
      for (let left = this.#random.below(3); left > 0; left -= 1)
        await client.ask(KV.Put, { ...this.#pair(), lease });
    },
    lock: async (client) => {
      const request = { name: utf8Bytes('lock'), lease: await shortLease(client) };
      await client.ask(Lock.Unlock, { key: (await client.ask(Lock.Lock, request)).key });
    },
  };

  /** The load stops when the test ends, even if it fails. */
  constructor(t: TestContext, source: Site, random: Random) {
    this.#source = source;
    this.#random = random;
    this.#running = Array.from({ length: clientCount }, () => this.#run());
    t.after(() => this.#stop());
  }

  /** Waits for this many further operations, among them one of each kind. */
  async goOn(count: number): Promise<void> {
    const wanted = this.#doneCount + count;
    const kindCount = Object.keys(this.#operations).length;
    this.#done.clear();
    await until(`${count} operations of all kinds`, () => {
      if (this.#doneCount >= wanted && this.#done.size === kindCount) return true;
      throw new Error(`only ${[...this.#done].join(', ')}`, { cause: this.#lastError });
    });
  }

  /** Stops, and waits until the short leases have expired. The source then stands still. */
  async settle(): Promise<void> {
    await this.#stop();
    await until('the short leases have expired', async () => {
      const leases = await this.#source.leases();
      return leases.every((lease) => Number(lease.split(' ')[2]) >= longTtlSeconds);
    });
  }

  async #stop(): Promise<void> {
    this.#isStopping = true;
    await Promise.all(this.#running);
  }

  async #run(): Promise<void> {
    const kinds = ['put', 'put', 'txn', 'leasedPut', ...Object.keys(this.#operations)] as Kind[];
    while (!this.#isStopping) {
      const kind = kinds[this.#random.below(kinds.length)] ?? 'put';
      const members = this.#source.cluster.members.filter((member) => member.isRunning);
      if (members.length === 0) return;
      try {
        await this.#operations[kind](
          this.#source.client(members[this.#random.below(members.length)]),
        );
        this.#done.add(kind);
        this.#doneCount += 1;
      } catch (error) {
        // Members are killed under this load, so any request may fail.
        this.#lastError = error;
      }
      await sleep(pauseMs);
    }
  }

  #pair(name = 'abc'.charAt(this.#random.below(3))) {
    const key = utf8Bytes(`app/${this.#random.below(8)}/${name}${this.#random.below(5)}`);
    return { key, value: Buffer.alloc(this.#random.below(300), this.#random.below(256)) };
  }
}

async function shortLease(client: RootClient): Promise<bigint> {
  return (await client.ask(Lease.LeaseGrant, { TTL: shortTtlSeconds })).ID;
}

function noLease(): Promise<never> {
  return Promise.reject(new Error('too few leases'));
}
