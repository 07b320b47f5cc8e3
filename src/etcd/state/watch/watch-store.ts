import type { Budget, Steps } from '../../../base/steps.ts';
import type { Job } from '../../scheduling/job.ts';

/** The fields of the store's `Change` that watchers use. */
export type WatchedChange = {
  /** mvccpb.Event's type: 0 PUT, 1 DELETE. */
  readonly type: 0 | 1;
  /** The revision (main part); all changes of one request share it. */
  readonly main: number;
  readonly key: Uint8Array;
  /** The encoded mvccpb.KeyValue of the event; a delete carries key and mod_revision only. */
  readonly keyValue: Uint8Array;
};

export interface WatchedRevision extends Pick<WatchStore, 'previousKeyValue'> {
  visit(budget: Budget, each: (change: WatchedChange) => void): Steps<unknown>;
}

/** The part of the store that watchers read. */
export interface WatchStore {
  readonly currentRevision: number;
  /** −1 before the first compaction. */
  readonly compactRevision: number;
  /**
   * The oldest revision whose changes can still be read. After a compaction it stays behind
   * `compactRevision` until the active watchers have got their events.
   */
  readonly keptRevision: number;
  eventsSent?: ((revision: number, signal: AbortSignal) => Promise<void>) | undefined;
  /**
   * True while the store's keys are still being loaded from a snapshot, and cannot be read.
   * `WatchHub.restored` later brings a store that can be read.
   */
  readonly isLoading?: boolean;
  /**
   * Changes from revision `from` on, oldest first and whole revisions only; about `limit` of them,
   * or `bytesMax`. `nextRevision` is the first revision that the answer does not cover. It ends
   * before a revision of more than `revisionMax` changes, which is read by `withRevision`.
   */
  changes(
    from: number,
    limit: number,
    bytesMax: number,
    revisionMax: number,
  ): { readonly changes: readonly WatchedChange[]; readonly nextRevision: number };
  /**
   * Prefetches for `changes` and resolves with the number of changes covered; it never rejects.
   * Returns undefined if no prefetch is needed.
   */
  changesAhead?(from: number): Promise<number> | undefined;
  /** Keeps a revision readable while `use` runs. Ends `job` if the store closes. */
  withRevision(
    main: number,
    job: Job,
    use: (revision: WatchedRevision) => Promise<void>,
  ): Promise<void>;
  /**
   * The encoded KeyValue just before the change; undefined for a creation or when it is compacted.
   */
  previousKeyValue(change: WatchedChange): Uint8Array | undefined;
}
