/**
 * The one table of the reasons that the conditions of all five resources give. `npm run gen` writes
 * it into docs/reference/conditions.md. A released reason is never renamed or removed.
 */

/** In Markdown: what the reason means and, if a person must act, what to do. */
export type ReasonRow = string | readonly [meaning: string, action: string];

/** One table of docs/reference/conditions.md: the reasons for each status of a condition. */
export type ReasonTable = Readonly<Record<string, Readonly<Record<string, ReasonRow>>>>;

const seeMessage = 'See the message.';

const summary = {
  Ready: { ClusterReady: 'The cluster serves and matches its spec.' },
  Stalled: {
    DeadlineExceeded: [
      'An [operation](../start/concepts.md#deadlines) is overdue, or objects of an earlier cluster have stayed for ten minutes. The operator keeps trying.',
      'Follow `status.remedies`.',
    ],
    MemberCannotRun: [
      'A member keeps running out of memory or disk space, or its image name is invalid. It is not being replaced or rolled back.',
      'Raise the limit or the volume size, or correct the image.',
    ],
    StoreDamaged: [
      'Every voter has [found damage](../guides/damaged-disk.md) in its store. They go on serving the other records.',
      'Restore a backup, or salvage the rest with the steps in `status.remedies`.',
    ],
    DamageRepeats: [
      'A damaged member is not replaced, because three damaged volumes are kept already, or it is a new member in memory.',
      "Check the nodes' disks and memory, and follow `status.remedies`.",
    ],
    RolledBack: [
      '[An update has failed](../guides/upgrades.md#when-an-update-fails), and the members return to the last good template.',
      'Correct the spec, or retry the update.',
    ],
    UpdateFailed: ['An update has failed, and `autoRollback` is off.', 'Correct the spec.'],
    RollbackBlocked: [
      'The API server refuses the last good template. Or the image cannot open newer data, and there is no quorum to rebuild the member from.',
      'Correct the spec. For newer data, set a working image of the new version, or restore a backup.',
    ],
    BackupFailed: [
      'An update has not begun, because its backup has failed or its schedule does not exist.',
      'Repair the backup and retry, or remove `updateStrategy.backup`.',
    ],
  },
} as const;

const available = {
  True: { ClusterAvailable: 'A quorum responds, and no alarm blocks writes.' },
  False: {
    NotFormed: 'The cluster is bootstrapping.',
    Electing:
      'The leader is gone, and enough members respond to elect another. After ten seconds the reason becomes `QuorumLost`.',
    QuorumLost: [
      'Too few members respond.',
      'Repair the members in the message. If their volumes are lost, it gives the [recovery command](../guides/recovery.md).',
    ],
    AlarmNoSpace: [
      'The database has reached its quota, or a volume is [nearly full](../guides/storage.md#when-the-volume-fills-up).',
      '[Make room](../guides/storage.md#when-the-quota-is-full).',
    ],
    AlarmCorrupt: [
      "One member's data differs from the others'. The operator replaces that member.",
      'If no majority has matching hashes, follow the message.',
    ],
  },
  Unknown: {
    MembersUnreachable: [
      'The pods are ready, but do not answer the operator. Pods on dead nodes count as ready for about a minute.',
      "Check network policies and the operator's node.",
    ],
  },
} as const;

const degraded = {
  False: { ClusterHealthy: 'All voters are healthy, and there are at least `size` of them.' },
  True: {
    MembersUnhealthy: [
      'The cluster serves, but some voters are unhealthy.',
      'If it lasts, see [their causes](#members).',
    ],
    MembersMissing: 'All voters are healthy, but they are fewer than `size`.',
  },
} as const;

const working = {
  True: {
    Bootstrapping: 'The initial members are being created.',
    AddingMember: 'A new member joins as a learner.',
    PromotingMember: 'A learner catches up, and then becomes a voter.',
    RemovingMember: 'A member leaves, and its workload and volume are cleaned up.',
    ReplacingMember: 'A failed member or an unusable claim makes way for a new one.',
    RollingOut: 'Members restart with a new template, one at a time.',
    BackingUp: 'An update waits for its backup.',
    FailingOver: 'The operator tells the survivors that their leader is dead.',
    LeavingNode: 'The leadership moves off a cordoned or tainted node.',
    RecoveringQuorum: 'One survivor restarts as the only member.',
    Restoring: 'A backup is being tried, or is replacing the data.',
    Promoting: 'A [replica](../guides/standby.md) becomes an ordinary cluster.',
    Hibernating: 'The members stop on request.',
    Fencing: 'A member in `spec.fencedMembers` stops.',
    WaitingForHealth: 'The operator waits for the unhealthy member in the message.',
    WaitingForOtherClusters:
      'A new member waits for the [limit on copies](../start/concepts.md#many-clusters-at-once).',
    WaitingForCleanup: 'Kubernetes is still removing objects of an earlier cluster of this name.',
    AdoptingVolumes: 'The cluster takes over the volumes that an earlier one left.',
    AdoptingObjects: 'The cluster takes over other objects that an earlier one left.',
    ExpandingVolumes: 'Claims are being enlarged.',
    TrackingVolumes:
      'The operator records which volume a member uses, updates a claim, or deletes an expired one.',
    MakingRoom: 'The operator compacts the store after a `NOSPACE` alarm, and disarms the alarm.',
    Defragmenting: "A member's store is being defragmented.",
    IssuingCertificates: 'Certificates are being written, or awaited from cert-manager.',
    ChangingTls: "The members' peer URLs change between http and https.",
    ChangingAccess: 'Users, roles or authentication are being changed.',
    ApplyingServices: 'Services, policies or other supporting objects are being written.',
    PuttingBack: "A member's StatefulSet was scaled by hand, and returns to one replica.",
    HoldingRestarts: 'A StatefulSet returns to `OnDelete` after a restart.',
    AwaitingConfirmation: [
      'The plan of a [takeover](../guides/takeover.md) is ready.',
      'Read `status.takeover`, and confirm it.',
    ],
    TakingOver: "New members replace those of a takeover's StatefulSet.",
    GivingBack: 'The old members of a takeover return.',
    GivenBack: 'The old StatefulSet runs the cluster again.',
    Deleting: 'The EtcdCluster is being deleted.',
  },
  False: {
    ClusterStable: 'The operator has nothing to do.',
    Paused: 'Reconciliation is [paused](../guides/kubernetes.md#pausing).',
    WaitingForWindow:
      'A change waits for its [maintenance window](../guides/upgrades.md#maintenance-windows).',
    WaitingForQuorum: ['Members cannot be changed until a quorum responds.', 'See `Available`.'],
  },
} as const;

const blocked = {
  False: {
    InvalidManifest: [
      'The stored manifest fails the current validation rules. Running members are unaffected.',
      'Correct the fields in the message.',
    ],
    PodRefused: [
      "The API server refuses a member's pod.",
      'Correct the manifest, quota or policy, or create the missing class or account.',
    ],
    VolumeRefused: ['A claim gets no volume.', "See the provisioner's error in the message."],
    WriteRefused: [
      'The API server refuses another write.',
      'Correct the manifest, quota, policy or role.',
    ],
    NotPermitted: [
      'The operator cannot list a resource in this namespace, so it changes nothing there.',
      "Bind the chart's role to its service account there (`watchNamespaces`).",
    ],
    NamespaceTooLarge: [
      "The namespace exceeds [its share](#limits-of-one-namespace) of the operator's memory.",
      "Delete objects, or raise the operator's memory limit.",
    ],
    ObjectTooLarge: [
      "An object with the cluster's label is [too large](#limits-of-one-namespace) to read.",
      'Make it smaller, or remove the label.',
    ],
    NameTaken: [
      'A foreign object has a name that the operator needs.',
      'Delete the object, or use another cluster name.',
    ],
    NameInUse: [
      'The members of an earlier cluster of this name may still serve, because it was deleted with `--cascade=orphan`.',
      'Delete them with the command in the message. The new cluster adopts their volumes.',
    ],
    VolumesFound: [
      "The cluster has no volume yet. Claims or retained PersistentVolumes have its members' names, or hold several histories.",
      '[Adopt, choose or ignore them](../guides/deleted-namespace.md).',
    ],
    BackupsFound: [
      'The cluster would begin empty, and its namespace has a completed EtcdBackup of an earlier cluster of this name.',
      '[Restore that backup, or start empty](restore.md#backups-of-an-earlier-cluster).',
    ],
    VolumesOutdated: [
      'An earlier cluster of this name left volumes, and the destination of `spec.bootstrap.restore` has a later history that continued their data.',
      '[Restore that history, or start on the volumes](restore.md#volumes-of-an-earlier-cluster).',
    ],
    AdoptingVolumes: [
      'Several earlier clusters of this name left volumes.',
      'Delete all but those of one cluster, or set them aside as the message says.',
    ],
    Bootstrapping: [
      'Several histories fit a restore, or it has exceeded its timeout and still runs. Or the initial members started with another backup setting than the manifest now has.',
      'Follow the message.',
    ],
    NoBackupFound: [
      'The destination of `spec.bootstrap.restore` is empty.',
      'Correct the destination. For a [first start](../guides/lost-site.md#the-first-start), run the command in the message.',
    ],
    BackupDoesNotFit: [
      "The backup that is being restored is larger than the first member's volume.",
      'Raise `volumeSizeRequest` to the size in the message.',
    ],
    Restoring: [
      'The backup in `spec.restore` cannot be restored, its new PVC would be refused, or the restore can no longer be reverted.',
      'Follow the message. If the members are already stopped, `Stalled` gives any way back.',
    ],
    SeedFailed: [
      'The first member of a [replica](../guides/standby.md) cannot copy its source. It keeps trying.',
      'Correct the address, certificate or password that the message names.',
    ],
    SourceIsStale: [
      'A new cluster has `spec.replica.promote`, so its source may lack all later writes.',
      'Restore a backup, or remove `promote` if the source has the newest data.',
    ],
    NotAReplica: [
      '`spec.replica` was added to a cluster that has data, and has no effect.',
      'Remove it, or [replace the data](../guides/standby.md#going-back).',
    ],
    UnsupportedMembers: [
      'A member is not removed or rebuilt while members run a release [before 0.9](versions.md#members-before-09), or the spec names such an image in place of another.',
      'Set an image of 0.9 or later.',
    ],
    RefusedForReplica: [
      'A replica can be neither restored in place nor given an image before 0.8.',
      'Take the change back, or promote the replica first.',
    ],
    PromotionRefused: [
      'The replica is unchanged, and this request is not tried again.',
      'Remove the cause in the message, and run `kubectl etcd promote` again.',
    ],
    IssuingCertificates: [
      'A new cluster has no usable certificates.',
      'See [`TLSReady`](#tlsready).',
    ],
    AuthenticationOn: [
      'A change needs the `root` role, but etcd rejects the operator.',
      'Follow the message of `AuthReady`.',
    ],
    AddingMember: ['Retained volumes occupy every member name.', 'Delete some of them.'],
    ExpandingVolumes: ['An expansion was rejected.', 'See [`StorageHealthy`](#storagehealthy).'],
    VolumeTooSmall: ['The data does not fit the new volumes.', 'Raise `volumeSizeRequest`.'],
    NoWindow: [
      'An update or a move waits, and no maintenance window ever opens.',
      'Correct the windows.',
    ],
    ClusterIdMismatch: [
      "Members report different cluster IDs, for example because one started on another cluster's volume.",
      'Find out from the message which member has foreign data, and give it the right volume.',
    ],
    TakeoverRefused: ['A [takeover](../guides/takeover.md) has an obstacle.', seeMessage],
    OwnerInterferes: [
      "The old owner has changed a takeover's StatefulSet.",
      'Stop that owner, and follow the message.',
    ],
    JoinFailed: [
      "A takeover's learner has not answered for five minutes, or keeps crashing. The cluster serves without it.",
      'Correct the cause, or set `giveBack`.',
    ],
    HashesDiffer: [
      "The stores of a takeover's members differ.",
      'Set `giveBack`, or replace the member whose hash differs.',
    ],
  },
} as const;

const quorumLost = {
  True: {
    WaitingForConfirmation: [
      'The data of a majority is gone, and one survivor has its own.',
      'Follow the message. It has the command that confirms a recovery, or says why there is none.',
    ],
    Recovering: 'The survivor restarts as the only member.',
    NeedsRestore: [
      'No member has usable data, or in a [takeover](../guides/takeover.md#when-the-quorum-is-lost) only old members do.',
      'Restore the backup that the remedy names. It also says if none is known.',
    ],
  },
} as const;

const dataLossPossible = {
  True: {
    QuorumRecovered: [
      'The cluster was recovered from one member, which may have lacked the last writes.',
      'Check the applications, and acknowledge it with the command in the message.',
    ],
  },
  False: { Accepted: 'The possible loss has been acknowledged.' },
} as const;

const following = {
  True: { Following: 'The replica is at most 30 seconds behind its source.' },
  False: {
    Lagging: 'It is further behind, and catches up.',
    FollowerFailing: [
      'It is further behind, because the follower does not run, or cannot reach one side.',
      'Act before the source compacts what the replica lacks. The message has the error.',
    ],
    SourceReplaced: [
      "Another cluster answers at the source's endpoints, as after a restore of the source.",
      'Correct the endpoints, or [seed it again](../guides/standby.md#seeding-again) with the command in the message.',
    ],
    ReplicaStopped: [
      'It [can no longer become equal](replicas.md#when-a-replica-stops), and keeps its data.',
      'Seed it again with the command in the message. If the source is lost, promote it by force.',
    ],
    SourceRemoved: [
      '`spec.replica` was removed. The cluster keeps its data and still refuses writes.',
      'Put the field back.',
    ],
  },
  Unknown: {
    FollowerStarting:
      'No follower has reported in the last 30 seconds, and nothing is known to fail.',
    RoleUnread: 'No member answers the operator, or accepts its login.',
  },
} as const;

const verified = {
  True: {
    HashesEqual: 'The last [comparison](replicas.md#verification) found both sides equal.',
  },
  False: { HashesDiffer: ['The keys differ, so the replica has stopped.', 'See `Following`.'] },
  Unknown: { NotCompared: 'The last comparison was not possible. The message says why.' },
} as const;

const usersMatch = {
  True: {
    UsersUnchanged: "The replica has followed every change of the source's users and roles.",
  },
  False: {
    UsersChanged: [
      'A change is not copied, and the message names it. A planned promotion is refused.',
      'Do what the message says for each name, or promote with the fingerprint in it.',
    ],
  },
  Unknown: { UsersUnread: 'The follower has not read them yet.' },
} as const;

const hibernated = {
  True: { Hibernated: 'All members are stopped on request.' },
  False: {
    Waiting: 'The members stop once a bootstrap, restore, recovery or replacement is done.',
    Hibernating: 'The members are stopping.',
    Waking:
      'The members start again. After a minute without a quorum, `Available` says `QuorumLost`.',
  },
} as const;

const fenced = {
  True: { Fenced: 'Every name in `spec.fencedMembers` is fenced.' },
  False: {
    FenceRefused: ['A name in `spec.fencedMembers` is not fenced.', 'The message says why.'],
  },
} as const;

const faultTolerant = {
  True: { Spread: 'No node and no zone has a majority of the voters.' },
  False: {
    NeedlessMajority: [
      'One node or zone has a majority although there are others. A member is [moved](../guides/kubernetes.md#placement).',
      "If a removed member's pod on a dead node keeps the new one out of its zone, delete that Node as the status says.",
    ],
    TooFewNodes: ['Too few other nodes can run a member.', 'Add or uncordon nodes.'],
    TooFewZones: ['Too few other zones can run a member.', 'Add or uncordon nodes there.'],
    TooFewMembers: [
      'A cluster of one or two members stops if one member fails.',
      'Set `size` to 3 or more.',
    ],
  },
  Unknown: {
    NotPlaced: 'There is no quorum, a voter has no ready node, or a takeover has old voters.',
  },
} as const;

const storageHealthy = {
  True: { NoWarnings: 'No member reports a storage problem.' },
  False: {
    VolumeCannotGrow: [
      'An [expansion](../guides/storage.md#expansion) has failed. The cluster keeps running.',
      "Run the message's command, restore the previous size, or disable `autoGrow`.",
    ],
    GrowthLimitReached: ['The data needs more than `storageSpec.autoGrow.max`.', 'Raise it.'],
    StoreDamaged: [
      'A member has [found damage](../guides/damaged-disk.md) in its store.',
      "Check its node's disk. The operator replaces the member, unless the cluster is `Stalled`.",
    ],
    VolumeNearlyFull: ['A member refuses writes, or will soon.', 'Expand the volumes.'],
    Ext4FastCommit: [
      'ext4 with `fast_commit` can lose synced data on this kernel.',
      'Update the kernel, or turn that feature off.',
    ],
    NetworkFileSystem: [
      'The file system may not honor locks and syncs.',
      'Use a local disk or a block device.',
    ],
    ContainerLayer: ['The data is lost with the container.', 'Mount a volume.'],
    Memory: [
      'The data is on tmpfs or ramfs, although `storageSpec.medium` is not `Memory`.',
      'Use a disk.',
    ],
    SlowDisk: ['The median sync of the log takes 10 ms or more.', 'Use a faster disk.'],
    SeveralWarnings: ['Members report more than one kind of warning.', seeMessage],
  },
  Unknown: {
    NotReported:
      'No member has reported on its stream to the operator yet. These streams are open even without fast failover.',
  },
} as const;

const monitoringReady = {
  True: { Applied: 'The objects in the message exist.' },
  False: {
    PrometheusOperatorMissing: ["The Prometheus operator's CRDs are missing.", 'Install them.'],
    NotPermitted: [
      'The API server forbids a write.',
      'Upgrade the chart, or see the quota or policy in the message.',
    ],
    NameTaken: ['A foreign object has the name.', 'Delete it.'],
    WriteFailed: ['A write has failed for another cause, such as a webhook.', seeMessage],
  },
  Unknown: { Pending: 'The objects are not written yet.' },
} as const;

const tlsReady = {
  True: {
    Secured: 'The certificates are issued, and no change is under way.',
    PeerPortOpen: [
      'The certificates are issued, but the peer port [has yet to get TLS](tls.md#peer-tls-by-default).',
      'Wait for the next update or window, or set `tls.peer.enabled`.',
    ],
    AuthorityChanging: 'A CA is being rotated.',
    RestartClients: [
      'The Secrets have [the new CA and certificates](../guides/rotating-a-ca.md).',
      'Restart the applications now.',
    ],
    PlaintextAllowed: [
      'Every member serves both protocols.',
      'Restart the applications with https, then remove `allowPlaintext` ([enabling TLS on a running cluster](../guides/tls.md#enabling-and-disabling-tls)).',
    ],
  },
  False: {
    Changing: 'TLS or `clientCertAuth` is being enabled or disabled.',
    Issuing: 'The operator has yet to write certificates, as in a new or paused cluster.',
    ReplacingAuthority:
      'A CA is [replaced at once](../guides/replacing-a-ca.md), on request or because Secrets were lost or put back.',
    AuthorityWithdrawn: ['Your Secret or issuer uses a CA that was withdrawn.', 'Supply another.'],
    SecretMissing: [
      'A Secret does not exist.',
      'Create it with `tls.crt`, `tls.key` and `ca.crt` in PEM format.',
    ],
    SecretIncomplete: ['A Secret lacks one of those files, or it is not PEM.', 'Correct it.'],
    KeyMismatch: ['The key does not match the certificate.', 'Update both together.'],
    Expired: ['The certificate has expired.', 'Renew it, or check the clocks.'],
    NotYetValid: ['The certificate is not valid yet.', 'Check the clocks.'],
    Expiring: [
      'A certificate or CA that the operator cannot renew is in the last sixth of its life, and within 30 days of its end (with cert-manager: half of `renewBefore`).',
      'Renew it.',
    ],
    RenewalFailed: ['cert-manager cannot renew a certificate.', 'See its error in the message.'],
    WrongUsage: [
      'The extended key usage of the certificate in that Secret lacks `serverAuth` or `clientAuth`. `peer` and `clientCertAuth` need both.',
      'Reissue the certificate.',
    ],
    NamesMissing: ['The certificate lacks the names in the message.', 'Reissue it with them.'],
    UnknownAuthority: ['`ca.crt` lacks the CA that signed `tls.crt`.', 'Add that CA.'],
    NoAuthority: [
      '`auto.authoritySecret` has no CA that can sign.',
      "Supply a CA certificate and its key. Put an intermediate CA's issuer into `ca.crt`.",
    ],
    NameTaken: [
      'A foreign Secret has a name that [the operator uses](objects.md#objects).',
      'Delete or rename it.',
    ],
    NotPermitted: ["The operator's role comes from an older chart.", 'Upgrade the Helm release.'],
    SecretUnreadable: ['Reading a Secret has failed. The operator retries.', seeMessage],
    SecretUnwritable: ['Writing a Secret has failed. The operator retries.', seeMessage],
    CertManagerMissing: ['cert-manager is not installed.', 'Install it.'],
    WaitingForCertManager: [
      'cert-manager has not issued a certificate yet.',
      'If it lasts, see `kubectl describe certificate`.',
    ],
  },
} as const;

const authReady = {
  True: {
    Enabled:
      'etcd requires authentication, as the spec says or as it did before `spec.auth` was removed.',
    Disabled: 'Every client has full access, as the spec says.',
    AsDeclared: 'etcd has the user or role as it is declared.',
  },
  False: {
    Changing: 'The operator is making the changes in the message.',
    SecretMissing: ["A password's Secret does not exist.", 'Create it.'],
    SecretInvalid: [
      "The Secret's name or [password](../guides/users.md#passwords) is invalid.",
      'Correct it.',
    ],
    SecretUnreadable: ["Reading a password's Secret has failed. The operator retries.", seeMessage],
    SecretUnwritable: ['Writing a connection Secret or a copy has failed.', seeMessage],
    ConsentMissing: ['A namespace in `secretCopies` is unwatched or has not agreed.', seeMessage],
    KeyMissing: ['A copy asks for a key that the connection Secret lacks.', 'Correct its `keys`.'],
    Delivering: 'A copy of the connection Secret has yet to be written.',
    NotPermitted: ["The operator's role lacks `get` on Secrets.", 'Upgrade the chart.'],
    OperatorRefused: [
      'etcd rejects every password that the operator has, so the cluster is `Degraded` and `Stalled`.',
      'See [lost passwords](../guides/lost-passwords.md), authentication that was [enabled manually](../guides/users.md#enabling-and-disabling-authentication), or [users in a restored backup](restore.md#users-after-a-restore) without `spec.auth`.',
    ],
    NoCredentials: [
      'The user has no password and no usable certificate: the members ask for none, its name has more than 64 characters, or 64 other users have one.',
      'Set `passwordSecretRef`, or follow the message.',
    ],
    Issuing: [
      "The user's certificate has not reached its connection Secret.",
      "If it lasts, see the cluster's `TLSReady`.",
    ],
    NoLogins: ['No user could log in.', 'Remove `--auth-token=` from `spec.etcdOptions`.'],
    NameTaken: [
      'Another object declares this user or role, or a foreign Secret has the name of the connection Secret or of a copy.',
      'Rename or delete one of the two.',
    ],
    NameReserved: ['The name is reserved for etcd or the operator.', 'Choose another.'],
    ClusterMissing: ['The EtcdCluster does not exist.', 'Create it, or correct `clusterRef`.'],
    Refused: [
      'etcd or Kubernetes has refused a change. The operator retries every 30 seconds.',
      seeMessage,
    ],
  },
  Unknown: {
    NotLookedAfter: "The operator has not checked the cluster's users yet.",
    NotAsked: 'No quorum answers, as during a hibernation or a restore.',
    LoggingIn: 'etcd has refused one password, and the operator is trying another.',
  },
} as const;

const backupReady = {
  True: { BackedUp: 'No backup has failed since the last good one.' },
  False: {
    Failed: ['An EtcdBackup has failed, and its status gives no reason.', 'Make a new backup.'],
  },
  Unknown: { NoneYet: 'No backup has completed yet.' },
} as const;

const listDestination = 'Check with `etcd-ts backup list DESTINATION`.';

/** The reasons of an EtcdBackup's condition `Complete`, by the backup's phase. */
const complete = {
  Completed: {
    Verified: 'The backup is stored, and has passed a trial restore.',
    Saved: 'The backup is stored, and no trial restore was asked for.',
  },
  Pending: {
    ClusterMissing: ['The EtcdCluster does not exist.', 'Create it, and the backup starts.'],
    ClusterNotFormed: 'The backup starts once the cluster has formed.',
    Starting: 'The Job has not started a container yet.',
    Unschedulable: [
      'The pod fits no node, for example because its PVC is missing.',
      'Create what is missing, and the backup continues.',
    ],
    CreateContainerConfigError: [
      'A Secret, or a key in it, is missing.',
      'Create it, and the backup continues.',
    ],
    NameTaken: ["An unrelated Job has the backup's name.", 'Delete it, or use another name.'],
    JobRefused: ['The API server refuses the Job.', seeMessage],
    PodRefused: ["The API server refuses the Job's pod.", seeMessage],
  },
  Running: {
    Saving: 'The backup is being made.',
    TryingAgain: 'An attempt has failed, and another follows. Together they make one backup.',
  },
  Failed: {
    Refused: ['The spec is invalid.', 'Correct the fields in the message.'],
    SettingsRefused: ['The backup command refuses its settings.', seeMessage],
    ClusterFailed: [
      'No member responded, or the member aborted the transfer.',
      "See the cluster's conditions.",
    ],
    DestinationFailed: [
      'The bucket or volume returned an error or did not respond.',
      'Check the destination and its credentials.',
    ],
    Damaged: ['The backup was saved, but its trial restore has failed.', 'Do not rely on it.'],
    NotVerified: ['The backup was saved, but its trial restore could not run.', seeMessage],
    ContainerFailed: [
      'The container was killed (out of memory, node pressure), or its image does not support backups.',
      'Raise its resources, or correct the image.',
    ],
    DeadlineExceeded: [
      '`snapshotTimeout` has expired.',
      'Remove the cause in the message, or raise the timeout.',
    ],
    JobDeleted: ['The Job was deleted before its result was read.', listDestination],
    ResultLost: ['The Job has ended, and no pod is left to show the result.', listDestination],
  },
} as const;

const pruned = {
  True: { AsAsked: 'Old backups were deleted as `retention` says.' },
  False: {
    PruneFailed: ['The backup is good, but old ones could not be deleted.', seeMessage],
  },
} as const;

const scheduleReady = {
  True: {
    Scheduled: 'A CronJob starts the backups.',
    Suspended:
      'No backups are started, because the schedule is suspended or its cluster hibernates.',
  },
  False: {
    Refused: ['The spec is invalid.', 'Correct the fields in the message.'],
    ClusterMissing: ['The EtcdCluster does not exist.', 'Create it, or correct `clusterRef`.'],
    ClusterNotFormed: 'Backups start once the cluster has formed.',
    NameTaken: ["An unrelated CronJob has the schedule's name.", 'Delete it, or use another name.'],
    ScheduleRefused: ['The API server refuses the CronJob.', seeMessage],
    BackupPending: [
      'No backup with these settings has completed, and the newest lacks a PVC, a Secret or a node. The schedule is `Reconciling`.',
      'Create what is missing.',
    ],
    BackupFailed: [
      'The newest backup with these settings was refused or has failed. Failures that the cluster caused do not count.',
      'See the EtcdBackup in the message.',
    ],
  },
} as const;

const streaming = {
  True: {
    Streaming: 'Changes are being stored.',
    StreamingAfterGap:
      'Changes are being stored, but the revisions in `status.continuous.gaps` are missing.',
  },
  False: {
    Suspended: 'The schedule is suspended, or its cluster hibernates.',
    NameTaken: ["An unrelated Deployment has the stream's name.", 'Delete it.'],
    StreamStalled: [
      'The cluster or the destination is failing or too slow. The stream keeps retrying.',
      seeMessage,
    ],
    StreamFailed: [
      'The container has exited.',
      'See its last output in the message, unless it was killed.',
    ],
    StreamUnreachable: [
      'The operator cannot reach the pod on port 2382.',
      "Check the pod's events and any NetworkPolicy.",
    ],
    StreamRefused: ['The API server refuses the Deployment or its pod.', seeMessage],
  },
  Unknown: {
    Starting:
      'A new pod has not caught up yet. After `snapshotTimeout` this becomes `StreamStalled`.',
  },
} as const;

/** These reasons appear only in `status.remedies`. They explain the reason of a condition. */
const remedyOnly = {
  Any: {
    PeersUnreachable: [
      'Members run, but cannot reach each other.',
      'Check [network policies](../guides/network-policies.md) and DNS.',
    ],
    SurvivorSilent: [
      'The quorum is permanently lost, and a member that may have the latest data does not answer.',
      'Bring it back, or retain its volume to recover without it.',
    ],
  },
} as const;

/** docs/reference/conditions.md marks the place of each table with the table's key. */
export const reasonTables = {
  summary,
  remedyOnly,
  available,
  degraded,
  working,
  blocked,
  quorumLost,
  dataLossPossible,
  following,
  verified,
  usersMatch,
  hibernated,
  fenced,
  faultTolerant,
  storageHealthy,
  monitoringReady,
  tlsReady,
  authReady,
  backupReady,
  complete,
  pruned,
  scheduleReady,
  streaming,
} satisfies Record<string, ReasonTable>;

type ValuesOf<T> = T extends unknown ? T[keyof T] : never;
type KeysOf<T> = T extends unknown ? keyof T : never;

export type Reason = KeysOf<ValuesOf<ValuesOf<typeof reasonTables>>>;
