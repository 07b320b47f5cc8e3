import type { Clock } from '../../base/clock.ts';
import { maybeRunningProcess, removeProcessRecord } from './process-record.ts';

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
