import type { TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { utf8Bytes } from '../../src/base/bytes.ts';
import type { Random } from '../../src/base/random.ts';
import {
  decodeTxnResponse,
  encodeCompactionRequest,
  encodeTxnRequest,
  type RequestOpInit,
} from '../../src/proto/generated/etcdserverpb.ts';
import { EtcdClient } from '../support/etcd-client.ts';
import type { MemberProcess } from '../support/processes/member-process.ts';
import { until } from '../support/until.ts';
import { assertSoundStores } from './sound-stores.ts';

/** A compaction of the churn then takes most of its time, so that faults fall in the middle. */
export const slowCompaction = ['--compaction-batch-limit=20', '--compaction-sleep-interval=50ms'];

/** A round writes this many keys, deletes those of an earlier round, and compacts. */
const keysPerRound = 40;

/** Overwrites, deletes and compacts keys of its own through all faults, and ignores errors. */
export class Churn {
  readonly #members: readonly MemberProcess[];
  readonly #random: Random;
  readonly #clients = new Map<MemberProcess, EtcdClient>();
  readonly #running: Promise<void>;
  #compactionCount = 0;
  #isStopping = false;

  /** `members` may grow and shrink. The churn stops when the test ends, even if it fails. */
  constructor(t: TestContext, members: readonly MemberProcess[], random: Random) {
    this.#members = members;
    this.#random = random;
    this.#running = this.#run();
    t.after(() => this.stop());
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#running;
    for (const client of this.#clients.values()) client.close();
  }

  /** The end of a test: `assertSoundStores` after one more compaction. It stops the members. */
  async finish(t: TestContext): Promise<void> {
    const count = this.#compactionCount;
    await until('another compaction', () => this.#compactionCount > count);
    await this.stop();
    t.diagnostic(`${count} compactions meanwhile`);
    await assertSoundStores(t, this.#members);
  }

  async #run(): Promise<void> {
    for (let round = 0; !this.#isStopping; round += 1) {
      const member = this.#members[this.#random.below(this.#members.length)] as MemberProcess;
      const client = this.#clients.get(member) ?? new EtcdClient(member.endpoint, 2_000);
      this.#clients.set(member, client);
      await this.#round(client, round).catch(() => {});
      await sleep(50);
    }
  }

  /** A deleted key is never written again, so that nothing hides an old version that stays. */
  async #round(client: EtcdClient, round: number): Promise<void> {
    const prefix = (number: number): string => `churn/${String(number).padStart(9, '0')}/`;
    const puts = Array.from({ length: keysPerRound }, (_, i) => ({
      requestPut: { key: utf8Bytes(`${prefix(round)}${i}`), value: utf8Bytes('churn') },
    }));
    const old = { key: utf8Bytes('churn/'), rangeEnd: utf8Bytes(prefix(Math.max(round - 2, 0))) };
    const write = (success: readonly RequestOpInit[]) =>
      client.call('/etcdserverpb.KV/Txn', encodeTxnRequest({ success }), decodeTxnResponse);
    await write(puts);
    const { header } = await write([...puts, { requestDeleteRange: old }]);
    const revision = (header?.revision ?? 0) - this.#random.below(2);
    const compaction = encodeCompactionRequest({ revision, physical: true });
    await client.call('/etcdserverpb.KV/Compact', compaction, () => undefined);
    this.#compactionCount += 1;
  }
}
