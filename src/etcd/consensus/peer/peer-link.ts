import type { ServerResponse } from 'node:http';
import type { Clock } from '../../../base/clock.ts';
import type { Log } from '../../../base/log.ts';
import { type Message, MessageType } from '../../../proto/generated/raftpb.ts';
import { formatId } from '../../../proto/ids.ts';
import type { SnapshotDatabase } from '../../state/state-readers.ts';
import type { Endings } from '../../telemetry/calls/endings.ts';
import { AppendStreamDecoder, AppendStreamEncoder, type EntryFrames } from './append-stream.ts';
import { LocalCloseError } from './local-close-error.ts';
import { MessageStreamDecoder, MessageStreamEncoder } from './message-stream.ts';
import type { PeerDialer } from './peer-dialer.ts';
import { Pipeline, type PostOptions } from './pipeline.ts';
import { sendSnapshotTo } from './snapshot-transfer.ts';
import { StreamReader, type StreamReaderEvents } from './stream-reader.ts';
import { StreamWriter, type StreamWriterEvents } from './stream-writer.ts';
import {
  carriesEntries,
  type DisconnectEvidence,
  type PeerAddress,
  type PeerHandlers,
  type PeerIdentity,
  type PeerMetrics,
} from './transport.ts';
import { UrlPicker } from './url-picker.ts';

export type StreamKind = 'message' | 'msgapp';

export type PeerLinkOptions = {
  readonly identity: PeerIdentity;
  readonly handlers: PeerHandlers;
  readonly metrics: PeerMetrics;
  readonly endings: Endings;
  readonly clock: Clock;
  readonly log: Log;
  readonly dialer: PeerDialer;
  /** Shared by all links: followers mostly get the same entries. */
  readonly entryFrames: EntryFrames;
  readonly dialTimeoutMs: number;
  readonly readTimeoutMs: number;
  readonly writeTimeoutMs: number;
};

/**
 * The link to one peer. Each side dials two streams and receives on them, so we send on the streams
 * that the peer dialed. Entries take the msgapp stream and all else the message stream. POST /raft
 * stands in for a stream that is not open.
 *
 *   inactive → active          a stream is open in either direction, or a POST was answered
 *   active → inactive          a dial, POST or stream failed, and no other stream works
 *   connected → disconnected   the first break after a stream opened; reported as stream-broken
 *   disconnected → refused     a dial was refused: nothing listens there any more; reported once
 *   any → connected            a stream is open again
 */
export class PeerLink {
  readonly id: bigint;
  readonly #options: PeerLinkOptions;
  readonly #picker: UrlPicker;
  readonly #writers: Readonly<Record<StreamKind, StreamWriter>>;
  readonly #readers: readonly StreamReader[];
  readonly #pipeline: Pipeline;
  readonly #post: PostOptions;
  readonly #stop = new AbortController();
  #activeSinceMs: number | undefined;
  /** When the peer last sent a request or answered one. */
  #heardMs = Number.NEGATIVE_INFINITY;
  #told: 'connected' | DisconnectEvidence | 'never-connected' = 'never-connected';

  constructor(address: PeerAddress, options: PeerLinkOptions) {
    this.id = address.id;
    this.#options = options;
    this.#picker = new UrlPicker(address.peerUrls);
    const { identity, clock, dialTimeoutMs, readTimeoutMs, writeTimeoutMs, dialer } = options;
    this.#writers = {
      message: new StreamWriter(
        () => new MessageStreamEncoder(),
        this.#writerEvents('message'),
        writeTimeoutMs,
      ),
      msgapp: new StreamWriter(
        () => new AppendStreamEncoder(options.entryFrames),
        this.#writerEvents('msgapp'),
        writeTimeoutMs,
      ),
    };
    const dial = { dialer, dialTimeoutMs, readTimeoutMs, clock };
    const base = { peerId: this.id, identity, picker: this.#picker, ...dial };
    this.#readers = [
      new StreamReader(
        { ...base, kind: 'message', newDecoder: () => new MessageStreamDecoder() },
        this.#readerEvents('message'),
      ),
      new StreamReader(
        {
          ...base,
          kind: 'msgapp',
          newDecoder: () => new AppendStreamDecoder(this.id, identity.memberId),
        },
        this.#readerEvents('msgapp'),
      ),
    ];
    this.#post = {
      identity,
      picker: this.#picker,
      dialer,
      clock,
      timeoutMs: dialTimeoutMs + readTimeoutMs,
      stop: this.#stop.signal,
    };
    this.#pipeline = new Pipeline(this.#post, {
      delivered: (bytes) => {
        options.metrics.sentBytes(this.id, bytes);
        this.heard();
        this.#activate();
      },
      failed: (error) => this.#sendFailed('pipeline', error),
      removed: () => options.handlers.removedByPeers(),
    });
  }

  get activeSinceMs(): number | undefined {
    return this.#activeSinceMs;
  }

  get url(): string {
    return this.#picker.pick();
  }

  start(): void {
    for (const reader of this.#readers) reader.start();
  }

  update(peerUrls: readonly string[]): void {
    this.#picker.update(peerUrls);
  }

  /** The peer opened a stream for us to send on. */
  attach(kind: StreamKind, response: ServerResponse): void {
    if (this.#writers[kind].isAttached) {
      this.#noteEnd(
        `${kind} stream to peer`,
        new LocalCloseError('peer-replaced', 'the peer opened a new one'),
      );
    }
    this.#writers[kind].attach(response);
    this.heard();
    this.#connected(`${kind} stream`);
    for (const message of this.#pipeline.takeWaiting()) this.send(message);
    this.flush();
  }

  /** A request or an answer came from the peer. */
  heard(): void {
    this.#heardMs = this.#options.clock.monotonicMs();
  }

  dropAppendsBefore(term: number): void {
    this.#writers.msgapp.dropAppendsBefore(term);
  }

  send(message: Message): void {
    if (this.#queue(message)) return;
    this.#options.log.debug('dropped raft message since the sending queue is full', {
      'remote-peer-id': formatId(this.id),
      'message-type': message.type,
    });
    this.#options.metrics.sendFailed(this.id);
    if (carriesEntries(message)) this.#options.handlers.reportUnreachable(this.id);
    else this.#reportLoss();
  }

  /** Writes the messages that the transport's current `send` queued for this member. */
  flush(): void {
    this.#writers.message.flush();
    this.#writers.msgapp.flush();
  }

  async sendSnapshot(message: Message, database: SnapshotDatabase): Promise<void> {
    const { clock, handlers, metrics, log } = this.#options;
    const stop = this.#stop.signal;
    const startedMs = clock.monotonicMs();
    const fields = { 'remote-peer-id': formatId(this.id), bytes: database.sizeBytes };
    metrics.snapshotSend(this.id, { kind: 'started' });
    log.info('sending database snapshot', fields);
    try {
      const status = await sendSnapshotTo(this.#post, message, database);
      if (status === 403) handlers.removedByPeers();
      if (status !== 204) throw new Error(`unexpected status ${status} for POST /raft/snapshot`);
    } catch (error) {
      metrics.snapshotSend(this.id, { kind: 'failed' });
      if (stop.aborted) return;
      log.warn('failed to send database snapshot', { ...fields, error });
      this.#sendFailed('snapshot', error as Error);
      handlers.reportSnapshot(this.id, false);
      return;
    }
    const seconds = (clock.monotonicMs() - startedMs) / 1_000;
    metrics.snapshotSend(this.id, { kind: 'succeeded', seconds });
    log.info('sent database snapshot', fields);
    this.#activate();
    handlers.reportSnapshot(this.id, true);
  }

  tick(): void {
    const isHeard = this.#hasWorkingStream();
    this.#writers.message.tick(isHeard);
    this.#writers.msgapp.tick(isHeard);
    for (const reader of this.#readers) reader.tick();
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    this.#writers.message.finish();
    this.#writers.msgapp.finish();
    await Promise.all(this.#readers.map((reader) => reader.stop()));
    this.#deactivate();
  }

  #queue(message: Message): boolean {
    const writer = carriesEntries(message) ? this.#writers.msgapp : this.#writers.message;
    return writer.isAttached ? writer.send(message) : this.#pipeline.send(message);
  }

  /**
   * A stream to the peer stays open long after the peer has died, so it counts only if the peer was
   * heard recently. That period is long enough to cover a failing dial that began before the peer
   * was up.
   */
  #hasWorkingStream(): boolean {
    if (this.#readers.some(({ isOpen }) => isOpen)) return true;
    if (!this.#writers.message.isAttached && !this.#writers.msgapp.isAttached) return false;
    return this.#options.clock.monotonicMs() - this.#heardMs <= this.#post.timeoutMs;
  }

  /**
   * Makes raft probe the follower, because appends may have been lost. Probing sends everything
   * that is in flight again, so it is skipped while the stream for appends is open. A gap on that
   * stream is found at the next heartbeat.
   */
  #reportLoss(): void {
    if (!this.#writers.msgapp.isAttached) this.#options.handlers.reportUnreachable(this.id);
  }

  #writerEvents(kind: StreamKind): StreamWriterEvents {
    return {
      broken: (error) => {
        this.#broken(`${kind} stream to peer`, error);
        this.#reportLoss();
      },
      sentBytes: (bytes) => this.#options.metrics.sentBytes(this.id, bytes),
    };
  }

  #readerEvents(kind: StreamKind): StreamReaderEvents {
    const { handlers, metrics } = this.#options;
    return {
      established: () => this.#connected(`${kind} stream from peer`),
      broken: (error) => this.#broken(`${kind} stream from peer`, error),
      dialFailed: (error) => this.#dialFailed(kind, error),
      removed: () => handlers.removedByPeers(),
      receivedBytes: (bytes) => metrics.receivedBytes(this.id, bytes),
      message: (message) => this.#step(message),
    };
  }

  /**
   * Passes a message to raft, except a MsgSnap. On a stream a MsgSnap comes without its database,
   * so raft would discard its log for a state that this member does not have.
   */
  #step(message: Message): void {
    if (message.type === MessageType.MsgSnap) {
      this.#options.metrics.receiveFailed(this.id);
      return;
    }
    const outcome = this.#options.handlers.step(message);
    if (outcome !== 'ok') this.#options.metrics.receiveFailed(this.id);
  }

  #connected(what: string): void {
    this.#told = 'connected';
    this.#activate();
    this.#options.log.info('established TCP streaming connection with remote peer', {
      'remote-peer-id': formatId(this.id),
      stream: what,
    });
  }

  #broken(what: string, error: Error): void {
    const fields = { 'remote-peer-id': formatId(this.id), stream: what, reason: error.message };
    this.#options.log.warn('lost TCP streaming connection with remote peer', fields);
    this.#noteEnd(what, error);
    if (!this.#hasWorkingStream()) this.#deactivate();
    if (this.#told !== 'connected') return;
    this.#told = 'stream-broken';
    this.#options.handlers.peerDisconnected(this.id, 'stream-broken');
  }

  #dialFailed(kind: StreamKind, error: Error): void {
    const isGone = this.#told === 'stream-broken' && isRefused(error);
    this.#requestFailed(kind, error);
    if (!isGone) return;
    this.#deactivate();
    this.#told = 'refused';
    this.#options.handlers.peerDisconnected(this.id, 'refused');
  }

  #sendFailed(what: string, error: Error): void {
    this.#options.metrics.sendFailed(this.id);
    this.#requestFailed(what, error);
    this.#reportLoss();
  }

  #requestFailed(what: string, error: Error): void {
    this.#noteEnd(what, error);
    if (this.#activeSinceMs === undefined || this.#hasWorkingStream()) return;
    const fields = { 'remote-peer-id': formatId(this.id), stream: what, error };
    this.#options.log.warn('peer became inactive (message send to peer failed)', fields);
    this.#deactivate();
  }

  #noteEnd(what: string, error: Error): void {
    if (!(error instanceof LocalCloseError)) return;
    const fields = { 'remote-peer-id': formatId(this.id), stream: what, error };
    this.#options.endings.report(error.reason, fields);
  }

  #activate(): void {
    if (this.#activeSinceMs !== undefined) return;
    this.#activeSinceMs = this.#options.clock.monotonicMs();
    this.#options.metrics.active(this.id, true);
  }

  #deactivate(): void {
    if (this.#activeSinceMs === undefined) return;
    this.#activeSinceMs = undefined;
    this.#options.metrics.active(this.id, false);
  }
}

function isRefused(error: Error): boolean {
  return (error as NodeJS.ErrnoException).code === 'ECONNREFUSED';
}
