/** The source's clients. They remember what the source has acknowledged. */
import { utf8Bytes } from '../../../src/base/bytes.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import type { ResponseHeader } from '../../../src/proto/generated/etcdserverpb.ts';
import { Client } from '../client.ts';
import type { Node } from '../cluster.ts';
import type { Pair } from './pair.ts';

const { KV, Lease } = methods;

export class Load {
  isRunning = true;
  /** The newest revision that a client has been told of. */
  acknowledged = 1;
  /** The TTL in seconds of each lease that was asked for. */
  readonly ttls = new Map<bigint, number>();
  readonly acknowledgedLeases: bigint[] = [];
  readonly #pair: Pair;
  readonly #client: Client;
  /** Compactions stay at or before this revision. */
  readonly #compactable: () => number;
  #values = 0;

  constructor(pair: Pair, compactable: () => number) {
    this.#pair = pair;
    this.#client = new Client(pair.source);
    this.#compactable = compactable;
  }

  /** Resolves when the last call has ended. */
  async run(): Promise<void> {
    const { world, source } = this.#pair;
    const work = async (): Promise<void> => {
      while (this.isRunning) {
        await this.#any();
        await world.sleep(world.between(0, 2 * source.plan.thinkMs));
      }
    };
    await Promise.all([work(), work(), work()]);
  }

  async put(lease = 0n): Promise<void> {
    this.#told(await this.#client.call(this.#node(), KV.Put, this.#entry(this.#key(), lease)));
  }

  async #any(): Promise<void> {
    const { world, source } = this.#pair;
    const [client, node, dice] = [this.#client, this.#node(), world.below(20)];
    const lease = world.pick(this.acknowledgedLeases.slice(-4)) ?? 0n;
    if (dice < 6) return await this.put();
    // Leases with even ids never get keys.
    if (dice < 9) return await this.put(lease % 2n === 0n ? 0n : lease);
    if (dice < 12) return this.#told(await client.call(node, KV.Txn, this.#transaction()));
    if (dice < 14) {
      const range = world.chance(0.5) ? { key: this.#key() } : rangeOf('a', world.pick(['b', 'z']));
      return this.#told(await client.call(node, KV.DeleteRange, range));
    }
    if (dice < 17) return await this.#grant(node);
    if (dice < 18) return this.#told(await client.call(node, Lease.LeaseRevoke, { ID: lease }));
    const behind = source.oracle.catchUp().current - world.below(12);
    const revision = Math.min(behind, this.#compactable());
    if (revision > 1) await client.call(node, KV.Compact, { revision });
  }

  async #grant(node: Node): Promise<void> {
    const [ID, TTL] = [BigInt(this.ttls.size + 1), this.#pair.world.pick([3, 5, 14, 20])];
    this.ttls.set(ID, TTL);
    const answer = await this.#client.call(node, Lease.LeaseGrant, { ID, TTL });
    if (!(answer instanceof Error)) this.acknowledgedLeases.push(ID);
  }

  /** An open-ended deletion after the puts changes a key twice in one revision. */
  #transaction() {
    const { world } = this.#pair;
    const keys = ['a0', 'b1', 'b3', 'c0', 'c1'].filter(() => world.chance(0.6));
    const puts = keys.map((key) => ({ requestPut: this.#entry(utf8Bytes(key), 0n) }));
    const deletion = { requestDeleteRange: world.pick([rangeOf('a1', 'b'), rangeOf('c1', '\0')]) };
    return { success: world.chance(0.5) ? puts : [...puts, deletion] };
  }

  #entry(key: Uint8Array, lease: bigint) {
    const { world, source } = this.#pair;
    const bytes = world.chance(0.2) ? world.below(source.plan.valueBytesMax) : 0;
    return { key, value: utf8Bytes(`v${this.#values++}`.padEnd(bytes)), lease };
  }

  #key(): Uint8Array {
    const { world, source } = this.#pair;
    const number = world.below(source.plan.keys);
    return utf8Bytes(`${number % 2 === 0 ? 'a' : 'b'}${number}`);
  }

  #node(): Node {
    const { world, source } = this.#pair;
    const listening = source.nodes.filter(({ life }) => life?.rpcs !== undefined);
    return world.pick(listening.length > 0 ? listening : source.nodes);
  }

  #told(answer: { readonly header?: ResponseHeader | undefined } | Error): void {
    if (answer instanceof Error) return;
    const revision = answer.header?.revision ?? 0;
    this.#pair.world.tell('client', `the source is at revision ${revision}`);
    this.acknowledged = Math.max(this.acknowledged, revision);
  }
}

export function rangeOf(from: string, to: string) {
  return { key: utf8Bytes(from), rangeEnd: utf8Bytes(to) };
}
