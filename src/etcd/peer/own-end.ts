/** Why this member ended a connection to a peer; the label of its metric. */
export type PeerEndReason =
  | 'read-timeout'
  | 'write-timeout'
  | 'malformed'
  | 'replaced'
  | 'no-answer'
  | 'snapshot-stalled';

/** This member ended the connection by its own choice. Other errors come from the network. */
export class OwnEnd extends Error {
  override readonly name = 'OwnEnd';
  readonly reason: PeerEndReason;

  constructor(reason: PeerEndReason, message: string) {
    super(message);
    this.reason = reason;
  }
}
