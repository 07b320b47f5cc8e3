/**
 * Lists the histories in a destination, the folder or bucket of the backups. It reads only names
 * and metadata, so it needs no key.
 *
 * A history is one unbroken sequence of a cluster's revisions; a restore begins a new one. It is
 * stored as snapshots, and as series: gapless sequences of change files.
 */

import { type AccessFile, accessFilesIn } from '../destination/access-names.ts';
import { type Backup, snapshotFile } from '../destination/backups.ts';
import { claimSuffix, removalSuffix } from '../destination/claim.ts';
import { maybeParseMetadata, metadataSuffix } from '../destination/metadata.ts';
import { maybeParseRecord, numberOf, recordSuffix } from '../destination/record.ts';
import {
  type ChangesFile,
  changesFilesIn,
  endOf,
  maybeParseSeriesMetadata,
  type Series,
  seriesSuffix,
} from '../destination/series.ts';
import type { Store, StoredFile } from '../destination/store.ts';
import { lostAccessIn } from '../format/access-points.ts';
import { givenUpIn } from './given-up.ts';
import { groupIntoHistories, type History } from './histories.ts';

export type Catalog = {
  /** Oldest first. */
  readonly histories: readonly History[];
  /** The number that the next history takes. */
  readonly nextNumber: number;
  /** Snapshots and series whose metadata is lost or unreadable. They are in no history. */
  readonly orphans: readonly string[];
  /**
   * Files of users and roles whose series is gone. Release 0.8.0 leaves them behind when it prunes
   * a series.
   */
  readonly leftovers: readonly AccessFile[];
};

export type CatalogSource = Pick<Store, 'list' | 'readText'>;

const readsAtOnce = 16;

/**
 * Reads the catalog. Other commands may add and remove files meanwhile, so a catalog that looks
 * damaged is read a second time.
 */
export async function readCatalog(store: CatalogSource): Promise<Catalog> {
  const texts = new Map<string, string | undefined>();
  const first = await readOnce(store, texts);
  const looksDamaged = ({ backups, series }: History): boolean =>
    backups.some(({ isWhole }) => !isWhole) ||
    series.some((one) => lostAccessIn(one).length > 0) ||
    series.some((one) => one.files.every(({ last }) => last < endOf(one).revision));
  const looksInconsistent = first.orphans.length > 0 || first.histories.some(looksDamaged);
  return looksInconsistent ? await readOnce(store, texts) : first;
}

/**
 * `texts` caches the metadata files. A cached file is not read again, because its newer version may
 * name files that were written after the listing.
 */
async function readOnce(
  store: CatalogSource,
  texts: Map<string, string | undefined>,
): Promise<Catalog> {
  const stored = await store.list();
  const named = (suffix: string): readonly string[] =>
    stored
      .filter(({ name }) => name.endsWith(suffix))
      .map(({ name }) => name.slice(0, -suffix.length))
      .toSorted();
  const unread = [metadataSuffix, seriesSuffix, recordSuffix]
    .flatMap((suffix) => named(suffix).map((name) => name + suffix))
    .filter((name) => texts.get(name) === undefined);
  for (let at = 0; at < unread.length; at += readsAtOnce) {
    const read = async (name: string) => texts.set(name, await store.readText(name));
    await Promise.all(unread.slice(at, at + readsAtOnce).map(read));
  }
  const sizes = new Map(stored.map(({ name, bytes }) => [name, bytes]));
  const backups = named(metadataSuffix).flatMap((name): Backup[] => {
    const metadata = maybeParseMetadata(texts.get(name + metadataSuffix));
    if (metadata === undefined || sizes.has(name + removalSuffix)) return [];
    return [
      { name, metadata, isWhole: sizes.get(snapshotFile({ name, metadata })) === metadata.bytes },
    ];
  });
  const files = Map.groupBy(changesFilesIn(stored), ({ series }) => series);
  const access = Map.groupBy(accessFilesIn(stored), ({ series }) => series);
  const series = named(seriesSuffix).flatMap((name): Series[] => {
    const metadata = maybeParseSeriesMetadata(texts.get(name + seriesSuffix));
    if (metadata === undefined) return [];
    return [{ name, metadata, files: files.get(name) ?? [], access: access.get(name) ?? [] }];
  });
  const records = named(recordSuffix).flatMap(
    (name) => maybeParseRecord(texts.get(name + recordSuffix)) ?? [],
  );
  const taken = named(recordSuffix).filter((name) => /^\d{4}$/.test(name));
  const givenUp = new Map(givenUpIn(stored).map(({ history, atMs }) => [history, atMs]));
  const histories = groupIntoHistories({ records, backups, series }, taken.map(Number)).map(
    (one) => {
      const givenUpMs = givenUp.get(one.id);
      return givenUpMs === undefined ? one : { ...one, givenUpMs };
    },
  );
  const numbers = [...taken.map(Number), ...histories.map(({ id }) => numberOf(id))];
  const withMetadata = new Set([...backups, ...series].map(({ name }) => name));
  const orphans = orphansIn(stored, files).filter(({ owner }) => !withMetadata.has(owner));
  const nextNumber = Math.max(0, ...numbers) + 1;
  const leftovers = [...access]
    .filter(([owner]) => !sizes.has(owner + seriesSuffix) && !files.has(owner))
    .flatMap(([, ones]) => ones);
  return { histories, nextNumber, orphans: orphans.map(({ shown }) => shown), leftovers };
}

/** Lists every file that needs metadata, except the files of an unfinished save or removal. */
function orphansIn(
  stored: readonly StoredFile[],
  files: ReadonlyMap<string, readonly ChangesFile[]>,
): readonly { readonly owner: string; readonly shown: string }[] {
  const names = new Set(stored.map(({ name }) => name));
  const snapshots = stored.flatMap(({ name }) => {
    const owner = /^(\d{4}-\d\d-\d\dT\d{6}Z-rev-\d+)\.snapshot(?:\.zst\.age)?$/.exec(name)?.[1];
    const isInProgress = names.has(owner + claimSuffix) || names.has(owner + removalSuffix);
    return owner === undefined || isInProgress ? [] : [{ owner, shown: name }];
  });
  return [...snapshots, ...[...files.keys()].map((owner) => ({ owner, shown: `${owner}.*` }))];
}
