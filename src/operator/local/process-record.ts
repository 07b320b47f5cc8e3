import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { Clock } from '../../base/clock.ts';
import { identityOf, isRunning, type ProcessIdentity } from '../../base/process-identity.ts';

/**
 * Records a process in case it outlives its supervisor. The file is only a hint: it may be stale,
 * or missing after a kill just before the write. The member's own lock prevents two processes on
 * one data directory.
 */
export function writeProcessRecord(file: string, pid: number): void {
  writeFileSync(file, `${JSON.stringify(identityOf(pid))}\n`, { mode: 0o600 });
}

/** Returns the recorded process id if that same process is still running. */
export function maybeRunningProcess(file: string): number | undefined {
  const recorded = maybeRecorded(file);
  if (recorded === undefined || recorded.pid <= 1 || recorded.pid === process.pid) return undefined;
  // Without a start time, the process id alone has to suffice.
  return isRunning(recorded) === false ? undefined : recorded.pid;
}

/** Returns undefined if the file is missing or torn. */
export function maybeRecorded(file: string): ProcessIdentity | undefined {
  try {
    const record = JSON.parse(readFileSync(file, 'utf8')) as Partial<ProcessIdentity> | null;
    const { pid, startTime = '' } = record ?? {};
    return typeof pid === 'number' ? { pid, startTime } : undefined;
  } catch {
    return undefined;
  }
}

export function removeProcessRecord(file: string): void {
  rmSync(file, { force: true });
}

/** The time a member gets after SIGTERM to transfer leadership and exit before it is killed. */
export const TERM_GRACE_MS = 8_000;
/** The polling interval for the exit of a process that is not a child. */
const POLL_MS = 20;

/** Stops the recorded process and removes the record. It polls, because there is no exit event. */
export async function endRecordedProcess(recordFile: string, clock: Clock): Promise<void> {
  const pid = maybeRunningProcess(recordFile);
  if (pid !== undefined) {
    const killAtMs = clock.monotonicMs() + TERM_GRACE_MS;
    signalProcess(pid, 'SIGTERM');
    while (maybeRunningProcess(recordFile) === pid) {
      if (clock.monotonicMs() > killAtMs) signalProcess(pid, 'SIGKILL');
      await clock.after(POLL_MS);
    }
  }
  removeProcessRecord(recordFile);
}

function signalProcess(pid: number, signal: 'SIGTERM' | 'SIGKILL'): void {
  try {
    process.kill(pid, signal);
  } catch {
    // The process has just exited.
  }
}
