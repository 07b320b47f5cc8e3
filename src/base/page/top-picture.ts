/** What `etcd-ts top` and a member's page show. proto/etcdtspb/top.proto explains the fields. */
import type { PrefixUse } from '../reports/fullness.ts';

const measures = ['requests', 'writes', 'errors', 'bytesIn', 'bytesOut', 'micros'] as const;

type Counts = Readonly<Record<(typeof measures)[number], number>>;
type Named<Fields> = { readonly name: string } & Fields;
type Usage = Named<Counts & { readonly client: string }>;
export type Load = Usage & { readonly perSecond: Counts };
export type LoadTable = 'users' | 'clients' | 'connections' | 'prefixes' | 'keys' | 'ranges';

export type Holder = Named<{
  readonly watchers: number;
  readonly slowWatchers: number;
  readonly revisionsBehind: number;
  readonly heldLeases: number;
  readonly lateLeases: number;
}>;

export type Share = Named<
  Readonly<Record<'usedMs' | 'waitedMs' | 'longestWaitMs' | 'refused', number>> & {
    readonly resource: string;
  }
>;

export type MemberTraffic = Readonly<Record<LoadTable, readonly Usage[]>> & {
  readonly member: string;
  readonly windowMs: number;
  readonly total: Usage | undefined;
  readonly holders: readonly Holder[];
  readonly shares: readonly Share[];
};

export type SpaceUsage = Named<
  Readonly<Record<'liveKeys' | 'liveBytes' | 'historyVersions' | 'historyBytes', number>>
>;

export type Space = {
  readonly isScanning: boolean;
  readonly scannedKeys: number;
  readonly report:
    | (Readonly<Record<'prefixes' | 'keys', readonly SpaceUsage[]>> & {
        readonly lastRevision: number;
        readonly total: SpaceUsage | undefined;
      })
    | undefined;
};

export type TopAnswer =
  | {
      readonly kind: 'top';
      readonly traffic: MemberTraffic;
      readonly space: Space;
      readonly quotas: readonly PrefixUse[];
    }
  | { readonly kind: 'refused'; readonly reason: string };

/** The traffic of several members, largest rows first. */
export type Traffic = Readonly<Record<LoadTable | 'members', readonly Load[]>> & {
  /** The longest period over which any of the members has counted requests. */
  readonly windowMs: number;
  readonly holders: readonly Holder[];
  readonly shares: readonly Share[];
};

export const orders = ['requests', 'bytes', 'time'] as const;
export type Order = (typeof orders)[number];

export function weightOf({ perSecond }: Load, order: Order): number {
  if (order === 'bytes') return perSecond.bytesIn + perSecond.bytesOut;
  return order === 'time' ? perSecond.micros : perSecond.requests;
}

/** Without an order, ranges are sorted by time and all else by requests. */
export function mergeTraffic(members: readonly MemberTraffic[], order?: Order): Traffic {
  const table = (rowsOf: (member: MemberTraffic) => readonly Usage[], usual: Order = 'requests') =>
    // Members may have counted over periods of different lengths, so each member's counts are
    // turned into rates before they are added.
    merged(
      members.flatMap((member) => rowsOf(member).map((row) => loadOf(row, member.windowMs))),
      addLoads,
    ).sort((a, b) => weightOf(b, order ?? usual) - weightOf(a, order ?? usual));
  const trouble = (one: Holder): number => one.slowWatchers + one.lateLeases;
  const size = (one: Holder): number => one.watchers + one.heldLeases;
  return {
    windowMs: Math.max(0, ...members.map(({ windowMs }) => windowMs)),
    members: table(({ total, member }) => (total ? [{ ...total, name: member }] : [])),
    users: table(({ users }) => users),
    clients: table(({ clients }) => clients),
    connections: table(({ connections }) => connections),
    prefixes: table(({ prefixes }) => prefixes),
    keys: table(({ keys }) => keys),
    ranges: table(({ ranges }) => ranges, 'time'),
    holders: merged(
      members.flatMap(({ holders }) => holders),
      addHolders,
    ).sort((a, b) => trouble(b) - trouble(a) || size(b) - size(a)),
    shares: mergedShares(members.flatMap(({ shares }) => shares)),
  };
}

function merged<Row extends Named<object>>(rows: readonly Row[], add: (a: Row, b: Row) => Row) {
  const sums = new Map<string, Row>();
  for (const row of rows) {
    const sum = sums.get(row.name);
    sums.set(row.name, sum === undefined ? row : add(sum, row));
  }
  return [...sums.values()];
}

function counts(of: (measure: keyof Counts) => number): Counts {
  return Object.fromEntries(measures.map((measure) => [measure, of(measure)])) as Counts;
}

function loadOf(row: Usage, windowMs: number): Load {
  return { ...row, perSecond: counts((one) => (row[one] * 1_000) / Math.max(windowMs, 1)) };
}

function addLoads(a: Load, b: Load): Load {
  return {
    ...(a.requests >= b.requests ? a : b),
    ...counts((one) => a[one] + b[one]),
    perSecond: counts((one) => a.perSecond[one] + b.perSecond[one]),
  };
}

function addHolders(a: Holder, b: Holder): Holder {
  return {
    name: a.name,
    watchers: a.watchers + b.watchers,
    slowWatchers: a.slowWatchers + b.slowWatchers,
    revisionsBehind: Math.max(a.revisionsBehind, b.revisionsBehind),
    heldLeases: a.heldLeases + b.heldLeases,
    lateLeases: a.lateLeases + b.lateLeases,
  };
}

function mergedShares(all: readonly Share[]): Share[] {
  const add = (a: Share, b: Share): Share => ({
    ...a,
    usedMs: a.usedMs + b.usedMs,
    waitedMs: a.waitedMs + b.waitedMs,
    longestWaitMs: Math.max(a.longestWaitMs, b.longestWaitMs),
    refused: a.refused + b.refused,
  });
  return [...new Set(all.map(({ resource }) => resource))]
    .flatMap((resource) =>
      merged(
        all.filter((one) => one.resource === resource),
        add,
      ),
    )
    .sort((a, b) => b.usedMs + b.longestWaitMs - a.usedMs - a.longestWaitMs);
}
