import { constants, fstatSync, openSync, statSync, writeSync } from 'node:fs';
import type { Clock } from '../../../base/clock.ts';
import type { LogDestination } from '../../../base/log.ts';
import { journalOutput, type LogSettings } from '../../config/log-settings.ts';
import { type Journal, openJournal, systemJournal } from './journal.ts';
import { NonblockingOutput } from './nonblocking-output.ts';
import { RotatingFile } from './rotating-file.ts';

export type LogOutputs = LogDestination & {
  /** Called with the number of dropped lines when a stalled reader resumes. */
  onLost: (lines: number) => void;
  /** Flushes buffered lines at exit, for as long as the reader makes progress. */
  finish(): void;
};

/**
 * Opens the destinations of `--log-outputs`. Writes are synchronous, because the lines before a
 * crash matter most; only lines that a reader does not accept are buffered. Throws with etcd's
 * message if an output cannot be opened.
 */
export function openLogOutputs(
  settings: LogSettings,
  clock: Clock,
  journal: Journal = systemJournal,
): LogOutputs {
  const nonblocking: NonblockingOutput[] = [];
  const descriptor = (fd: number): LogDestination => {
    if (fstatSync(fd).isFile()) return openFile(fd);
    const output = new NonblockingOutput(fd, clock, (lines) => outputs.onLost(lines));
    nonblocking.push(output);
    return output;
  };
  const opened = settings.outputs.map((output) => {
    if (output === 'stdout') return descriptor(withoutBlocking(1));
    if (output === 'stderr') return descriptor(withoutBlocking(2));
    if (output === journalOutput) return openJournal(journal, descriptor(withoutBlocking(2)));
    return openPath(output, settings, clock, descriptor);
  });
  const outputs: LogOutputs = {
    write: (line) => {
      for (const output of opened) output.write(line);
    },
    onLost: () => {},
    finish: () => {
      for (const output of nonblocking) output.finish();
    },
  };
  return outputs;
}

function openPath(
  output: string,
  settings: LogSettings,
  clock: Clock,
  descriptor: (fd: number) => LogDestination,
): LogDestination {
  const scheme = /^([a-zA-Z][a-zA-Z0-9+.-]*):/.exec(output)?.[1]?.toLowerCase();
  if (scheme !== undefined && scheme !== 'file') {
    throw new Error(`open sink "${output}": no sink found for scheme "${scheme}"`);
  }
  const path = scheme === 'file' ? new URL(output).pathname : output;
  try {
    if (settings.rotation !== undefined) return new RotatingFile(path, settings.rotation, clock);
    return descriptor(openToWrite(path));
  } catch (error) {
    const reason = goReason(error as NodeJS.ErrnoException);
    throw new Error(`open sink "${output}": open ${path}: ${reason}`, { cause: error });
  }
}

const { O_WRONLY, O_RDWR, O_APPEND, O_CREAT, O_NONBLOCK, O_NOCTTY } = constants;

export function openToWrite(path: string): number {
  try {
    return openSync(path, O_WRONLY | O_APPEND | O_CREAT | O_NONBLOCK | O_NOCTTY, 0o666);
  } catch (error) {
    // A pipe without a reader: opening it for reading too lets us fill it until one arrives.
    const isPipe = (error as NodeJS.ErrnoException).code === 'ENXIO' && statSync(path).isFIFO();
    if (!isPipe) throw error;
    return openSync(path, O_RDWR | O_NONBLOCK);
  }
}

/**
 * Returns a non-blocking descriptor for the same output. The output is reopened, because other
 * writers, such as the parent shell, expect their descriptor to keep blocking. If the output cannot
 * be reopened (a socket, another user's pipe), the shared descriptor is changed, as Node does for
 * its own streams.
 */
export function withoutBlocking(fd: 1 | 2): number {
  if (fstatSync(fd).isFile()) return fd;
  try {
    return openSync(`/proc/self/fd/${fd}`, O_WRONLY | O_APPEND | O_NONBLOCK | O_NOCTTY);
  } catch {
    const stream = fd === 1 ? process.stdout : process.stderr;
    stream.on('error', () => {});
    return fd;
  }
}

/** A disk that is full must not stop the server: the line is lost. */
function openFile(fd: number): LogDestination {
  return {
    write: (line) => {
      const bytes = Buffer.from(line);
      try {
        for (let from = 0; from < bytes.length; ) from += writeSync(fd, bytes, from);
      } catch {
        // There is nowhere to report this failure.
      }
    },
  };
}

const reasons: Readonly<Record<string, string>> = {
  ENOENT: 'no such file or directory',
  EACCES: 'permission denied',
  EISDIR: 'is a directory',
  ENOTDIR: 'not a directory',
  EROFS: 'read-only file system',
};

function goReason(error: NodeJS.ErrnoException): string {
  return reasons[error.code ?? ''] ?? error.message;
}
