import type { LogFields } from '../../base/log.ts';
import {
  type ExitReason,
  exitReasonField,
  type HasExitReason,
} from '../../base/reports/exit-reason.ts';
import { causesOf } from '../../base/text/error-text.ts';

type Coded = Error & Partial<HasExitReason> & { readonly code?: unknown };

/** MDB_PAGE_NOTFOUND, MDB_CORRUPTED and MDB_INVALID. */
const lmdbDamageCodes: readonly unknown[] = [-30_797, -30_796, -30_793];

/** The fields of the last log line before a failing exit. The code is last, where no cut gets it. */
export function exitFields(error?: unknown): LogFields {
  return { error, [exitReasonField]: exitReasonOf(causesOf(error)) };
}

function exitReasonOf(causes: readonly Coded[]): ExitReason {
  if (causes.some(isSystemRefusal)) return 'Other';
  if (causes.some(({ code }) => lmdbDamageCodes.includes(code))) return 'DamagedData';
  return causes.find(({ exitReason }) => exitReason !== undefined)?.exitReason ?? 'Other';
}

/**
 * A full disk or a missing permission says nothing about the data, whichever check it interrupted.
 * A missing file and an I/O error do.
 */
function isSystemRefusal({ code }: Coded): boolean {
  return typeof code === 'string' && /^E[A-Z]+$/.test(code) && code !== 'ENOENT' && code !== 'EIO';
}
