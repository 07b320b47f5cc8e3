import {
  choice,
  duration,
  flag,
  integer,
  list,
  object,
  openEnum,
  operatorDefault,
  type Parsed,
  reported,
  text,
  texts,
  time,
  toMs,
} from '../schema.ts';

/**
 * A user sets this annotation to the token in the status, to confirm a recovery from the remaining
 * data.
 */
export const recoverAnnotation = 'etcd-ts.dev/recover-quorum';
/** The token needs this ending if a backup has writes that the surviving member lacks. */
export const olderCopySuffix = '-older';
/** A user sets this annotation to the same token, to acknowledge the possible data loss. */
export const acceptLossAnnotation = 'etcd-ts.dev/accept-data-loss';

const keepByDefault = '24h';

const keepDamagedVolumeFor = duration(
  'How long the volume of a member that was replaced for a differing hash, repeated crashes or ' +
    `a dead node is kept: ${keepByDefault} by default, 0s to delete it at once. A volume in which ` +
    'its member has found damage is kept until you delete it.',
);

const quorumLoss = object('When most voters have lost their volumes, and no restart can help.', {
  policy: choice(
    'Manual: the status gives the command that recovers from the remaining data. ' +
      'Automatic: the operator recovers by itself. Disabled: no recovery.',
    ['Manual', 'Automatic', 'Disabled'],
  ).default('Manual'),
  graceWindow: duration('With Automatic: how long the loss must have been certain.').default('3m'),
});

const recovery = object('What happens after data is damaged or lost.', {
  keepDamagedVolumeFor: operatorDefault(keepDamagedVolumeFor, keepByDefault),
  quorumLoss: operatorDefault(quorumLoss, {}),
}).transform(({ keepDamagedVolumeFor, quorumLoss: { policy, graceWindow } }) => ({
  keepDamagedVolumeMs: toMs(keepDamagedVolumeFor),
  quorumLoss: { policy, graceWindowMs: toMs(graceWindow) },
}));

export const defaultRecovery = recovery.parse({});

export type RecoveryStatus = Parsed<typeof recoveryStatus>;
export type QuorumLossStatus = NonNullable<RecoveryStatus['quorumLoss']>;
export type DataLossStatus = NonNullable<RecoveryStatus['dataLoss']>;

export type DataCopy = Parsed<typeof dataCopy>;

const dataCopy = reported('', {
  name: text('The member or object.'),
  revision: integer('Its last revision.'),
  time: time('When it was backed up, or last ready.'),
  restore: text('For a backup: the command that restores it.').exactOptional(),
});

/** The data from which the cluster can be recovered. */
const remains = {
  // The token changes so that a leftover annotation cannot confirm a later recovery.
  confirmation: text("The token for the annotations. It changes with the survivor's log."),
  survivor: text('The member whose data the cluster continues with.'),
  lostMembers: texts('The members whose data is lost.'),
  keptVolumes: texts('Other volumes with data, which are kept.'),
  revision: integer("The survivor's applied revision."),
  raftTerm: integer("The last term in the survivor's log."),
  raftIndex: integer('The last index in that log.'),
  hasLogHole: flag('Whether that log is cut at a hole.').exactOptional(),
};

export const recoveryStatus = reported('A permanent quorum loss, and the recovery from it.', {
  quorumLoss: reported('Present while the quorum is permanently lost.', {
    ...remains,
    copies: list('Members and backups with data, the newest first.', dataCopy).exactOptional(),
    phase: openEnum('The recovery phase.', ['WaitingForConfirmation', 'Recovering']),
    since: time('Since when the loss has been certain.'),
  }).optional(),
  dataLoss: reported('The last recovery, which may have lost writes.', {
    ...remains,
    backedUpRevision: integer('How far a backup went, if it was ahead.').exactOptional(),
    recoveredAt: time('When the cluster was recovered.'),
    isAccepted: flag('Whether the possible loss was acknowledged.'),
  }).optional(),
});

const damagedStore = reported('', {
  member: text('The member that has, or had, the store.'),
  finding: text('What the member has found, in its own words.'),
  keptVolume: text(
    'The volume with that store, once the member has been replaced.',
  ).exactOptional(),
});

export const recoveryFields = {
  spec: { recovery: recovery.exactOptional() },
  status: {
    recovery: recoveryStatus.optional(),
    damagedStores: list(
      'The stores in which members have found damage, until they pass a check or are deleted.',
      damagedStore,
    ).exactOptional(),
  },
};
