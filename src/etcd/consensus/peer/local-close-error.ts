import type { EndingReason } from '../../telemetry/calls/ending-reasons.ts';

/** This member ended the connection by its own choice. Other errors come from the network. */
export class LocalCloseError extends Error {
  override readonly name = 'LocalCloseError';
  readonly reason: EndingReason;

  constructor(reason: EndingReason, message: string) {
    super(message);
    this.reason = reason;
  }
}
