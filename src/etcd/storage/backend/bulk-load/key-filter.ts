/**
 * A Bloom filter with two bytes per key, which recognizes about 99 of 100 absent keys. It takes the
 * keys' hashes. A key's bits share one word, so a test costs one cache miss.
 */
export class KeyFilter {
  readonly #words: Int32Array;

  constructor(keys: number) {
    this.#words = new Int32Array(Math.ceil(keys / 2));
  }

  add(hash: number): void {
    const at = (hash >>> 0) % this.#words.length;
    this.#words[at] = (this.#words[at] as number) | bitsOf(hash);
  }

  mayHave(hash: number): boolean {
    const bits = bitsOf(hash);
    return ((this.#words[(hash >>> 0) % this.#words.length] as number) & bits) === bits;
  }
}

/** A shift uses only the lowest five bits of its count, so the counts need no mask. */
function bitsOf(hash: number): number {
  const mixed = Math.imul(hash, 0x9e3779b1);
  return (
    (1 << (mixed >>> 27)) | (1 << (mixed >>> 22)) | (1 << (mixed >>> 17)) | (1 << (mixed >>> 12))
  );
}
