import { EtcdError } from '../../proto/errors.ts';
import type { Client } from '../telemetry/calls/client.ts';

/** Work that can be canceled. Canceling finished work does nothing. */
export interface Cancelable {
  cancel(): void;
}

/**
 * Receives exactly one outcome of a request. Every client request passes through here, so an
 * existing object implements this interface instead of allocating a promise and listeners.
 */
export interface Caller<T> {
  answered(value: T): void;
  failed(error: unknown): void;
  /** Called when a wait begins, with the work to cancel if the caller goes away. */
  waitsFor(work: Cancelable): void;
  /** The client that is charged if the request turns out to be costly. */
  readonly client?: Client;
}

/** Adapts a `Caller` API to a promise. Rejects with Canceled if the signal is aborted first. */
export function callAsPromise<T>(
  signal: AbortSignal | undefined,
  start: (caller: Caller<T>) => void,
): Promise<T> {
  if (signal?.aborted === true) return Promise.reject(new EtcdError('Canceled'));
  return new Promise((resolve, reject) => start(new PromiseCaller(resolve, reject, signal)));
}

class PromiseCaller<T> implements Caller<T> {
  readonly #resolve: (value: T) => void;
  readonly #reject: (error: unknown) => void;
  readonly #signal: AbortSignal | undefined;
  #onAbort: (() => void) | undefined;

  constructor(
    resolve: (value: T) => void,
    reject: (error: unknown) => void,
    signal: AbortSignal | undefined,
  ) {
    this.#resolve = resolve;
    this.#reject = reject;
    this.#signal = signal;
  }

  answered(value: T): void {
    this.#detach();
    this.#resolve(value);
  }

  failed(error: unknown): void {
    this.#detach();
    this.#reject(error);
  }

  waitsFor(work: Cancelable): void {
    if (this.#signal === undefined) return;
    this.#detach();
    this.#onAbort = () => work.cancel();
    this.#signal.addEventListener('abort', this.#onAbort, { once: true });
  }

  #detach(): void {
    if (this.#onAbort !== undefined) this.#signal?.removeEventListener('abort', this.#onAbort);
    this.#onAbort = undefined;
  }
}
