import type { WatchResponse } from '../proto/generated/etcdserverpb.ts';
import { MessageTooLarge } from './call-error.ts';

/**
 * The largest message that is taken whole. With etcd's 128 operations in a transaction, only a
 * deletion can exceed it with events so small that a fragment takes Go etcd more than seconds.
 */
export const messageBytesMax = 32 * 1024 * 1024;
/** A fragment's size with etcd's default request limit. */
const fragmentBytes = 2 * 1024 * 1024;
/** What an event has at most beside its key and value. */
const eventBytesMax = 64;

/**
 * Decides whether a watch asks for fragments. Without them, Go etcd puts up to 1,000 revisions of
 * any size into one message, which is lost with its stream. With them, it takes a time that grows
 * with the square of the events in a fragment. So they are used only while responses are too large.
 */
export class WatchMode {
  /** Why fragments are asked for: a message was too large, or may have been. */
  cause: 'size' | 'suspicion' | undefined;
  /** Undefined once a fragment was too large, as it is with a high `--max-request-bytes`. */
  bytesMax: number | undefined = messageBytesMax;
  #responseBytes = 0;
  /** Whether the last response with events would have been taken whole. */
  #lastFits = false;

  /**
   * Notes the end of a watch, with the bytes that had arrived since its last response. Returns true
   * if the next watch will not fail in the same way.
   */
  failed(error: unknown, unfinishedBytes: number, isSilent: boolean): boolean {
    const { cause, bytesMax } = this;
    this.#responseBytes = 0;
    this.#lastFits = false;
    // Go etcd says nothing if a response exceeds 2 GiB.
    if (isSilent || unfinishedBytes > fragmentBytes) this.cause ??= 'suspicion';
    if (!(error instanceof MessageTooLarge)) return false;
    this.cause = 'size';
    if (cause !== undefined) this.bytesMax = undefined;
    return cause === undefined || bytesMax !== undefined;
  }

  /** Notes a response that has arrived. */
  passed({ events, fragment }: WatchResponse): void {
    for (const { kv } of events)
      this.#responseBytes += eventBytesMax + (kv?.key.length ?? 0) + (kv?.value.length ?? 0);
    if (fragment || this.#responseBytes === 0) return;
    this.#lastFits = this.#responseBytes < messageBytesMax / 2;
    this.#responseBytes = 0;
  }

  /**
   * Returns true if the watch is to begin again without fragments. A new watch rereads the last
   * revision, so that must fit. Before the feed has caught up, a compaction might refuse it.
   */
  caughtUp(): boolean {
    const isOver = this.cause !== undefined && this.#lastFits && this.#responseBytes === 0;
    if (!isOver || this.bytesMax === undefined) return false;
    this.cause = undefined;
    return true;
  }
}
