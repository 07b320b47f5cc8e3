import { type ClientDuplexStream, type ServiceError, status } from '@grpc/grpc-js';
import { etcdMessage } from '../proto/errors.ts';
import { methods } from '../proto/generated/descriptors.ts';
import type {
  WatchCreateRequestInit,
  WatchRequestInit,
  WatchResponse,
} from '../proto/generated/etcdserverpb.ts';
import { CallError, callErrorOf } from './call-error.ts';
import type { Connection } from './connection.ts';
import { tellsOfCompaction } from './watch-compaction.ts';

export type WatchStream = ClientDuplexStream<WatchRequestInit, WatchResponse>;

/** A server response for a watch, or the reason the watch ended. */
export type WatchUpdate =
  | { readonly kind: 'response'; readonly response: WatchResponse }
  | { readonly kind: 'lost'; readonly reason: Error }
  | { readonly kind: 'over' };

type Watch = {
  readonly request: WatchCreateRequestInit;
  readonly tell: (news: WatchUpdate) => void;
  id: bigint | undefined;
  /** The revision to resume from after a disconnect; 0 until the server reports the start. */
  nextRevision: number;
};

const pauseMsFirst = 10;
const pauseMsMax = 500;

/**
 * Multiplexes watches over one stream. If the stream breaks, each watch resumes on any endpoint
 * after its last delivered revision, so no event is lost or repeated.
 */
export class Watcher {
  readonly #connection: Connection;
  readonly #watches = new Set<Watch>();
  /** Watches awaiting their create response; the server responds in order. */
  #creating: Watch[] = [];
  #stream: WatchStream | undefined;
  #opening: Promise<void> | undefined;
  #pauseMs = pauseMsFirst;
  #isClosed = false;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  async watch(request: WatchCreateRequestInit, tell: Watch['tell']): Promise<void> {
    const nextRevision = request.startRevision ?? 0;
    const watch: Watch = { request, tell, id: undefined, nextRevision };
    const isOpen = this.#stream !== undefined;
    this.#watches.add(watch);
    if (isOpen) this.#create(watch);
    else await this.#open();
  }

  async requestProgress(): Promise<void> {
    await this.#open();
    this.#stream?.write({ progressRequest: {} });
  }

  close(): void {
    this.#isClosed = true;
    this.#stream?.cancel();
  }

  async #open(): Promise<void> {
    if (this.#stream !== undefined) return;
    this.#opening ??= this.#reopen().finally(() => {
      this.#opening = undefined;
    });
    await this.#opening;
  }

  async #reopen(): Promise<void> {
    const stream = await this.#connection.stream(methods.Watch.Watch, Infinity);
    this.#stream = stream;
    this.#creating = [];
    stream.on('data', (response: WatchResponse) => {
      if (this.#stream !== stream) return;
      if (!this.#connection.isCuredByLogin(response.cancelReason))
        return this.#onResponse(response);
      // A stream keeps the token that it was opened with, so a new login needs a new stream.
      end(new CallError(status.UNAVAILABLE, response.cancelReason));
      stream.cancel();
    });
    const end = (error: CallError): void => {
      if (this.#stream !== stream) return; // The end that follows an error.
      this.#stream = undefined;
      this.#onEnd(error);
    };
    stream.on('error', (error: ServiceError) => end(callErrorOf(error)));
    stream.on('end', () => end(new CallError(status.UNAVAILABLE, 'stream ended')));
    if (this.#isClosed) return stream.cancel();
    for (const watch of this.#watches) this.#create(watch);
  }

  #create(watch: Watch): void {
    watch.id = undefined;
    this.#creating.push(watch);
    const createRequest = { ...watch.request, startRevision: watch.nextRevision };
    this.#stream?.write({ createRequest });
  }

  #onResponse(response: WatchResponse): void {
    this.#pauseMs = pauseMsFirst;
    if (response.created) return this.#onCreated(response);
    const isForAll = BigInt.asIntN(64, response.watchId) === -1n;
    for (const watch of this.#watches) {
      if (watch.id !== response.watchId && !isForAll) continue;
      this.#advance(watch, response);
      const { canceled: isOver, cancelReason } = response;
      const hasReason = cancelReason !== '';
      if (!isOver || tellsOfCompaction(response)) watch.tell({ kind: 'response', response });
      if (!isOver) continue;
      this.#end(
        watch,
        hasReason ? { kind: 'lost', reason: new Error(cancelReason) } : { kind: 'over' },
      );
    }
  }

  #onCreated({ header, watchId, canceled, cancelReason }: WatchResponse): void {
    const watch = this.#creating.shift();
    if (watch === undefined) return;
    if (canceled || BigInt.asIntN(64, watchId) === -1n) {
      this.#end(watch, { kind: 'lost', reason: new Error(cancelReason) });
      return;
    }
    watch.id = watchId;
    if (watch.nextRevision === 0) watch.nextRevision = (header?.revision ?? 0) + 1;
  }

  #advance(watch: Watch, { header, events }: WatchResponse): void {
    const last = events.at(-1)?.kv?.modRevision;
    const seen = last ?? header?.revision ?? 0;
    watch.nextRevision = Math.max(watch.nextRevision, seen + 1);
  }

  #end(watch: Watch, news: WatchUpdate): void {
    this.#watches.delete(watch);
    watch.tell(news);
  }

  #onEnd(error: CallError): void {
    if (this.#isClosed || this.#connection.isClosed) return;
    const passes =
      error.code === status.UNAVAILABLE ||
      error.code === status.INTERNAL ||
      this.#connection.isCuredByLogin(error.details);
    if (passes && error.details !== etcdMessage('NoLeader')) {
      setTimeout(() => void this.#comeBack(), this.#pauseMs);
      this.#pauseMs = Math.min(this.#pauseMs * 2, pauseMsMax);
      return;
    }
    for (const watch of this.#watches) this.#end(watch, { kind: 'lost', reason: error });
  }

  async #comeBack(): Promise<void> {
    if (this.#isClosed || this.#watches.size === 0) return;
    try {
      await this.#connection.leave();
      await this.#open();
    } catch (error) {
      const isLate = error instanceof CallError && error.code === status.DEADLINE_EXCEEDED;
      const passing = new CallError(status.UNAVAILABLE, 'not connected');
      this.#onEnd(isLate || !(error instanceof CallError) ? passing : error);
    }
  }
}
