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

/** From this share of its size on, a prefix is nearly full. */
export const nearlyFullShare = 0.8;

/** When a member refuses writes to a prefix for its history. Shares are of the backend quota. */
export const historyLimit = {
  /** With fewer enforced prefixes, there is no neighbor to protect. */
  enforcedMin: 2,
  /** The limit starts when the store is above this share, and ends when it is below the next. */
  startShare: 0.85,
  endShare: 0.8,
  /** It applies only to a prefix with this much history. */
  historyShare: 0.25,
} as const;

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
