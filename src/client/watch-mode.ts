import type { WatchResponse } from '../proto/generated/etcdserverpb.ts';
import { MessageTooLarge } from './call-error.ts';

/**
 * The largest watch response that is accepted without fragments. Go etcd is slow to build a
 * fragment of many small events, so the limit is high enough that such responses rarely exceed it.
 * With etcd's 128 operations per transaction, only a deletion of many keys does.
 */
export const messageBytesMax = 32 * 1024 * 1024;
/** A fragment's size with etcd's default request limit. */
const fragmentBytes = 2 * 1024 * 1024;
/** The most bytes that an event has besides its key and value. */
const eventBytesMax = 64;

/**
 * Decides whether a watch asks for fragments. Without fragments, Go etcd puts up to 1,000 revisions
 * of any size into one message, and all of it is lost if the stream breaks. With fragments, Go etcd
 * needs a time that grows with the square of the number of events in a fragment. So fragments are
 * used only while responses are too large.
 */
export class WatchMode {
  /**
   * Why fragments are asked for; undefined if they are not. `size` means that a message was too
   * large. `suspicion` means that a watch fell silent or broke in the middle of a large message.
   */
  cause: 'size' | 'suspicion' | undefined;
  /**
   * The limit on a message's size. It is lifted (undefined) once even a fragment was too large,
   * which happens with a high `--max-request-bytes`.
   */
  bytesMax: number | undefined = messageBytesMax;
  #responseBytes = 0;
  /** Whether the last response with events would have been accepted without fragments. */
  #lastFits = false;

  /**
   * Notes the end of a watch, with the bytes that had arrived since its last response. Returns true
   * if the next watch will not fail in the same way.
   */
  failed(error: unknown, unfinishedBytes: number, isSilent: boolean): boolean {
    const { cause, bytesMax } = this;
    this.#responseBytes = 0;
    this.#lastFits = false;
    // Go etcd sends nothing at all if a response exceeds 2 GiB.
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
   * Returns true if the watch should begin again without fragments. A new watch rereads the last
   * revision, so that revision must fit. The switch waits until the watch has caught up, because a
   * compaction might refuse a new watch at an older revision.
   */
  caughtUp(): boolean {
    const isOver = this.cause !== undefined && this.#lastFits && this.#responseBytes === 0;
    if (!isOver || this.bytesMax === undefined) return false;
    this.cause = undefined;
    return true;
  }
}
