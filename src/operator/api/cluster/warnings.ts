/**
 * The warnings that an EtcdCluster's status can have. docs/reference/warnings.md is generated from
 * the table in this file.
 */
import { list, reported, text, texts } from '../schema.ts';
import type { Suggestion } from './remedies.ts';

/** For each subject, its reasons with their meaning. A released reason is never renamed. */
export const warningSections = {
  'The manifest': {
    PassedOver:
      'A field is ignored, postponed or against a later rule, or the installed CRDs are outdated.',
    EvenSize: 'An even size survives no more failures than the odd size below it.',
    MonitoringIgnored: '`spec.monitoring` has no effect with `etcd-ts up`.',
    WaitingForWindow: 'An update or a move to new volumes waits for a maintenance window.',
    ForeignObject: 'An object has a name that the cluster needs, but another owner.',
  },
  'Members and nodes': {
    ForeignMember: 'The member list has a member that the operator did not add.',
    UnsupportedMembers:
      'Members run a release [before 0.9](versions.md#members-before-09), and need an upgrade.',
    MemberStranded: "A member's node has failed. The message says what becomes of the member.",
    NodeCordoned: "A member's volume cannot leave a cordoned node, so a drain would strand it.",
    CannotLeaveCordonedNodes: '`placement.moveOffCordonedNodes` has no effect on this cluster.',
    NeedlessMajority: 'One node or zone holds a majority, although the members could be spread.',
    TooFewNodes: 'One node holds a majority, because too few nodes take members.',
    TakeoverAtRisk: 'During a takeover, the failure of one node would stop the cluster.',
    TakeoverDisturbed: 'An old member has failed, or the old release was changed or deleted.',
  },
  Storage: {
    AlarmNoSpace: 'A member has raised the alarm NOSPACE, so writes are refused.',
    AlarmCorrupt: 'A member has raised the alarm CORRUPT, so only reads are served.',
    Alarm: 'A member has raised an alarm that this operator does not know.',
    StoreDamaged: 'A member has [found damage](../guides/damaged-disk.md) in its store.',
    DamagedVolumeKept:
      'The volume of a member that was replaced for damage stays until you delete it.',
    NotCompacted: 'Nothing compacts the history, and the store has used a quarter of its quota.',
    StoreOutgrowsVolume: 'The store nears the size that a new member can receive on its volume.',
    VolumeExpanding: 'A volume has not reached its requested size yet.',
    VolumeNotModified: 'A volume does not have its VolumeAttributesClass yet.',
    VolumesKept: 'Volumes from before a restore, or with unused data, stay until you delete them.',
  },
  'Prefix quotas': {
    PrefixNearlyFull: 'A prefix in `spec.quotas` has reached 80% of its size.',
    PrefixFull: 'A prefix has reached its size. In the mode `Enforce`, it takes no new keys.',
    PrefixHistoryLimited:
      'The history of a prefix fills the store, so its writes are refused until a compaction.',
    QuotasOvercommitted: 'The sizes add up to more than half of the backend quota.',
    QuotasNotApplied: 'Members have other quotas than the spec, or an image without quotas.',
    RoleCoversTenants: "An EtcdRole's prefix covers the prefixes of several tenants.",
    QuotaFileRefused: 'A member refuses its quota file, and keeps the last good one.',
  },
  'Clients and security': {
    ClientsAtRisk:
      'Connected clients will be cut off, or log in over plaintext. `status.clientsAtRisk` lists them.',
    EmptyRolePrefix: 'An EtcdRole has an empty prefix, which a rebuild would refuse.',
    UnprotectedService: 'The Service is reachable from outside, and every client may write.',
    DefaultPolicyMissing:
      'Every namespace may write, because the operator cannot create [the default NetworkPolicy](../guides/network-policies.md#the-default).',
    NamespaceNotAdmitted:
      'A namespace has [a copy of a connection Secret](../guides/other-namespaces.md), but no NetworkPolicy admits its pods.',
    BucketPortBlocked:
      "The default egress rule lacks the port of a schedule's or a restore's bucket.",
    PeerPortOpen: 'The peer port admits anyone, until it [gets TLS](tls.md#peer-tls-by-default).',
    PasswordsInPlaintext:
      'Authentication is on without client TLS, because the cluster did not [begin with it](tls.md#client-tls-by-default).',
    PlaintextAllowed: 'The client port still accepts connections without TLS.',
    UnknownAuthority: 'The annotation that replaces a CA names none that the cluster knows.',
    NoUserCertificate: 'A user gets no client certificate, because of a limit on names or users.',
    OperatorRefused: "etcd rejects the operator's login, so the membership cannot change.",
    RootPasswordUnknown:
      "Authentication is on without `spec.auth`, and root's Secret is wrong or gone.",
  },
  'Backups and restores': {
    EarlierBackups: "The cluster began empty, but its destination has an earlier cluster's data.",
    LaterHistory: 'The cluster was restored from one history, but another has later data.',
    SharedDestination:
      'Another running cluster backs up to the same destination, such as [a lost site that has returned](../guides/lost-site.md#when-the-old-site-returns).',
    HistoryFork:
      'A rebuild from the manifest would wait, because the destination has [several current histories](histories.md#forks).',
    HistoryGivenUp: "This cluster's history was given up, so a rebuild would not restore its data.",
    RebuildFromSource:
      "The cluster [began with one prefix](../guides/restore-one-prefix.md#4-cut-the-ties-to-the-shared-backups), and a rebuild from its manifest would restore its source's backups instead of its own.",
    RestoreSkipped: '`spec.bootstrap.restore` was skipped, because earlier volumes were adopted.',
    RestoreNotStarted: '`spec.restore` has stopped no member, because its trial has not passed.',
    RestoreForOtherCluster: '`spec.restore.replaces` names another cluster, so nothing happens.',
    RevisionWentBack:
      'The revision [went back](../guides/revision-went-back.md), so writes are lost. The warning stays until you acknowledge it.',
  },
  Replicas: {
    FlagsUnlikeSource:
      'After a promotion, the standby would refuse requests that its source has taken, or stop compacting.',
    SourceTakesPuts:
      'The former source has taken writes after the promotion, which this cluster lacks.',
    SourceStillRuns:
      'The former source still answers, so clients may still read or renew leases there.',
    SourceNotWatched: 'The follower does not run, so writes at the former source go unnoticed.',
    PromotionNotInSpec:
      'The cluster was promoted, but a rebuild from its manifest would copy the former source.',
    PromotionForOtherCluster: '`spec.replica.promote` names another cluster, so nothing happens.',
  },
} as const;

type Sections = typeof warningSections;
export type WarningReason = { [Title in keyof Sections]: keyof Sections[Title] }[keyof Sections];

export type Warning = {
  readonly reason: WarningReason;
  /**
   * Describes only the problem. In `status.warnings`, the suggested commands (`remedies`) are
   * appended to it.
   */
  readonly message: string;
  readonly member?: string;
  /**
   * These remedies are not listed in `status.remedies`, because a healthy cluster needs no action.
   */
  readonly remedies?: readonly Suggestion[];
  /** Replaces the whole entry in `status.warnings`, to keep the wording of an earlier release. */
  readonly text?: string;
};

/** A warning for each message. */
export function warn(reason: WarningReason, ...messages: readonly string[]): readonly Warning[] {
  return messages.map((message) => ({ reason, message }));
}

const detail = reported('', {
  reason: text('What it is about, in one word. docs/reference/warnings.md lists them.'),
  message: text('What is wrong, for people.'),
  member: text('The member that it concerns, if it is one.').exactOptional(),
  remedies: list(
    'What a person can do about it. Some of these replace data, so choose with care.',
    reported('', {
      action: text('What the command is for.'),
      command: text('The command to run. Words in capitals are placeholders.'),
    }),
  ).exactOptional(),
});

export const warningFields = {
  spec: {},
  status: {
    warnings: texts('Risks and ignored settings, as sentences for people.').default([]),
    warningDetails: list(
      'The same warnings in the same order, for programs.',
      detail,
    ).exactOptional(),
  },
};
