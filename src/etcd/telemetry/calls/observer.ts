import type { Client } from './client.ts';
import type { KeyOperation } from './key-operations.ts';

/** A call that was answered. It is valid only while the observer runs. */
export type EndedCall = {
  readonly method: string;
  readonly client: Client;
  readonly viaGateway: boolean;
  /** Undefined for requests with keys, which `operations` describes. May hold a password. */
  readonly request: unknown;
  readonly operations: readonly KeyOperation[];
  readonly bytesIn: number;
  readonly bytesOut: number;
  readonly tookMs: number;
  /** Undefined if it succeeded. */
  readonly error: unknown;
  /** The encoded response, or its first part. Empty after an error. */
  readonly response: Uint8Array;
  /** The revision in the response's header, or 0. */
  readonly revision: number;
};

/** An observer runs while an entry is being applied, so it must neither throw nor block. */
export interface CallObserver {
  ended(call: EndedCall): void;
}
