/** The writes that we make to lmdb's file ourselves. No transaction may run until they are done. */
import { write, writeSync } from 'node:fs';
import { promisify } from 'node:util';

export type PageWrite = { readonly bytes: Buffer; readonly position: number };

const writeSome = promisify(write);

/** Writes in order and off the event loop, which a frozen file system would otherwise stop. */
export async function writePages(fd: number, writes: readonly PageWrite[]): Promise<void> {
  for (const { bytes, position } of writes) {
    for (let done = 0; done < bytes.length; ) {
      done += (await writeSome(fd, bytes, done, bytes.length - done, position + done)).bytesWritten;
    }
  }
}

/** For a store with synchronous transactions, which cannot be held back. */
export function writePagesSync(fd: number, writes: readonly PageWrite[]): void {
  for (const { bytes, position } of writes) {
    for (let done = 0; done < bytes.length; ) {
      done += writeSync(fd, bytes, done, bytes.length - done, position + done);
    }
  }
}
