import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Clock } from '../../base/clock.ts';
import { identityOf, isRunning, type ProcessIdentity } from '../../base/system/process-identity.ts';
import { readIfThere } from '../../base/system/read-if-there.ts';
import { maybeJson } from '../resources/json-text.ts';

export function recordFileOf(dir: string, name: string): string {
  return join(dir, `${name}.pid`);
}

/**
 * Records a process in case it outlives its supervisor. The file is only a hint: it may be stale,
 * or missing after a kill just before the write. The member's own lock prevents two processes on
 * one data directory.
 */
export function writeProcessRecord(file: string, pid: number): void {
  writeFileSync(file, `${JSON.stringify(identityOf(pid))}\n`, { mode: 0o600 });
}

/**
 * Returns the recorded process id if that same process is certainly still running. A record without
 * a start time, as releases up to 0.6.0 wrote outside Linux, may name any program after a reboot.
 */
export function maybeRunningProcess(file: string): number | undefined {
  const recorded = maybeRecorded(file);
  if (recorded === undefined || recorded.pid <= 1 || recorded.pid === process.pid) return undefined;
  return isRunning(recorded) === true ? recorded.pid : undefined;
}

/** Reads a file that names a process. Returns undefined if it is missing or torn. */
export function maybeRecorded(file: string): ProcessIdentity | undefined {
  const record = maybeJson(readIfThere(file)) as Partial<ProcessIdentity> | null | undefined;
  if (typeof record?.pid !== 'number') return undefined;
  return { startTime: '', ...record, pid: record.pid };
}

/** The time a member gets after SIGTERM to transfer leadership and exit before it is killed. */
export const TERM_GRACE_MS = 8_000;
/** The polling interval for the exit of a process that is not a child. */
const POLL_MS = 20;

/** Stops the recorded process and removes the record. */
export async function stopRecordedProcess(recordFile: string, clock: Clock): Promise<void> {
  const recorded = maybeRecorded(recordFile);
  if (recorded !== undefined && maybeRunningProcess(recordFile) !== undefined) {
    const hasEnded = await stopProcess(recorded, 'SIGTERM', TERM_GRACE_MS, clock);
    if (!hasEnded) await stopProcess(recorded, 'SIGKILL', Infinity, clock);
  }
  rmSync(recordFile, { force: true });
}

/**
 * Signals the process if its identity is certain, and resolves to whether it has ended in time. It
 * polls, because there is no exit event.
 */
export async function stopProcess(
  running: ProcessIdentity,
  signal: 'SIGTERM' | 'SIGKILL',
  waitMs: number,
  clock: Clock,
): Promise<boolean> {
  const isSameProcess = isRunning(running);
  if (isSameProcess !== true) return isSameProcess === false;
  try {
    process.kill(running.pid, signal);
  } catch {
    return isRunning(running) === false; // It has just exited, or is another user's.
  }
  const untilMs = clock.monotonicMs() + waitMs;
  while (isRunning(running) !== false) {
    if (clock.monotonicMs() > untilMs) return false;
    await clock.after(POLL_MS);
  }
  return true;
}
