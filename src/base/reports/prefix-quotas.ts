/** Quotas by key prefix: the rules and thresholds that members and the operator share. */
import { utf8Bytes } from '../bytes.ts';

export const quotaModes = ['Enforce', 'Warn'] as const;

export type PrefixQuota = {
  readonly prefix: string;
  readonly sizeBytes: number;
  /** `Warn` counts and reports, and refuses nothing. */
  readonly mode: (typeof quotaModes)[number];
};

/** Each quota adds five series to a member's metrics. */
export const prefixQuotasMax = 1_000;
/** In UTF-8. The most quotas with the longest prefixes still fit a ConfigMap. */
export const quotaPrefixBytesMax = 256;

/** A live key counts with its stored KeyValue and this much more, so that tiny keys are not free. */
export const quotaBytesPerKey = 64;

/** When a member refuses writes to a prefix for its history. Shares are of the backend quota. */
export const historyLimit = {
  /** With fewer declared prefixes, there is no neighbor to protect. */
  prefixesMin: 2,
  /** With less history and padding in the enforced ones, that is not what fills the store. */
  historyShare: 0.25,
  /** Above this share of the store, a prefix is limited if it has that much history alone. */
  firstShare: 0.85,
  /** Above this one, only an equal part of `spareShare` is not, and no renewal passes. */
  lastShare: 0.97,
  spareShare: 0.01,
  /** A limit ends this far below its start, and stops the renewals too this far above it. */
  marginShare: 0.05,
} as const;

/**
 * The share of the store above which a prefix with this history is limited, or else Infinity.
 * The history that it takes falls by the same factor with each percent of the store. So those that
 * churn most are stopped first, and all of `enforced` prefixes before they can fill it together.
 */
export function historyLimitStart(history: number, enforced: number): number {
  const { historyShare, firstShare, lastShare, spareShare } = historyLimit;
  const part = Math.log(historyShare / history) / Math.log((historyShare * enforced) / spareShare);
  return part > 1 ? Infinity : firstShare + Math.max(0, part) * (lastShare - firstShare);
}

/** A broken rule. `message` follows the path of the field, or of the list if there is no `at`. */
export type QuotaProblem = {
  readonly at?: { readonly index: number; readonly field: 'prefix' | 'size' };
  readonly message: string;
};

export function quotaProblems(quotas: readonly Omit<PrefixQuota, 'mode'>[]): QuotaProblem[] {
  if (quotas.length > prefixQuotasMax) {
    return [{ message: `has ${quotas.length} entries, and may have ${prefixQuotasMax} at most` }];
  }
  const problems: QuotaProblem[] = [];
  /** In sorted order, a prefix comes right before those that begin with it. */
  let outer: string | undefined;
  const sorted = [...quotas.entries()].sort(([, a], [, b]) => byPrefix(a, b));
  for (const [index, { prefix, sizeBytes }] of sorted) {
    const message = prefixProblem(prefix, outer);
    if (message === undefined) outer = prefix;
    else problems.push({ at: { index, field: 'prefix' }, message });
    if (sizeBytes >= 1 && sizeBytes <= Number.MAX_SAFE_INTEGER) continue;
    problems.push({ at: { index, field: 'size' }, message: 'must be from 1 byte to below 8Pi' });
  }
  return problems;
}

/**
 * The quotas that can hold together. Of two nested ones the inner is left out. But a prefix that
 * covers several others is left out itself: it may be a `/` from an unset variable.
 */
export function usableQuotas(all: readonly PrefixQuota[]): readonly PrefixQuota[] {
  if (quotaProblems(all).length === 0) return all;
  const sorted = all.filter((one) => quotaProblems([one]).length === 0).toSorted(byPrefix);
  const rest = sorted.filter(({ prefix }, at) => !sorted[at + 2]?.prefix.startsWith(prefix));
  const broken = new Set(quotaProblems(rest).map(({ at }) => at?.index));
  return rest.filter((_, at) => !broken.has(at)).slice(0, prefixQuotasMax);
}

function prefixProblem(prefix: string, outer: string | undefined): string | undefined {
  if (prefix === '') return 'must not be empty: the backend quota limits the whole store';
  if (!prefix.isWellFormed()) return 'is not valid Unicode';
  if (utf8Bytes(prefix).length > quotaPrefixBytesMax) {
    return `is longer than ${quotaPrefixBytesMax} bytes`;
  }
  if (outer === undefined || !prefix.startsWith(outer)) return undefined;
  const [own, other] = [prefix, outer].map((text) => JSON.stringify(text));
  return prefix === outer
    ? `repeats ${own}`
    : `${own} lies inside ${other}, and quotas cannot be nested`;
}

export function byPrefix(a: Pick<PrefixQuota, 'prefix'>, b: Pick<PrefixQuota, 'prefix'>): number {
  return Number(a.prefix > b.prefix) - Number(a.prefix < b.prefix);
}
