/** The prefix quotas in `top`. */
import { countText } from '../../base/page/format.ts';
import { type TopTable, topTable } from '../../base/page/top-tables.ts';
import { nearlyFullShare } from '../../base/reports/prefix-quotas.ts';
import { binaryBytes } from '../../base/text/human-bytes.ts';
import type { QuotaUsage } from '../../proto/generated/etcdtspb.ts';

const shareOf = ({ usedBytes, sizeBytes }: QuotaUsage): number => usedBytes / sizeBytes;
const needsCare = (quota: QuotaUsage): boolean =>
  quota.isHistoryLimited || shareOf(quota) >= nearlyFullShare;

/** One row for each prefix, the fullest first. Members count the same keys, but their own refusals. */
export function mergeQuotas(all: readonly QuotaUsage[]): QuotaUsage[] {
  const merged = [...Map.groupBy(all, ({ prefix }) => prefix).values()].map((rows) => ({
    ...((rows.find(({ isCounted }) => isCounted) ?? rows[0]) as QuotaUsage),
    refusals: rows.reduce((sum, { refusals }) => sum + refusals, 0),
    isHistoryLimited: rows.some(({ isHistoryLimited }) => isHistoryLimited),
  }));
  return merged.sort(
    (a, b) => Number(b.isHistoryLimited) - Number(a.isHistoryLimited) || shareOf(b) - shareOf(a),
  );
}

/** A short screen has no room for the table, so one line names the first prefixes. */
export function quotaSummary(quotas: readonly QuotaUsage[]): string[] {
  const shown = quotas.slice(0, 3).map((quota) => `${quota.prefix} ${stateOf(quota)}`);
  if (quotas.length > shown.length)
    shown.push(`and ${countText(quotas.length - shown.length)} more`);
  return shown.length === 0 ? [] : [`Quotas: ${shown.join(', ')}`];
}

export function quotaTables(quotas: readonly QuotaUsage[]): TopTable[] {
  if (quotas.length === 0) return [];
  const columns: Record<string, (quota: QuotaUsage) => string> = {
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

function stateOf(quota: QuotaUsage): string {
  const share = `${Math.floor(100 * shareOf(quota))}%`;
  if (quota.isHistoryLimited) return `${share} (history limited)`;
  return quota.isCounted ? share : `${share} (counting)`;
}
