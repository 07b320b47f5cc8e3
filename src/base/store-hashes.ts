/** The rules by which members, the operator and backups compare the answers of HashKV. */

/** Two hashes can be compared only if both revisions are the same. */
export type StoreHash = {
  readonly hash: number;
  readonly hashRevision: number;
  readonly compactRevision: number;
};

/** For each started GiB of a store. With small keys on a network disk, each key can cost a read. */
const hashMsPerGib = 10 * 60_000;

export function hashTimeoutMs(storeBytes: number): number {
  return hashMsPerGib * Math.ceil((storeBytes + 1) / 2 ** 30);
}

/**
 * The argument that makes a member read its store at `revision`. Asked for its compacted revision
 * by number, a member refuses, or repeats the hash that it has kept of that compaction.
 */
export function revisionToHash(revision: number, compactRevision: number): number {
  return revision === compactRevision ? 0 : revision;
}

/** Before etcd 3.6, only the header tells which revision was hashed. */
export function storeHashOf(
  answer: StoreHash & { readonly header?: { readonly revision: number } | undefined },
  askedRevision: number,
): StoreHash {
  const { hash, compactRevision, hashRevision, header } = answer;
  const revision = hashRevision || askedRevision || (header?.revision ?? 0);
  return { hash, compactRevision, hashRevision: revision };
}

export function areComparable(a: StoreHash, b: StoreHash): boolean {
  return a.hashRevision === b.hashRevision && a.compactRevision === b.compactRevision;
}

export type Tally<T> = {
  /** The largest group of comparable hashes; empty unless it has two. */
  readonly compared: readonly T[];
  /** Those of them that are equal and more than half of all voters; empty if there are none. */
  readonly majority: readonly T[];
  /** Those that differ from the majority. Without a majority, any of them may be wrong. */
  readonly differing: readonly T[];
};

export function tally<T extends StoreHash>(hashes: readonly T[], voterCount: number): Tally<T> {
  const largest = (all: readonly T[], areAlike: (a: T, b: T) => boolean): readonly T[] =>
    all
      .map((one) => all.filter((other) => areAlike(one, other)))
      .reduce((most, group) => (group.length > most.length ? group : most), []);
  const comparable = largest(hashes, areComparable);
  const equal = largest(comparable, (a, b) => a.hash === b.hash);
  const majority = equal.length > voterCount / 2 ? equal : [];
  const areAllEqual = equal.length === comparable.length;
  return {
    compared: comparable.length > 1 ? comparable : [],
    majority,
    differing: areAllEqual ? [] : comparable.filter((one) => !majority.includes(one)),
  };
}
