import type { ClientSummary } from '../../../base/reports/client-summary.ts';
import type { OutageCause } from '../../../base/reports/outage.ts';
import { printable } from '../../../base/text/printable.ts';
import { shortened } from '../../../base/text/shortened.ts';

/** The Failover.Observe stream to one member. */
export type ObservedStream = {
  readonly memberName: string;
  /** The pod to which the stream was opened. Evidence of a failure counts only against this pod. */
  readonly podUid: string;
  readonly state:
    | { readonly kind: 'connecting'; readonly sinceMs: number }
    | { readonly kind: 'connected'; readonly sinceMs: number }
    /** The stream has ended. `isRefused` means that a reconnect to the same address was refused. */
    | { readonly kind: 'broken'; readonly sinceMs: number; readonly isRefused: boolean };
  /** The last report, which is kept after the stream breaks. */
  readonly last: FailoverReport | undefined;
};

/** A member's warning that its storage should be moved or reconfigured. */
export type StorageWarning = { readonly name: string; readonly message: string };

export type FailoverReport = {
  readonly memberId: bigint;
  readonly leader: bigint;
  readonly term: number;
  /**
   * `lastTerm` and `lastIndex` are current only while the member has no leader, or cannot hear it.
   */
  readonly lastTerm: number;
  readonly lastIndex: number;
  readonly millisSinceLeaderHeard: number;
  readonly storageWarnings: readonly StorageWarning[];
  /** The newest data format that the member opens. */
  readonly dataFormat: number;
  /** The member's version, such as `0.10.0`. For releases before 0.10 it is `0.9` or `earlier`. */
  readonly release: string;
  readonly clients?: ClientSummary;
  /** The size of the member's file system, if it is nearly full. */
  readonly fullVolumeBytes?: number;
  /** Why the member cannot serve clients, by its own diagnosis. */
  readonly outage?: OutageCause;
  /**
   * What the member has found damaged in its store (database). The text has passed `findingText`.
   */
  readonly damage?: string;
  /** Whether the member belongs to a replica cluster, which is a live copy of another cluster. */
  readonly isReplica?: true;
  /** When the report was last known to hold; same clock as `nowMs`. */
  readonly receivedMs: number;
};

const FINDING_CHARS_MAX = 300;

/**
 * Shortens a member's description of damage, and makes it printable. The text may quote a client's
 * key, and it goes into the status, events and a metric's label.
 */
export function findingText(said: string): string {
  return shortened(printable(shortened(said, FINDING_CHARS_MAX)), FINDING_CHARS_MAX);
}
