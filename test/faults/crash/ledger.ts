import { utf8Bytes, utf8Text } from '../../../src/base/bytes.ts';
import type { EtcdClient } from '../../support/etcd-client.ts';

/**
 * Records every acknowledged write with its revision. Each key is written only once, so an
 * acknowledged write must stay at that revision, whatever happens to unanswered ones.
 */
export class Ledger {
  readonly #prefix: string;
  readonly #acknowledged = new Map<string, number>();
  #issuedCount = 0;

  constructor(prefix: string) {
    this.#prefix = prefix;
  }

  get acknowledgedCount(): number {
    return this.#acknowledged.size;
  }

  get issuedCount(): number {
    return this.#issuedCount;
  }

  /** Every acknowledged write as "key@revision". */
  acknowledged(): string[] {
    return Array.from(this.#acknowledged, ([key, revision]) => `${key}@${revision}`);
  }

  /** The complaints about a store that was taken back to this revision. */
  lostAfter(revision: number): string[] {
    return [...this.#acknowledged]
      .filter(([, at]) => at > revision)
      .map(([key, at]) => lost(key, at));
  }

  /** Writes the next key. If the client throws, the key's state is unknown. */
  async writeNext(client: EtcdClient, valueBytes: number): Promise<void> {
    const number = this.#issuedCount;
    this.#issuedCount += 1;
    const key = `${this.#prefix}${number.toString().padStart(9, '0')}`;
    const answer = await client.put(key, valueOf(key, valueBytes));
    this.#acknowledged.set(key, answer.header?.revision ?? -1);
  }

  /** Lists the acknowledged writes that the store has lost or changed. */
  async complaints(client: EtcdClient): Promise<string[]> {
    const found = await this.#readAll(client);
    const complaints: string[] = [];
    for (const [key, revision] of this.#acknowledged) {
      const kv = found.get(key);
      if (kv === undefined) complaints.push(lost(key, revision));
      else if (kv.modRevision !== revision) {
        complaints.push(`${key}: at revision ${kv.modRevision}, acknowledged at ${revision}`);
      } else if (kv.value !== valueOf(key, kv.value.length)) {
        complaints.push(`${key}: another value`);
      }
    }
    return complaints;
  }

  async #readAll(client: EtcdClient): Promise<Map<string, { modRevision: number; value: string }>> {
    const found = new Map<string, { modRevision: number; value: string }>();
    let from = utf8Bytes(this.#prefix);
    const rangeEnd = utf8Bytes(`${this.#prefix}~`);
    for (;;) {
      const page = await client.range({ key: from, rangeEnd, limit: 2_000 });
      for (const kv of page.kvs) {
        found.set(utf8Text(kv.key), { modRevision: kv.modRevision, value: utf8Text(kv.value) });
      }
      const last = page.kvs.at(-1);
      if (!page.more || last === undefined) return found;
      from = Buffer.concat([last.key, Buffer.of(0)]);
    }
  }
}

function lost(key: string, revision: number): string {
  return `${key}: lost (acknowledged at ${revision})`;
}

/** Repeats the key, so that a value stored under the wrong key is detected. */
function valueOf(key: string, bytes: number): string {
  return key.repeat(Math.ceil(bytes / key.length)).slice(0, bytes);
}
