import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';

/**
 * Identifies a process even if its pid is reused. `startTime` is in ticks since boot on Linux, and
 * in seconds since 1970 elsewhere. It is empty if the system did not provide it.
 */
export type ProcessIdentity = { readonly pid: number; readonly startTime: string };

export function identityOf(pid: number): ProcessIdentity {
  return { pid, startTime: maybeStartTime(pid) ?? '' };
}

/**
 * Whether this exact process is still running. Returns undefined if the pid is in use but either
 * start time is unknown, since the pid may have been reused.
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

const PS_TIMEOUT_MS = 5_000;

/** Cached, because `ps` takes milliseconds. */
let ownStartTime: string | undefined;

function maybeStartTime(pid: number): string | undefined {
  const read = process.platform === 'linux' ? startTimeFromProc : startTimeFromPs;
  if (pid !== process.pid) return read(pid);
  ownStartTime ??= read(pid);
  return ownStartTime;
}

/** The locale and time zone are fixed, so that every terminal gets the same answer. */
function startTimeFromPs(pid: number): string | undefined {
  const { status, stdout } = spawnSync(
    '/bin/ps',
    ['-o', 'stat=', '-o', 'lstart=', '-p', `${pid}`],
    {
      env: { LC_ALL: 'C', TZ: 'UTC0' },
      encoding: 'utf8',
      timeout: PS_TIMEOUT_MS,
    },
  );
  return status === 0 ? parsePsLine(stdout) : undefined;
}

/** Returns the start time in a line such as `Ss   Fri Jan  1 09:05:00 2027`. */
export function parsePsLine(line: string): string | undefined {
  const [state = '', ...date] = line.trim().split(/\s+/);
  if (state.startsWith('Z')) return ended;
  const startMs = Date.parse(`${date.join(' ')} UTC`);
  return date.length === 5 && startMs > 0 ? String(startMs / 1_000) : undefined;
}

/**
 * Reads field 22 of /proc/PID/stat; undefined if the file is missing. Fields are counted from the
 * end of the program name, which may contain spaces and brackets.
 */
function startTimeFromProc(pid: number): string | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    const [state, ...fields] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    return state === 'Z' || state === 'X' ? ended : fields[18];
  } catch {
    return undefined;
  }
}
