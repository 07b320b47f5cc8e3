import type { EndingReason } from '../../telemetry/calls/ending-reasons.ts';

/** RFC 9113 section 7: why a stream or a connection ended. */
export const ErrorCode = {
  noError: 0x0,
  protocolError: 0x1,
  internalError: 0x2,
  flowControlError: 0x3,
  settingsTimeout: 0x4,
  streamClosed: 0x5,
  frameSizeError: 0x6,
  refusedStream: 0x7,
  cancel: 0x8,
  compressionError: 0x9,
  enhanceYourCalm: 0xb,
} as const;
export type ErrorCode = (typeof ErrorCode)[keyof typeof ErrorCode];

/**
 * The peer violated the protocol or a limit in a way that makes the connection unusable. The
 * connection ends with a GOAWAY that carries this code and message. Thrown only while reading
 * frames.
 */
export class ConnectionError extends Error {
  override readonly name = 'ConnectionError';
  readonly code: ErrorCode;
  readonly reason: EndingReason;

  constructor(code: ErrorCode, message: string, reason: EndingReason = 'protocol-error') {
    super(message);
    this.code = code;
    this.reason = reason;
  }
}
