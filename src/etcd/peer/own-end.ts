import type { EndingReason } from '../calls/ending-reasons.ts';

/** This member ended the connection by its own choice. Other errors come from the network. */
export class OwnEnd extends Error {
  override readonly name = 'OwnEnd';
  readonly reason: EndingReason;

  constructor(reason: EndingReason, message: string) {
    super(message);
    this.reason = reason;
  }
}
