import { closeSync, statSync, write } from 'node:fs';
import { promisify } from 'node:util';
import type { Clock } from '../../../base/clock.ts';
import type { AuditSettings } from '../../config/audit-settings.ts';
import { openToWrite, withoutBlocking } from '../logging/log-outputs.ts';
import { RotatingFile } from '../logging/rotating-file.ts';

export interface AuditOutput {
  /**
   * Writes off the event loop, and resolves with the number of bytes written. Calls must not
   * overlap.
   */
  append(bytes: Buffer, startsLine: boolean): Promise<number>;
  close(): void;
}

const standardStreams: ReadonlyMap<string, 1 | 2> = new Map([
  ['-', 1],
  ['stdout', 1],
  ['/dev/stdout', 1],
  ['stderr', 2],
  ['/dev/stderr', 2],
]);

/** Only a regular file is rotated. Throws an error that names the flag. */
export function openAuditOutput({ path, ...sizes }: AuditSettings, clock: Clock): AuditOutput {
  try {
    const stream = standardStreams.get(path);
    if (stream !== undefined) return descriptorOutput(withoutBlocking(stream));
    if (statSync(path, { throwIfNoEntry: false })?.isFile() === false) {
      return descriptorOutput(openToWrite(path));
    }
    const rotation = { ...sizes, daysMax: 0, usesLocalTime: false, compresses: false };
    return new RotatingFile(path, rotation, clock);
  } catch (cause) {
    throw new Error(`cannot open --audit-log-path ${path}`, { cause });
  }
}

/**
 * Throws if the output cannot be opened. A pipe is not tried, because its reader would take the
 * close for the end of the log.
 */
export function checkAuditOutput(settings: AuditSettings | undefined, clock: Clock): void {
  if (settings === undefined || isPipe(settings.path)) return;
  openAuditOutput(settings, clock).close();
}

function isPipe(path: string): boolean {
  try {
    return statSync(path).isFIFO();
  } catch {
    return false;
  }
}

function descriptorOutput(fd: number): AuditOutput {
  return {
    append: async (bytes) => (await promisify(write)(fd, bytes)).bytesWritten,
    close: () => {
      if (fd > 2) closeSync(fd);
    },
  };
}
