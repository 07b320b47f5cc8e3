import { emptyBytes } from '../../../../base/bytes.ts';
import { DamageError } from '../../../../proto/errors.ts';
import {
  type Bucket,
  type Changes,
  type CommittingBackend,
  cursorsOf,
  type FileAccess,
  type LoadedRange,
  type OpenCursor,
  type PinnedRead,
  type RangeToLoad,
  type ReadTxn,
  type Urgency,
  type WriteTxn,
} from '../backend.ts';
import type { FileBackend, WalkOptions } from '../replaceable-backend.ts';
import { CheckedCursor } from './checked-cursor.ts';
import { CheckedTxn } from './checked-txn.ts';
import { type DamageListener, FailedCheck, type IndexPlaces, noListener } from './damage.ts';
import { SealingTxn, sealParts } from './sealer.ts';

/** The store below the checksums: lmdb's file, or the tables of a simulation. */
export type Store = CommittingBackend & FileBackend & { indexPlaces(): IndexPlaces };

/** A store from an earlier release is returned unchanged. It gets checksums when it is copied. */
export function withChecksums(store: Store, listener = noListener): Store {
  return store.hasChecksums === true ? new CheckedBackend(store, listener) : store;
}

/**
 * Adds a checksum to each record that is committed, and verifies each one that is read. It lies
 * below the pending writes and the cache, so a record is verified once on its way from the disk. A
 * record, its checksum and its table's sum of checksums are always written in the same transaction.
 */
class CheckedBackend implements Store {
  readonly hasChecksums = true;
  readonly latest: ReadTxn;
  readonly #below: Store;
  readonly #listener: DamageListener;

  constructor(below: Store, listener: DamageListener) {
    this.#below = below;
    this.#listener = {
      found: (finding, hole) => listener.found(finding, hole),
      hasOtherCopies: () => listener.hasOtherCopies(),
      suspect: () => {
        below.replaceReader?.();
        listener.suspect();
      },
    };
    this.latest = new CheckedTxn(below.latest, this.#listener);
  }

  read<T>(fn: (txn: ReadTxn) => T): T {
    return this.#below.read((txn) => fn(new CheckedTxn(txn, this.#listener)));
  }

  pin(): PinnedRead {
    const pin = this.#below.pin();
    const cursors = async (access?: FileAccess): Promise<OpenCursor> => {
      const open = await cursorsOf(pin, access);
      return (bucket, options) =>
        options?.isUnverified ? open(bucket) : new CheckedCursor(open, bucket, this.#listener);
    };
    const laterCommit = async () => await pin.laterCommit?.();
    const close = (): void => pin.close();
    return Object.assign(new CheckedTxn(pin, this.#listener), { cursors, laterCommit, close });
  }

  write<T>(fn: (txn: WriteTxn) => T): T {
    return this.#below.write((below) => {
      const txn = new SealingTxn(below, this.#listener);
      const result = fn(txn);
      txn.end();
      return result;
    });
  }

  /**
   * Appending fails if damage has made the last key of the table `history` larger. So after a
   * failure that key is checked, to report the damage as the cause.
   */
  commit(parts: Iterable<Changes>, isWhole?: boolean): Promise<void> {
    const sealed = sealParts(
      parts,
      this.#below.latest,
      () => this.#below.indexPlaces(),
      this.#listener,
    );
    return this.#below.commit(sealed, isWhole).catch((error) => {
      try {
        const last = { reverse: true, limit: 1, keysOnly: true };
        Array.from(this.latest.range('history', emptyBytes, undefined, last));
      } catch (cause) {
        if (cause instanceof DamageError) throw cause;
      }
      throw error;
    });
  }

  /**
   * A copy fails when it meets damage. It cannot confirm the damage by a second read, so it asks
   * for a walk, which checks the whole store.
   */
  async copyTo(dir: string, afterStep?: () => Promise<void>): Promise<void> {
    await this.#below.copyTo(dir, afterStep).catch((error: unknown) => {
      if (error instanceof FailedCheck) this.#listener.suspect();
      throw error;
    });
  }

  async walk(options: WalkOptions): Promise<void> {
    await this.#below.walk?.(options);
  }

  get awaitsCheckpoint(): boolean {
    return this.#below.awaitsCheckpoint;
  }

  get isPacing(): boolean | undefined {
    return this.#below.isPacing;
  }

  load = (bucket: Bucket, keys: readonly Uint8Array[]) => this.#below.load(bucket, keys);
  loadRange = (bucket: Bucket, range: RangeToLoad): Promise<LoadedRange> =>
    this.#below.loadRange(bucket, range);
  indexPlaces = () => this.#below.indexPlaces();
  room = () => this.#below.room();
  drain = (only?: 'history') => this.#below.drain(only);
  checkpoint = (urgency?: Urgency) => this.#below.checkpoint(urgency);
  sizeBytes = () => this.#below.sizeBytes();
  sizeInUseBytes = () => this.#below.sizeInUseBytes();
  growthSinceCheckpointBytes = () => this.#below.growthSinceCheckpointBytes();
  close = () => this.#below.close();
}
