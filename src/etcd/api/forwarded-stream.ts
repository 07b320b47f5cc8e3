import type { Call, RpcStream } from '../transport/rpc.ts';

/** Copies a call with another signal, so that its stream can be ended from outside the handler. */
function withSignal(call: Call, signal: AbortSignal): Call {
  const {
    viaGateway,
    deadlineMs,
    certificate,
    remoteAddress,
    localAddress,
    isInner = false,
  } = call;
  const metadata = (name: string): string | undefined => call.metadata(name);
  return {
    metadata,
    signal,
    viaGateway,
    deadlineMs,
    certificate,
    remoteAddress,
    localAddress,
    isInner,
  };
}

/** Delegates everything to another stream. A subclass overrides only what it needs to observe. */
export class ForwardedStream implements RpcStream {
  readonly #stream: RpcStream;

  constructor(stream: RpcStream) {
    this.#stream = stream;
  }

  get onMessage(): (message: Uint8Array) => void {
    return this.#stream.onMessage;
  }

  set onMessage(listener: (message: Uint8Array) => void) {
    this.#stream.onMessage = listener;
  }

  get onHalfClose(): () => void {
    return this.#stream.onHalfClose;
  }

  set onHalfClose(listener: () => void) {
    this.#stream.onHalfClose = listener;
  }

  write(message: Uint8Array): boolean {
    return this.#stream.write(message);
  }

  writeParts(head: Uint8Array, headBytes: number, rest: Uint8Array): boolean {
    return this.#stream.writeParts(head, headBytes, rest);
  }

  writeInChunks(chunks: readonly Uint8Array[]): boolean {
    return this.#stream.writeInChunks(chunks);
  }

  drained(): Promise<void> {
    return this.#stream.drained();
  }

  pause(): void {
    this.#stream.pause();
  }

  resume(): void {
    this.#stream.resume();
  }

  end(): void {
    this.#stream.end();
  }

  fail(error: unknown): void {
    this.#stream.fail(error);
  }
}

/** A stream that reports its end and can be ended from outside its handler. */
export class AbortableStream extends ForwardedStream {
  /** The call to give to the handler. `abort` aborts its signal too. */
  readonly call: Call;
  readonly #onOver: () => void;
  readonly #controller = new AbortController();

  constructor(stream: RpcStream, call: Call, onOver: () => void) {
    super(stream);
    this.call = withSignal(call, this.#controller.signal);
    this.#onOver = onOver;
    const onAbort = (): void => {
      onOver();
      this.#controller.abort(call.signal.reason);
    };
    call.signal.addEventListener('abort', onAbort, { once: true });
  }

  /** Fails the stream and aborts the call, so that the handler releases its resources. */
  abort(error: Error): void {
    this.fail(error);
    this.#controller.abort(error);
  }

  override end(): void {
    this.#onOver();
    super.end();
  }

  override fail(error: unknown): void {
    this.#onOver();
    super.fail(error);
  }
}
