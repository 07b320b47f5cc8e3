/**
 * Formats the prefix quotas (size limits for the keys under a prefix), for `etcd-ts top` and a
 * member's web page.
 */
import { byFullness, needsCare, type PrefixUse, shareOf } from '../reports/fullness.ts';
import { binaryBytes } from '../text/human-bytes.ts';
import { countText } from './format.ts';
import { type TopTable, topTable } from './top-tables.ts';

/**
 * Merges the members' rows into one row for each prefix, the fullest first. All members count the
 * same keys, but each counts only its own refusals, so those are added up.
 */
export function mergeQuotas(all: readonly PrefixUse[]): PrefixUse[] {
  const merged = [...Map.groupBy(all, ({ prefix }) => prefix).values()].map((rows) => ({
    ...((rows.find(({ isCounted }) => isCounted) ?? rows[0]) as PrefixUse),
    refusals: rows.reduce((sum, { refusals }) => sum + refusals, 0),
    isHistoryLimited: rows.some(({ isHistoryLimited }) => isHistoryLimited),
  }));
  return merged.sort(byFullness);
}

/** A short screen has no room for the table, so one line names the first prefixes. */
export function quotaSummary(quotas: readonly PrefixUse[]): string[] {
  const shown = quotas.slice(0, 3).map((quota) => `${quota.prefix} ${stateOf(quota)}`);
  if (quotas.length > shown.length)
    shown.push(`and ${countText(quotas.length - shown.length)} more`);
  return shown.length === 0 ? [] : [`Quotas: ${shown.join(', ')}`];
}

export function quotaTables(quotas: readonly PrefixUse[]): TopTable[] {
  if (quotas.length === 0) return [];
  const columns: Record<string, (quota: PrefixUse) => string> = {
    Mode: ({ isEnforced }) => (isEnforced ? 'Enforce' : 'Warn'),
    Size: ({ sizeBytes }) => binaryBytes(sizeBytes),
    Used: ({ usedBytes }) => binaryBytes(usedBytes),
    History: ({ historyBytes }) => binaryBytes(historyBytes),
    Refused: ({ refusals }) => countText(refusals),
    State: stateOf,
  };
  const rows = quotas.map((quota) => ({ ...quota, name: quota.prefix }));
  return [topTable('Quotas', rows, columns, needsCare)];
}

function stateOf(quota: PrefixUse): string {
  const share = `${Math.floor(100 * shareOf(quota))}%`;
  if (quota.isHistoryLimited) return `${share} (history limited)`;
  return quota.isCounted ? share : `${share} (counting)`;
}
