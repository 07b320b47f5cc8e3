import type { Steps } from '../../../base/steps.ts';
import {
  DamageError,
  MemoryLimitError,
  responseTooLarge,
  StatusError,
} from '../../../proto/errors.ts';
import type { Encoded } from '../../../proto/kv-response.ts';
import type { RangeQuery } from '../mvcc/read-point.ts';
import type { RangeResult } from '../mvcc/read-view.ts';
import type { Revision } from '../mvcc/revision.ts';
import type { ReadSteps } from '../mvcc/sliced-read.ts';
import type { MvccWriteTxn } from '../mvcc/write-txn.ts';
import type { State } from './state.ts';

/** An encoded response, or the reads that will build it from the state just after its entry. */
export type ResponseBody = Encoded | (() => ReadSteps<Encoded>);

/** The state that a request reads and changes. One instance serves a whole batch. */
export class ApplyContext {
  readonly state: State;
  readonly write: MvccWriteTxn;
  readonly nowMs: number;
  /** False when no local caller is waiting, so the response need not be built. */
  isAwaited = false;
  /** The index of the entry being applied. */
  index = 0;
  /** An error to return instead of the response. The request is still applied, as in etcd. */
  refusal: StatusError | undefined;
  /** Whether a transaction may leave ranges to be read after the entry. */
  mayReadLater = false;
  readonly #answerBytesMax: number;
  #answerBytes = 0;

  constructor(state: State, write: MvccWriteTxn, nowMs: number, answerBytesMax: number) {
    this.state = state;
    this.write = write;
    this.nowMs = nowMs;
    this.#answerBytesMax = answerBytesMax;
  }

  /** Begins the next request. */
  next(index: number, isAwaited: boolean): void {
    this.index = index;
    this.isAwaited = isAwaited;
    this.refusal = undefined;
    this.#answerBytes = 0;
  }

  /** False when no caller is waiting or the response is already too large. */
  get wantsAnswer(): boolean {
    return this.isAwaited && this.refusal === undefined;
  }

  /** Reads a range for the response; returns undefined if that would make it too large. */
  *range(request: RangeQuery): Steps<RangeResult | undefined> {
    try {
      const result = yield* this.write.range(
        request,
        this.#answerBytesMax,
        this.state.store.sharing.memory.responseMemoryGuard,
      );
      for (const chunk of result.chunks) this.collect(chunk.length);
      return this.refusal === undefined ? result : undefined;
    } catch (error) {
      this.#refuse(error);
      return undefined;
    }
  }

  /** Reads a replaced version for the response; returns undefined if it is damaged. */
  keyValue(version: Revision): Uint8Array | undefined {
    try {
      return this.write.keyValue(version);
    } catch (error) {
      this.#refuse(error);
      return undefined;
    }
  }

  /** Counts bytes against the response size limit and the member's memory. */
  collect(bytes: number): void {
    this.#answerBytes += bytes;
    if (this.refusal !== undefined) return;
    if (this.#answerBytes > this.#answerBytesMax) {
      this.refusal = responseTooLarge(this.#answerBytes, this.#answerBytesMax);
      return;
    }
    try {
      this.state.store.sharing.memory.responseMemoryGuard?.(this.#answerBytes, bytes);
    } catch (error) {
      this.#refuse(error);
    }
  }

  #refuse(error: unknown): void {
    if (!(error instanceof StatusError)) throw error;
    if (error instanceof DamageError) this.refusal = error.afterWrite();
    else this.refusal = error instanceof MemoryLimitError ? error.wordedFor('write') : error;
  }
}
