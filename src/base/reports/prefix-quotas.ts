/**
 * A prefix quota limits the size of the keys under one prefix. These are the rules and thresholds
 * that members and the operator share.
 */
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
/**
 * The longest prefix, in UTF-8 bytes. Even `prefixQuotasMax` quotas with such prefixes fit into a
 * ConfigMap.
 */
export const quotaPrefixBytesMax = 256;

/**
 * A live key counts with its stored KeyValue and this much more, so that tiny keys are not free.
 */
export const quotaBytesPerKey = 64;

/**
 * When the store is nearly full, a member refuses writes to a prefix whose history (its old
 * versions) takes much room. Such a prefix is called limited. These are the thresholds. Each share
 * is a fraction of `--quota-backend-bytes`.
 */
export const historyLimit = {
  /**
   * With fewer prefix quotas than this, no prefix is limited, because there is no other prefix to
   * protect.
   */
  prefixesMin: 2,
  /**
   * No prefix is limited until the enforced prefixes together have this much history. The space
   * that their records waste in database pages counts too. With less, history is not what fills the
   * store.
   */
  historyShare: 0.25,
  /** When the store is fuller than this, a prefix is limited if it alone has `historyShare`. */
  firstShare: 0.85,
  /**
   * When the store is fuller than this, a prefix is limited unless its history is less than
   * `spareShare` divided by the number of enforced prefixes. A limited prefix can then no longer
   * make small writes either, such as those with which a client renews its leadership.
   */
  lastShare: 0.97,
  spareShare: 0.01,
  /**
   * A limit ends when the store falls this far below the share at which the limit starts. When the
   * store rises this far above that share, the prefix's small writes are refused too.
   */
  marginShare: 0.05,
} as const;

/**
 * Returns how full the store must be for a prefix with this share of history to be limited, or
 * Infinity if the prefix is never limited. `enforced` is the number of prefixes with the mode
 * `Enforce`.
 *
 * The fuller the store, the less history is needed for a limit: it falls exponentially between
 * `firstShare` and `lastShare`. So the prefixes with the most history are stopped first, and all
 * are stopped before they can fill the store together.
 */
export function historyLimitStart(history: number, enforced: number): number {
  const { historyShare, firstShare, lastShare, spareShare } = historyLimit;
  const part = Math.log(historyShare / history) / Math.log((historyShare * enforced) / spareShare);
  return part > 1 ? Infinity : firstShare + Math.max(0, part) * (lastShare - firstShare);
}

/**
 * A rule that the quotas break. `message` is meant to follow the path of the field, or the path of
 * the list if there is no `at`.
 */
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
 * Returns the quotas that can be in force together. Of two nested prefixes, the inner one is left
 * out. But a prefix that covers several others is left out itself, because it may be a `/` that
 * resulted from an unset variable.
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
