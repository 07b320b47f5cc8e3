import { fstatSync } from 'node:fs';
import type { Clock } from './clock.ts';
import { barView, linesView, noProgress, type Progress, shownProgress } from './progress.ts';

/** Standard error, or a test double. */
export type ErrorOutput = {
  write(text: string): unknown;
  readonly isTTY?: boolean;
  readonly columns?: number;
  readonly fd?: number;
};

/** Shows a bar on a terminal, periodic lines in a log, and nothing on a pipe. */
export function progressOn(out: ErrorOutput, clock: Clock): Progress {
  if (out.isTTY === true) return shownProgress(clock, barView(out));
  return isLog(out.fd) ? shownProgress(clock, linesView(out)) : noProgress;
}

/** A file, or the socket of systemd's journal. */
function isLog(fd: number | undefined): boolean {
  if (fd === undefined) return false;
  const found = fstatSync(fd);
  return found.isFile() || found.isSocket();
}
