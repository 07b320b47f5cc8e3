/** The rules by which members, the operator and backups compare the answers of HashKV. */

/**
 * Two hashes can be compared only if they have the same `hashRevision` and the same
 * `compactRevision`.
 */
export type StoreHash = {
  readonly hash: number;
  readonly hashRevision: number;
  readonly compactRevision: number;
  /**
   * Whether the store is a copy: it came from another member's snapshot, and no comparison has
   * found all voters equal since. Undefined if the member cannot tell, as Go etcd and releases
   * before 0.10 cannot.
   */
  readonly isCopy?: boolean | undefined;
};

/** Reads `isCopy` from the answer of `Data.Origin`, a call that only etcd-ts has. */
export function isCopyIn(origin: { readonly storeKind: string } | undefined): boolean | undefined {
  return origin?.storeKind ? origin.storeKind !== 'original' : undefined;
}

/**
 * The time allowed for hashing each GiB of a store, rounded up. It is long because, with small keys
 * on a network disk, each key can cost a read.
 */
const hashMsPerGib = 10 * 60_000;

export function hashTimeoutMs(storeBytes: number): number {
  return hashMsPerGib * Math.ceil((storeBytes + 1) / 2 ** 30);
}

/**
 * The revision to ask for so that a member reads its store at `revision`. If a member is asked for
 * its compacted revision by number, it refuses, or repeats the hash that it has kept from that
 * compaction. So 0, the current revision, is used in that case.
 */
export function revisionToHash(revision: number, compactRevision: number): number {
  return revision === compactRevision ? 0 : revision;
}

/** Before etcd 3.6, only the header tells which revision was hashed. */
export function storeHashOf(
  answer: StoreHash & { readonly header?: { readonly revision: number } | undefined },
  askedRevision: number,
): StoreHash {
  const { hash, compactRevision, hashRevision, header, isCopy } = answer;
  const revision = hashRevision || askedRevision || (header?.revision ?? 0);
  return { hash, compactRevision, hashRevision: revision, isCopy };
}

export function areComparable(a: StoreHash, b: StoreHash): boolean {
  return a.hashRevision === b.hashRevision && a.compactRevision === b.compactRevision;
}

export type Tally<T> = {
  /** The largest group of comparable hashes. Empty unless the group has at least two. */
  readonly compared: readonly T[];
  /**
   * The largest group of equal hashes, if it is a majority: it includes all voters, or more than
   * half of them without counting copies (see `isCopy`). Otherwise empty.
   */
  readonly majority: readonly T[];
  /** The hashes that differ from the majority. Without a majority, any of them may be wrong. */
  readonly differing: readonly T[];
};

/**
 * A store that was copied from a snapshot has the damage of its source, so the two must not outvote
 * a member that is right. Copies therefore do not count towards a majority, and neither does a
 * member that cannot tell whether it is a copy. If no member can tell, as in a cluster of Go etcd,
 * all count.
 */
export function tally<T extends StoreHash>(hashes: readonly T[], voterCount: number): Tally<T> {
  const largest = (all: readonly T[], areAlike: (a: T, b: T) => boolean): readonly T[] =>
    all
      .map((one) => all.filter((other) => areAlike(one, other)))
      .reduce((most, group) => (group.length > most.length ? group : most), []);
  const comparable = largest(hashes, areComparable);
  const equal = largest(comparable, (a, b) => a.hash === b.hash);
  const canAnyTell = hashes.some(({ isCopy }) => isCopy !== undefined);
  const counted = canAnyTell ? equal.filter(({ isCopy }) => isCopy === false) : equal;
  const areAllEqual = equal.length === comparable.length;
  const isUnanimous = areAllEqual && equal.length >= voterCount;
  const majority = isUnanimous || counted.length > voterCount / 2 ? equal : [];
  return {
    compared: comparable.length > 1 ? comparable : [],
    majority,
    differing: areAllEqual ? [] : comparable.filter((one) => !majority.includes(one)),
  };
}
