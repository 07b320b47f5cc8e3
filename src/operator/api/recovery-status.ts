import type { Schema } from './status-schema.ts';

/** `status.recovery`: a permanent quorum loss, and the data that a recovery may have lost. */
export type RecoveryStatus = {
  readonly quorumLoss?: QuorumLossStatus | undefined;
  readonly dataLoss?: DataLossStatus | undefined;
};

/** The data from which the cluster can be recovered. */
type Remains = {
  /**
   * The token for the annotations. It identifies this survivor and the end of its log, so a
   * leftover annotation cannot confirm a later recovery.
   */
  readonly confirmation: string;
  readonly survivor: string;
  readonly lostMembers: readonly string[];
  /** Other volumes with data; they are set aside as they are. */
  readonly keptVolumes: readonly string[];
  /** The survivor's applied revision, and the end of its log. */
  readonly revision: number;
  readonly raftTerm: number;
  readonly raftIndex: number;
};

export type QuorumLossStatus = Remains & {
  readonly phase: 'WaitingForConfirmation' | 'Recovering';
  readonly since: string;
};

export type DataLossStatus = Remains & {
  readonly recoveredAt: string;
  readonly isAccepted: boolean;
};

export function recoveryStatusSchema(): Schema {
  const text = { type: 'string' };
  const integer = { type: 'integer', format: 'int64' };
  const time = { type: 'string', format: 'date-time' };
  const texts = { type: 'array', items: text };
  const remains = {
    confirmation: text,
    survivor: text,
    lostMembers: texts,
    keptVolumes: texts,
    revision: integer,
    raftTerm: integer,
    raftIndex: integer,
  };
  return {
    type: 'object',
    properties: {
      quorumLoss: { type: 'object', properties: { ...remains, phase: text, since: time } },
      dataLoss: {
        type: 'object',
        properties: { ...remains, recoveredAt: time, isAccepted: { type: 'boolean' } },
      },
    },
  };
}
