/**
 * `restore`, `export`, `import` and `rewind` refuse a prefix that covers two tenants, as `/blue`
 * covers `/blue/a` and `/blueberry/a`. A prefix such as `job-` is accepted, because it has no keys
 * below `job-/`.
 */
import { afterKey, prefixEnd } from '../../base/bytes.ts';
import { placeUnder, slash } from '../../base/key-prefix.ts';
import { quoted } from '../../base/text/go-text.ts';
import type { Connection } from '../../client/connection.ts';
import type { Flag } from '../../command-line/flag-values.ts';
import { badArguments } from '../../command-support/failure.ts';
import { methods } from '../../proto/generated/descriptors.ts';

export const neighboursFlag: Flag = {
  name: 'with-neighbours',
  type: 'bool',
  about: 'Allow a prefix such as /blue that covers both /blue/ and /blueberry/',
};

const callMs = 60_000;

export class Neighbours {
  readonly #prefix: Uint8Array;
  readonly #seen = new Set<string | undefined>();
  /**
   * False if no key can lead to a refusal: the prefix is empty or ends with a slash, or
   * `--with-neighbours` is given.
   */
  readonly #isWatched: boolean;

  constructor(prefix: Uint8Array, areAllowed: boolean) {
    this.#prefix = prefix;
    this.#isWatched = !areAllowed && prefix.length > 0 && prefix.at(-1) !== slash;
  }

  /**
   * Throws once it has seen both a key below the prefix (`/blue/a`) and a key beside it
   * (`/blueberry/a`).
   */
  note(key: Uint8Array): void {
    if (!this.#isWatched) return;
    this.#seen.add(placeUnder(this.#prefix, key));
    if (this.#seen.has('below') && this.#seen.has('beside')) this.found();
  }

  /**
   * Notes three keys of a running cluster: the first with the prefix, the first below `prefix/`,
   * and the first after those.
   */
  async noteCluster(connection: Connection, revision: number): Promise<void> {
    if (!this.#isWatched) return;
    const below = Buffer.concat([this.#prefix, Buffer.of(slash)]);
    const rangeEnd = prefixEnd(this.#prefix);
    for (const key of [afterKey(this.#prefix), below, prefixEnd(below)]) {
      const range = { key, rangeEnd, revision, limit: 1, keysOnly: true };
      const { kvs } = await connection.call(methods.KV.Range, range, Date.now() + callMs);
      for (const kv of kvs) this.note(kv.key);
    }
  }

  /**
   * Throws the refusal, for a caller that has found both kinds of keys. The message does not name
   * the other tenant's keys.
   */
  found(): void {
    if (!this.#isWatched) return;
    const below = Buffer.concat([this.#prefix, Buffer.of(slash)]);
    throw badArguments(
      `the prefix ${quoted(this.#prefix)} also has keys outside ${quoted(below)}, which may be ` +
        `another tenant's: end it with a slash, or give --${neighboursFlag.name}`,
    );
  }
}
