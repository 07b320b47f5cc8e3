import type { Duplex } from 'node:stream';
import type { Clock } from '../../../base/clock.ts';
import { limits } from '../../config/limits.ts';
import type { Job } from '../../scheduling/job.ts';
import { unrefusableJob } from '../../scheduling/job.ts';
import type { Sharing } from '../../scheduling/sharing.ts';
import { clientOf } from '../../telemetry/calls/client.ts';
import type { Keepalive } from '../grpc-server.ts';
import { socketAddresses } from '../socket-addresses.ts';
import { ConnectionError, ErrorCode } from './errors.ts';
import { FrameReader } from './frame-reader.ts';
import { Flag, WINDOW_DEFAULT } from './frames.ts';
import { Output, type OutputBlocks } from './output.ts';
import { Receiver } from './receiver.ts';
import { settingsFrame } from './settings.ts';
import type { Http2Application } from './stream.ts';
import { StreamTable } from './stream-table.ts';

/*
 *   open ──drain()──→ draining (GOAWAY; new streams until the peer has received it) ──no streams──┐
 *    └── error: GOAWAY with its code; close(): GOAWAY ───────────────────────────→ closing ←──────┘
 *   closing: nothing is read; final frames are sent; ends when the peer closes or lingers too long
 *   lost: the socket is gone
 */
type State = 'open' | 'draining' | 'closing' | 'lost';

export type ConnectionOptions<Head> = {
  readonly application: Http2Application<Head>;
  readonly concurrentStreamsMax: number;
  readonly keepalive: Keepalive;
  /** True if the client may ping as often as it likes. */
  readonly acceptsAllPings?: boolean;
  readonly clock: Clock;
  readonly blocks: OutputBlocks;
  readonly sharing: Sharing;
  /** Schedules a `flush` for output that was written outside the handling of a read. */
  readonly flushLater: (connection: Http2Connection<Head>) => void;
  /** The last open stream was closed while the connection is draining. */
  readonly becameIdle: () => void;
  readonly lost: (connection: Http2Connection<Head>) => void;
};

const drainPing = Buffer.from('draining', 'latin1');
const keepalivePing = Buffer.from('anybody?', 'latin1');
/**
 * Go's gRPC client sends this ping after it receives data, to estimate the bandwidth. It has no
 * deadline for the answer.
 */
const bandwidthPing = Buffer.of(2, 4, 16, 16, 9, 14, 7, 7);
/**
 * Go's client widens its windows only if two thirds of 64 KiB arrive before the ping's answer. The
 * answer is therefore sent once this much has been written since the previous answer.
 */
const UNMEASURED_BYTES_MAX = 32 * 1024;
const STREAM_ID_MAX = 0x7fffffff;
/** Data frames stop at half this size, so only headers and acknowledgements can reach it. */
const PAUSE_BYTES = 2 * limits.http2SocketUnsentBytesMax;
/**
 * A longer chunk of input goes through the scheduler, because Node can deliver megabytes from one
 * socket in a single turn of the event loop.
 */
const UNQUEUED_BYTES_MAX = 8 * 1024;

/** One client connection on an accepted socket: its reads and writes, states and timeouts. */
export class Http2Connection<Head> {
  readonly #options: ConnectionOptions<Head>;
  readonly #socket: Duplex;
  readonly #frames = new FrameReader();
  readonly #output: Output;
  readonly #streams: StreamTable<Head>;
  readonly #receiver: Receiver<Head>;
  readonly #pings: PingPolicy;
  #state: State = 'open';
  #isDrainAnnounced = false;
  #isReading = false;
  /** True while a chunk waits for its turn. The socket is paused meanwhile. */
  #isQueued = false;
  #job: Job | undefined;
  #isFlushDue = false;
  #lastReadMs: number;
  #keepalivePingMs: number | undefined;
  /** When the backlog of unread responses became large. */
  #stalledSinceMs: number | undefined;
  #answersSeen = 0;
  #owesBandwidthAck = false;
  /** The length of the output at the last answer to a `bandwidthPing`. */
  #measuredBytes = 0;
  #closingMs = 0;

  constructor(socket: Duplex, options: ConnectionOptions<Head>) {
    const { application, clock } = options;
    this.#options = options;
    this.#socket = socket;
    this.#lastReadMs = clock.monotonicMs();
    this.#pings = new PingPolicy(options.keepalive.clientPingMsMin);
    this.#output = new Output(socket, options.blocks);
    const concurrentStreamsMax = Math.min(options.concurrentStreamsMax, limits.http2StreamsMax);
    this.#streams = new StreamTable({
      application,
      output: this.#output,
      concurrentStreamsMax,
      written: () => this.#written(),
      closed: () => this.#streamClosed(),
      ends: socketAddresses(socket),
      memory: options.sharing.memory,
      endings: options.sharing.endings,
      destroy: () => this.#lost(),
    });
    this.#receiver = new Receiver({
      streams: this.#streams,
      headOf: (request) => application.head(request),
      pinged: (payload) => this.#pinged(payload),
      pingAnswered: (payload) => this.#pingAnswered(payload),
      isReading: () => this.#isOpen,
    });
    this.#greet(concurrentStreamsMax);
    socket.on('data', (chunk: Buffer) => this.#arrived(chunk));
    socket.on('drain', () => this.#drained());
    socket.on('error', () => this.#lost());
    socket.on('end', () => this.#lost());
    socket.on('close', () => this.#lost());
  }

  get streamsOpen(): number {
    return this.#streams.size;
  }

  /** False once the peer has confirmed our GOAWAY, or the connection is closing. */
  get mayOpenStreams(): boolean {
    return this.#state === 'open' || (this.#state === 'draining' && !this.#isDrainAnnounced);
  }

  /** Lets open and in-flight streams finish, then closes the connection. */
  drain(reason: 'draining' | 'unhealthy' | 'stopping'): void {
    if (this.#state !== 'open') return;
    this.#streams.report(reason);
    this.#state = 'draining';
    this.#streams.sender.goAway(STREAM_ID_MAX, ErrorCode.noError, 'graceful_stop');
    this.#streams.sender.ping(0, drainPing);
    this.#written();
  }

  /** Aborts open streams. Output that was already written is still sent. */
  close(): void {
    this.#goAway(ErrorCode.noError, '');
  }

  /** Drops the connection at once. */
  destroy(): void {
    this.#lost();
  }

  /** Checks the timeouts; called every few seconds. */
  supervise(nowMs: number): void {
    this.#streams.nowMs = nowMs;
    if (this.#state === 'lost') return;
    if (this.#state === 'closing') {
      if (nowMs - this.#closingMs >= limits.http2LingerMs) this.#lost();
      return;
    }
    const silentMs = nowMs - this.#lastReadMs;
    if (!this.#receiver.hasSettings && silentMs >= limits.http2HandshakeMs) {
      this.#streams.report('silent-connection');
      return this.#lost();
    }
    this.#keepAlive(nowMs, silentMs);
    this.#watchForStall(nowMs);
    // A TLS socket completes writes later and emits no `drain` after a small one.
    this.#output.reclaim();
    this.#streams.countUnsent();
  }

  /** Sends this turn's output in one write. */
  flush(): void {
    this.#isFlushDue = false;
    if (this.#owesBandwidthAck) this.#maybeAckBandwidthPing();
    this.#output.flush();
    this.#streams.countUnsent();
    // Stop reading from a peer that does not read, or its responses would pile up.
    if (this.#output.unsentBytes > PAUSE_BYTES) this.#socket.pause();
  }

  get #isOpen(): boolean {
    return this.#state === 'open' || this.#state === 'draining';
  }

  #greet(concurrentStreamsMax: number): void {
    const { sender } = this.#streams;
    sender.raw(
      settingsFrame({
        concurrentStreamsMax,
        streamWindowBytes: limits.http2StreamWindowBytes,
        headerListBytesMax: limits.http2HeaderListBytesMax,
      }),
    );
    sender.windowUpdate(0, limits.http2ConnectionWindowBytes - WINDOW_DEFAULT);
    this.flush();
  }

  #arrived(chunk: Buffer): void {
    if (chunk.length <= UNQUEUED_BYTES_MAX || !this.#isOpen) return this.#read(chunk);
    const { scheduler } = this.#options.sharing;
    this.#job ??= unrefusableJob(
      'reading requests',
      clientOf(undefined, this.#streams.ends.remote),
    );
    if (scheduler.hasTime) return scheduler.now(this.#job, () => this.#read(chunk));
    this.#isQueued = true;
    this.#socket.pause();
    scheduler.later(this.#job, () => {
      this.#read(chunk);
      this.#isQueued = false;
      this.#readOn();
    });
  }

  #readOn(): void {
    if (!this.#isQueued && this.#output.unsentBytes <= PAUSE_BYTES) this.#socket.resume();
  }

  #read(chunk: Buffer): void {
    if (!this.#isOpen) return;
    this.#lastReadMs = this.#options.clock.monotonicMs();
    this.#streams.nowMs = this.#lastReadMs;
    this.#keepalivePingMs = undefined;
    this.#isReading = true;
    try {
      this.#frames.read(chunk, this.#receiver);
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error;
      this.#streams.report(error.reason, { error: error.message });
      this.#goAway(error.code, error.message);
    } finally {
      this.#isReading = false;
    }
    this.flush();
  }

  #written(): void {
    if (this.#isReading || this.#isFlushDue) return;
    this.#isFlushDue = true;
    this.#options.flushLater(this);
  }

  #drained(): void {
    if (!this.#isOpen) return;
    this.#stalledSinceMs = undefined;
    this.#output.reclaim();
    this.#streams.countUnsent();
    const { sender } = this.#streams;
    if (sender.queuedBytes > 0) {
      sender.pump();
      // Flush later. If the kernel accepts everything at once, flushing here would send the whole
      // of a long response within one turn.
      this.#written();
    }
    this.#readOn();
  }

  #pinged(payload: Buffer): void {
    const { sender, nowMs, size } = this.#streams;
    if (payload.equals(bandwidthPing) && !this.#owesBandwidthAck) this.#owesBandwidthAck = true;
    else sender.ping(Flag.ack, payload);
    if (this.#options.acceptsAllPings === true) return;
    if (this.#pings.accept(nowMs, size > 0, sender.answers)) return;
    throw new ConnectionError(ErrorCode.enhanceYourCalm, 'too_many_pings', 'too-many-pings');
  }

  /**
   * The client sends no further bandwidth ping until this one is answered. An immediate answer
   * would therefore add a ping to every small response, and wake up both sides for it.
   */
  #maybeAckBandwidthPing(): void {
    const { totalBytes } = this.#output;
    if (totalBytes - this.#measuredBytes < UNMEASURED_BYTES_MAX || !this.#isOpen) return;
    this.#measuredBytes = totalBytes;
    this.#owesBandwidthAck = false;
    this.#streams.sender.ping(Flag.ack, bandwidthPing);
  }

  /**
   * The reply proves that the peer has read our GOAWAY, so all its earlier streams have arrived.
   */
  #pingAnswered(payload: Buffer): void {
    if (this.#state !== 'draining' || this.#isDrainAnnounced || !payload.equals(drainPing)) return;
    this.#isDrainAnnounced = true;
    this.#streams.refuseNewStreams();
    this.#streams.sender.goAway(this.#streams.lastId, ErrorCode.noError, '');
    this.#streamClosed();
  }

  #streamClosed(): void {
    if (this.#state !== 'draining' || this.#streams.size > 0) return;
    if (this.#isDrainAnnounced) this.#endSocket();
    this.#options.becameIdle();
  }

  #keepAlive(nowMs: number, silentMs: number): void {
    const { intervalMs, timeoutMs } = this.#options.keepalive;
    if (this.#keepalivePingMs === undefined) {
      if (silentMs < intervalMs) return;
      this.#keepalivePingMs = nowMs;
      this.#streams.sender.ping(0, keepalivePing);
      this.flush();
    } else if (nowMs - this.#keepalivePingMs >= timeoutMs) {
      this.#streams.report('ping-unanswered');
      this.#lost();
    }
  }

  /** A small backlog, such as a watcher's, may wait forever; a large one times out. */
  #watchForStall(nowMs: number): void {
    const waitingBytes = this.#output.unsentBytes + this.#streams.sender.queuedBytes;
    const progress = this.#streams.sender.answers;
    if (waitingBytes < limits.http2StalledBytes || progress !== this.#answersSeen) {
      this.#answersSeen = progress;
      this.#stalledSinceMs = undefined;
      return;
    }
    this.#stalledSinceMs ??= nowMs;
    if (nowMs - this.#stalledSinceMs < limits.http2StalledMs) return;
    this.#streams.report('responses-unread', { bytes: waitingBytes });
    this.#goAway(ErrorCode.enhanceYourCalm, 'answers are not read');
  }

  #goAway(code: ErrorCode, words: string): void {
    if (!this.#isOpen) return;
    this.#streams.sender.goAway(this.#streams.lastId, code, words);
    this.#endSocket();
    this.#streams.abortAll();
  }

  #endSocket(): void {
    this.#state = 'closing';
    this.#closingMs = this.#streams.nowMs;
    this.#output.flush();
    this.#socket.end();
    // Discard further input: unread bytes would cause a reset that loses our final frames.
    this.#socket.resume();
  }

  #lost(): void {
    if (this.#state === 'lost') return;
    this.#state = 'lost';
    this.#streams.abortAll();
    this.#socket.destroy();
    this.#streams.countUnsent();
    this.#options.lost(this);
  }
}

/**
 * Limits a client's pings as etcd does: one per configured interval while it has streams, otherwise
 * one every two hours. A ping after we sent headers or data is always allowed. The third violation
 * ends the connection.
 */
class PingPolicy {
  readonly #apartMsMin: number;
  #lastMs = Number.NEGATIVE_INFINITY;
  #strikes = 0;
  #answersSeen = 0;

  /** `apartMsMin` is the minimum interval between pings while streams are open. */
  constructor(apartMsMin: number) {
    this.#apartMsMin = apartMsMin;
  }

  /** Returns false after too many pings. `answers` counts the HEADERS and DATA frames sent. */
  accept(nowMs: number, hasStreams: boolean, answers: number): boolean {
    const sinceLastMs = nowMs - this.#lastMs;
    this.#lastMs = nowMs;
    if (answers !== this.#answersSeen) {
      this.#answersSeen = answers;
      this.#strikes = 0;
      return true;
    }
    const apartMs = hasStreams ? this.#apartMsMin : limits.grpcIdlePingMsMin;
    if (sinceLastMs < apartMs) this.#strikes++;
    return this.#strikes <= limits.grpcPingStrikesMax;
  }
}
