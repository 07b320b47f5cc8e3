import { readFileSync } from 'node:fs';

/**
 * Identifies a process even if its pid is reused. `startTime` is in ticks since boot, or empty if
 * the system does not provide it.
 */
export type ProcessIdentity = { readonly pid: number; readonly startTime: string };

export function identityOf(pid: number): ProcessIdentity {
  return { pid, startTime: maybeStartTime(pid) ?? '' };
}

/**
 * Whether this exact process is still running. Returns undefined if the pid is in use but the
 * system has no start times, since the pid may have been reused.
 */
export function isRunning({ pid, startTime }: ProcessIdentity): boolean | undefined {
  if (!Number.isInteger(pid) || pid < 1) return false;
  const found = maybeStartTime(pid);
  if (found !== undefined && startTime !== '') return found === startTime;
  if (found === ended) return false;
  return isAlive(pid) ? undefined : false;
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}

/** Marks a zombie process. */
const ended = 'ended';

/**
 * Reads field 22 of /proc/PID/stat; undefined if the file is missing. Fields are counted from the
 * end of the program name, which may contain spaces and brackets.
 */
function maybeStartTime(pid: number): string | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    const [state, ...fields] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    return state === 'Z' || state === 'X' ? ended : fields[18];
  } catch {
    return undefined;
  }
}
