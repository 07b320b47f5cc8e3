/** The container's memory limit. Without one, Node.js reports 0 or a huge number. */
export function memoryLimit(bytes = process.constrainedMemory()): number | undefined {
  return bytes > 0 && Number.isSafeInteger(bytes) ? bytes : undefined;
}

/** Scales a byte limit down in a small container: `bytesMax`, or `fraction` of its memory. */
export function memoryShare(
  bytesMax: number,
  fraction: number,
  memoryBytes = process.constrainedMemory(),
): number {
  return memoryBytes > 0 ? Math.min(bytesMax, Math.floor(memoryBytes * fraction)) : bytesMax;
}
