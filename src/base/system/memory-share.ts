import { ownLimits } from './container-limits.ts';

/** The process's memory limit at startup. Later changes are ignored, as the heap size is fixed. */
export function memoryLimit(): number | undefined {
  return ownLimits().memoryBytes;
}

/** Scales a byte limit down in a small container: `bytesMax`, or `fraction` of its memory. */
export function memoryShare(
  bytesMax: number,
  fraction: number,
  memoryBytes = memoryLimit() ?? 0,
): number {
  return memoryBytes > 0 ? Math.min(bytesMax, Math.floor(memoryBytes * fraction)) : bytesMax;
}
