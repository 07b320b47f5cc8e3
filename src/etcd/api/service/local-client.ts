import type {
  LeaseGrantResponse,
  RangeRequestInit,
  RangeResponse,
  ResponseHeader,
  TxnRequestInit,
  TxnResponse,
  WatchCreateRequestInit,
} from '../../../proto/generated/etcdserverpb.ts';
import type { Event } from '../../../proto/generated/mvccpb.ts';

/** Events of one revision or several, and the header they came with. */
export type WatchedEvents = {
  readonly header: ResponseHeader;
  readonly events: readonly Event[];
};

/**
 * A client of this member's own API that has one caller's rights and ends with its call. Locks and
 * elections are built on it, as etcd's are on its client library.
 */
export interface LocalClient {
  range(request: RangeRequestInit): Promise<RangeResponse>;
  txn(request: TxnRequestInit): Promise<TxnResponse>;
  /** Returns the header of the answer. */
  deleteKey(key: Uint8Array): Promise<ResponseHeader>;
  grantLease(ttlSeconds: number): Promise<LeaseGrantResponse>;
  /**
   * Events in revision order. Ends when the caller stops reading or they are compacted; throws
   * when the watch is refused or the call ends.
   */
  watch(request: WatchCreateRequestInit): AsyncIterable<WatchedEvents>;
  /** Returns a client with the same rights that outlives the call, for cleaning up after it. */
  detached(): LocalClient;
}
