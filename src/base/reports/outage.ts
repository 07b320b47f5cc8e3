/** Why a member cannot serve. Members report these codes to the operator and in a metric. */
export const outageReasons = Object.freeze({
  NoLeader: 'it has no leader',
  Unheard: 'its leader does not hear it',
  LogStalled: 'its log does not sync',
  ApplyStalled: 'it applies no entries',
  CommitStalled: 'no quorum commits its entries',
  Damaged: 'its store is damaged',
});

export type OutageCause = keyof typeof outageReasons;

/** A later release may report causes that this one does not know. */
export function isOutageCause(code: string): code is OutageCause {
  return Object.hasOwn(outageReasons, code);
}
