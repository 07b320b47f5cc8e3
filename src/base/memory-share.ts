/** Scales a byte limit down in a small container: `bytesMax`, or `fraction` of its memory. */
export function memoryShare(
  bytesMax: number,
  fraction: number,
  memoryBytes = process.constrainedMemory(),
): number {
  return memoryBytes > 0 ? Math.min(bytesMax, Math.floor(memoryBytes * fraction)) : bytesMax;
}
