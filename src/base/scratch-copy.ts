import { copyBytes } from './cursor.ts';

/** Bounds the views that are kept, one for each length. */
const scratchBytes = 512;

/** Copies short stretches of bytes without allocating. A copy is valid until the next one. */
export class ScratchCopy {
  readonly #memory = new ArrayBuffer(scratchBytes);
  readonly #views = Array.from<Uint8Array | undefined>({ length: scratchBytes + 1 });

  of(source: Uint8Array, start: number, end: number): Uint8Array {
    const copy = this.#viewOf(end - start);
    copyBytes(source, start, end, copy, 0);
    return copy;
  }

  #viewOf(length: number): Uint8Array {
    if (length > scratchBytes) return Buffer.allocUnsafe(length);
    this.#views[length] ??= Buffer.from(this.#memory, 0, length);
    return this.#views[length];
  }
}
