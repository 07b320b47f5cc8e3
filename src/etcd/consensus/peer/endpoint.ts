import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Clock } from '../../../base/clock.ts';
import type { Log } from '../../../base/log.ts';
import type { RefusalLog } from '../../transport/tls/refusal-log.ts';
import type { StreamKind } from './peer-link.ts';
import type { PeerAddress, PeerHandlers, PeerIdentity, PeerMetrics } from './transport.ts';

/** What the HTTP handlers of the peer port need from the rest of the transport. */
export type PeerEndpointContext = {
  readonly identity: PeerIdentity;
  readonly handlers: PeerHandlers;
  readonly metrics: PeerMetrics;
  readonly clock: Clock;
  readonly log: Log;
  /** Members keep retrying, so each refusal is logged only now and then. */
  readonly refusals: RefusalLog;
  isRemoved(id: bigint): boolean;
  isPeer(id: bigint): boolean;
  /** Takes over the response as the stream that carries our messages to that peer. */
  attach(from: bigint, kind: StreamKind, response: ServerResponse): void;
  /** Notes a request's sender, so that it can be answered even if it is not yet a member. */
  heardFrom(sender: PeerAddress): void;
};

export type Endpoint = (
  request: IncomingMessage,
  response: ServerResponse,
  context: PeerEndpointContext,
) => Promise<void> | void;
