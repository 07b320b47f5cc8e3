import { type Log, silentLog } from '../../base/log.ts';

/**
 * A log for server code that runs inside a command. It prints warnings and errors, and drops the
 * rest.
 */
export function warningLog(say: (text: string) => void): Log {
  const warn = (message: string): void => say(`Warning: ${message}`);
  const log: Log = { ...silentLog, warn, error: warn, child: () => log };
  return log;
}
