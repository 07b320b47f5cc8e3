/**
 * The warnings about a store, or a key prefix with its own quota, that fills up. `etcd-ts status`
 * and a member's web page both show them.
 */
import { binaryBytes } from '../text/human-bytes.ts';
import { plural } from '../text/plural.ts';
import { printable } from '../text/printable.ts';

/** From this share of its quota on, a store or a prefix is nearly full. */
export const nearlyFullShare = 0.8;

/** `next` is what to do about it. */
export type Finding = { readonly what: string; readonly next: string };

/** A prefix quota as the Quotas call reports it. */
export type PrefixUse = {
  readonly prefix: string;
  readonly sizeBytes: number;
  readonly isEnforced: boolean;
  readonly isCounted: boolean;
  readonly usedBytes: number;
  readonly historyBytes: number;
  readonly refusals: number;
  readonly isHistoryLimited: boolean;
};

type StoreUse = {
  readonly dbSize: number;
  readonly dbSizeInUse: number;
  readonly dbSizeQuota: number;
};

const prefixesNamedMax = 3;

export function storeWarnings(member: string, use: StoreUse): Finding[] {
  const { dbSize, dbSizeInUse, dbSizeQuota } = use;
  if (dbSizeQuota <= 0 || dbSize <= dbSizeQuota * nearlyFullShare) return [];
  const percent = Math.round((dbSize * 100) / dbSizeQuota);
  const next =
    dbSizeInUse > dbSizeQuota * nearlyFullShare
      ? 'compact and defragment it, or raise --quota-backend-bytes'
      : 'that includes free pages, which only Go etcd counts; "etcd-ts ctl defrag" returns them';
  return [{ what: `the database of ${member} is at ${percent}% of its quota`, next }];
}

export const shareOf = ({ usedBytes, sizeBytes }: PrefixUse): number => usedBytes / sizeBytes;

export function needsCare(use: PrefixUse): boolean {
  return use.isHistoryLimited || shareOf(use) >= nearlyFullShare;
}

/**
 * Sorts first the prefixes that refuse writes because their old revisions take too much room, and
 * then the fullest.
 */
export function byFullness(a: PrefixUse, b: PrefixUse): number {
  return Number(b.isHistoryLimited) - Number(a.isHistoryLimited) || shareOf(b) - shareOf(a);
}

/** Names the first `namedMax` prefixes, and counts the rest. */
export function prefixWarnings(all: readonly PrefixUse[], namedMax = prefixesNamedMax): Finding[] {
  const full = all.filter(needsCare).sort(byFullness);
  const named = full.slice(0, namedMax).map(prefixWarning);
  const rest = full.length - named.length;
  if (rest === 0) return named;
  const count = plural(rest, named.length > 0 ? 'more prefix quota' : 'prefix quota');
  const what = `${count} ${rest === 1 ? 'is' : 'are'} nearly used up`;
  return [...named, { what, next: '"etcd-ts top" lists the quotas' }];
}

function prefixWarning(use: PrefixUse): Finding {
  const name = `the prefix ${printable(use.prefix)}`;
  if (use.isHistoryLimited) {
    const history = `${binaryBytes(use.historyBytes)} of history in a nearly full store`;
    const next = 'compact the store with "etcd-ts ctl compaction REVISION"';
    return { what: `${name} has ${history}, and refuses writes`, next };
  }
  const share = `${Math.floor(100 * shareOf(use))}% of its quota of ${binaryBytes(use.sizeBytes)}`;
  const effect = use.isEnforced ? 'a put that does not fit is refused' : 'the quota only warns';
  return {
    what: `${name} is at ${share}`,
    next: `delete keys there, or raise its size; ${effect}`,
  };
}
