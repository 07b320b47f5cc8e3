import type { Store } from '../store.ts';

/** Reads a whole file, which must fit in memory. */
export async function readBytes(store: Store, name: string): Promise<Uint8Array> {
  const pieces: Uint8Array[] = [];
  for await (const piece of store.read(name)) pieces.push(piece);
  return Buffer.concat(pieces);
}
