import type { Disk } from './disk.ts';

const STEP_BYTES = 1024 * 1024;

/**
 * Copies a file durably, by reading and writing it. A copy made by the kernel may share disk blocks
 * with the original. After a failed write, those blocks lack data that the page cache still has.
 */
export async function copyFile(disk: Disk, from: string, to: string): Promise<void> {
  const source = await disk.open(from, 'read');
  try {
    const copy = await disk.open(to, 'create');
    try {
      const bytes = await source.size();
      const buffer = Buffer.allocUnsafe(Math.min(bytes, STEP_BYTES));
      for (let at = 0; at < bytes; at += buffer.length) {
        const count = await source.read(
          buffer.subarray(0, Math.min(buffer.length, bytes - at)),
          at,
        );
        await copy.write(buffer.subarray(0, count), at);
      }
      await copy.sync();
    } finally {
      await copy.close();
    }
  } finally {
    await source.close();
  }
}
