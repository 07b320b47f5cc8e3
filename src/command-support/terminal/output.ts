/** Command output. Writes are synchronous and complete, so nothing is lost on exit. */
import { writeSync } from 'node:fs';

export type Output = {
  /** Writes lines to standard output, each followed by a newline. */
  readonly lines: (lines: Iterable<string | Uint8Array>) => void;
  /** Writes to standard output without a newline. */
  readonly raw: (bytes: Uint8Array | string) => void;
  /** Writes a line to standard error. */
  readonly complaint: (text: string) => void;
};

/** The exit code that a shell reports for SIGPIPE, as with `| head`. */
const closedPipeExitCode = 141;
const chunkBytes = 256 * 1024;
const fullPipeWaitMs = 5;

export const processOutput: Output = {
  lines(lines) {
    let parts: Uint8Array[] = [];
    let bytes = 0;
    const flush = (): void => {
      writeAll(1, Buffer.concat(parts));
      parts = [];
      bytes = 0;
    };
    for (const line of lines) {
      parts.push(typeof line === 'string' ? Buffer.from(line) : line, lineEnd);
      bytes += line.length + 1;
      if (bytes >= chunkBytes) flush();
    }
    flush();
  },
  raw(bytes) {
    writeAll(1, typeof bytes === 'string' ? Buffer.from(bytes) : bytes);
  },
  complaint(text) {
    writeAll(2, Buffer.from(`${text}\n`));
  },
};

const lineEnd = Buffer.from('\n');

function writeAll(file: 1 | 2, bytes: Uint8Array): void {
  let rest = bytes;
  while (rest.length > 0) {
    try {
      rest = rest.subarray(writeSync(file, rest));
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === 'EPIPE') process.exit(closedPipeExitCode);
      if (code !== 'EAGAIN') throw error;
      // The non-blocking pipe is full; wait for its reader.
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, fullPipeWaitMs);
    }
  }
}
