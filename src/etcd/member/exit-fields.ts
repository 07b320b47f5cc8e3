import type { LogFields } from '../../base/log.ts';
import {
  type ExitReason,
  exitReasonField,
  formatLogHole,
  type HasExitReason,
  type LogHole,
  logHoleField,
} from '../../base/reports/exit-reason.ts';
import { causesOf } from '../../base/text/error-text.ts';
import { isLmdbDamage } from '../storage/backend/lmdb/lmdb-errors.ts';

type Coded = Error & Partial<HasExitReason> & { readonly code?: unknown; logHole?: LogHole };

/**
 * The fields of the last log line before a failing exit. The exit reason comes last, so that it
 * survives when only the end of the log is kept.
 */
export function exitFields(error?: unknown): LogFields {
  const causes: readonly Coded[] = causesOf(error);
  const hole = causes.find(({ logHole }) => logHole)?.logHole;
  const ofHole = hole && { [logHoleField]: formatLogHole(hole) };
  return { error, ...ofHole, [exitReasonField]: exitReasonOf(causes) };
}

function exitReasonOf(causes: readonly Coded[]): ExitReason {
  if (causes.some(isSystemRefusal)) return 'Other';
  if (causes.some(isLmdbDamage)) return 'DamagedData';
  return causes.find(({ exitReason }) => exitReason !== undefined)?.exitReason ?? 'Other';
}

/**
 * Whether the error is one such as a full disk or a missing permission, which says nothing about
 * the data. A missing file or an I/O error does say something about the data.
 */
function isSystemRefusal({ code }: Coded): boolean {
  return typeof code === 'string' && /^E[A-Z]+$/.test(code) && code !== 'ENOENT' && code !== 'EIO';
}
