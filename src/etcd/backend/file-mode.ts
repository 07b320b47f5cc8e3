import { fchmodSync, fstatSync } from 'node:fs';
import type { Log } from '../../base/log.ts';

/** The mode of all of a member's files. The binding's default is world-readable. */
export const fileMode = 0o600;

/**
 * Removes group and other permissions from a file created by an earlier version. If that fails
 * (another user owns the file), the member logs a warning and continues.
 */
export function keepToOwner(fd: number, path: string, log: Log): void {
  const mode = fstatSync(fd).mode & 0o777;
  if ((mode & ~fileMode) === 0) return;
  const fields = { path, mode: `0${mode.toString(8)}` };
  try {
    fchmodSync(fd, fileMode);
    log.info('others could read the store; from now on only its owner can', fields);
  } catch (error) {
    log.warn('others can read the store, and its mode cannot be changed', { ...fields, error });
  }
}
