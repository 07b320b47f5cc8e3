/** Roughly how many bytes V8 needs for each part of parsed JSON. */
const BYTES = { slot: 8, scalar: 16, container: 56, key: 120 };
/**
 * Small objects with the same keys share one layout, so the keys are counted only for the first.
 */
const LAYOUTS_MAX = { count: 2_048, keys: 32, characters: 1_024 };
const layouts = new Set<string>();

/** Estimates the heap that parsed JSON takes, which can be twenty times the size of its text. */
export function heapBytes(json: unknown): number {
  let bytes = 0;
  // Not recursive, because the API server stores objects that are nested thousands deep.
  for (const pending = [json]; pending.length > 0; ) {
    const value = pending.pop();
    bytes += BYTES.slot;
    if (typeof value !== 'object' || value === null) {
      bytes += BYTES.scalar + (typeof value === 'string' ? textBytes(value) : 0);
      continue;
    }
    bytes += BYTES.container;
    if (!Array.isArray(value)) bytes += layoutBytes(Object.keys(value));
    for (const inner of Object.values(value)) pending.push(inner);
  }
  return bytes;
}

function layoutBytes(keys: readonly string[]): number {
  const layout = keys.join();
  if (layouts.has(layout)) return 0;
  if (layouts.size >= LAYOUTS_MAX.count) layouts.clear();
  if (keys.length <= LAYOUTS_MAX.keys && layout.length <= LAYOUTS_MAX.characters)
    layouts.add(layout);
  return keys.length * BYTES.key + textBytes(layout);
}

/** One character beyond Latin-1 makes every character of a string take two bytes. */
function textBytes(text: string): number {
  return /[\u0100-\uffff]/.test(text) ? 2 * text.length : text.length;
}
