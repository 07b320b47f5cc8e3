/**
 * `spec.replica`: a cluster that is a live copy of another etcd, its source, until it is promoted.
 * To reseed a replica is to discard its data and copy the source again.
 */
import { podSettingFields, podSettingsOf } from '../backup/backup-pod-settings.ts';
import {
  blankable,
  flag,
  integer,
  list,
  localOnly,
  object,
  omitUndefined,
  openEnum,
  type Parsed,
  type Rule,
  reported,
  secretKeyRef,
  secretRef,
  shortText,
  text,
  time,
  withRules,
} from '../schema.ts';

/**
 * To reseed a cluster that accepts writes, the user must append this suffix to the ID in `reseeds`.
 */
export const primarySuffix = '-primary';

const endpoint = text('', {
  maxLength: 300,
  pattern: /^(https?:\/\/)?[^\s,/@"]+:[0-9]{1,5}\/?$/,
  expected: 'one URL with a port, such as https://etcd.example:2379',
});

const sourceFields = object('The etcd that is copied: etcd 3.4 or later, or etcd-ts.', {
  endpoints: list('Its client URLs, as pods of this namespace reach them.', endpoint, 16).min(1),
  clientSecretRef: secretRef(
    'A Secret with ca.crt, or with a client certificate in tls.crt and tls.key, or with all three.',
  ).optional(),
  clientFolder: localOnly(blankable(text('A folder with those files.'))),
  user: shortText('A user of the source that has the role root. Default: root.').optional(),
  rootPasswordSecretRef: secretKeyRef("That user's password.", 'password').optional(),
  rootPasswordFile: localOnly(blankable(text('A file with that password.'))),
});

const source = withRules(sourceFields, {
  rule: '!has(self.user) || has(self.rootPasswordSecretRef)',
  message: 'user needs rootPasswordSecretRef: a client certificate names its own user',
  holds: (self) => !self.user || Boolean(self.rootPasswordSecretRef ?? self.rootPasswordFile),
}).transform(({ endpoints, ...credentials }) => ({
  endpoints: endpoints.map((url) => url.replace(/\/$/, '')),
  ...omitUndefined(credentials),
}));

const expectedId = 'the ID of this cluster, in quotes, as status.clusterID has it';
const withoutZeros = (id: string): string => id.replace(/^0+(?=[0-9a-f])/, '');

const promoteFields = object(
  'Makes the replica an ordinary cluster. While this is set, a new EtcdCluster does not seed.',
  {
    clusterID: text('status.clusterID of the replica. A cluster with another ID is unaffected.', {
      maxLength: 16,
      pattern: /^[0-9a-f]{1,16}$/,
      expected: expectedId,
    }).transform(withoutZeros),
    force: flag(
      'Promote without the source. Changes that have not arrived are lost, and clients list again.',
    ).default(false),
    // This field has no default. A refused request is recognized by the hash of its fields, and a
    // default would change that hash.
    acceptLoss: flag(
      'With force: promote even if the source still answers and has changes that the replica lacks.',
    ).optional(),
    acknowledgeUsers: text("The fingerprint of the users' differences, from the status.", {
      pattern: /^[0-9a-f]{8}$/,
      maxLength: 8,
      expected: 'eight hexadecimal digits, in quotes',
    }).optional(),
    attempt: integer('A refused promotion is tried again only once this changes.', {
      minimum: 0,
    }).optional(),
  },
);

const promote = withRules(promoteFields, {
  rule: '!(has(self.acceptLoss) && self.acceptLoss) || (has(self.force) && self.force)',
  message: 'acceptLoss needs force',
  holds: ({ acceptLoss, force }) => !acceptLoss || force,
});

const replicaSpec = withRules(
  object(
    'Makes a new cluster a live copy of another etcd. Removing this stops the copying, and promotes nothing.',
    {
      source,
      reseeds: text(
        `Replaces this cluster's data with a new copy of the source, once: status.clusterID of a replica, or that ID and ${primarySuffix} for a cluster that takes writes. A trial runs first, and the old volumes are kept.`,
        {
          maxLength: 16 + primarySuffix.length,
          pattern: `^[0-9a-f]{1,16}(${primarySuffix})?$`,
          expected: expectedId,
        },
      )
        .transform(withoutZeros)
        .optional(),
      promote: promote.optional(),
      follower: object('How the pod of the follower runs.', podSettingFields())
        .transform(podSettingsOf)
        .optional(),
    },
  ),
  {
    rule:
      '!(has(self.reseeds) && has(self.promote)) || ' +
      `(self.reseeds != self.promote.clusterID && self.reseeds != self.promote.clusterID + '${primarySuffix}')`,
    message: 'reseeds and promote name the same cluster: remove one of them',
    holds: ({ reseeds, promote }) =>
      !reseeds || reseeds.replace(primarySuffix, '') !== promote?.clusterID,
  },
);

const promotion = reported('The last promotion that was asked for.', {
  request: text('Identifies the values of spec.replica.promote.').optional(),
  requestTime: time('When the operator first saw them.').optional(),
  reason: text('Why it was refused, in one word.').optional(),
  message: text('Why it was refused, or what it has done.').optional(),
  time: time('When the replica was promoted.').optional(),
  revision: integer("The source's last revision that the cluster has.").optional(),
  isForced: flag('Whether it was promoted without its source.').optional(),
});

const replicaStatus = reported('Present in a cluster that is or was a replica, or should be one.', {
  clusterID: text('The cluster that this is about.'),
  role: openEnum('A Primary has never been a replica.', [
    'Replica',
    'Promoting',
    'Promoted',
    'Primary',
  ]),
  sourceClusterID: text('ID of the source, in hexadecimal.').optional(),
  revision: integer('The last revision that has arrived.').optional(),
  sourceRevision: integer("The source's revision, as the follower last saw it.").optional(),
  lagSeconds: integer(
    'Changes of the source that are older than this have arrived. These figures are refreshed about once a minute.',
  ).optional(),
  verifiedRevision: integer('The last revision at which both sides had equal hashes.').optional(),
  verifiedTime: time('When they were compared.').optional(),
  stop: reported('Present once the replica can no longer become equal.', {
    reason: text('Gap, OtherHistory, WrongHash or TooLarge.'),
    message: text('What has happened.'),
  }).optional(),
  promotion: promotion.optional(),
  latePutRevision: integer(
    'The first revision after the promotion at which the former source has taken a write.',
  ).optional(),
});

export type ReplicaSpec = Parsed<typeof replicaSpec>;
export type ReplicaSource = ReplicaSpec['source'];
export type ReplicaStatus = Parsed<typeof replicaStatus>;
export type PromotionStatus = Parsed<typeof promotion>;

export const replicaFields = {
  spec: { replica: replicaSpec.exactOptional() },
  status: { replica: replicaStatus.optional() },
};

type Origins = {
  readonly replica?: object;
  readonly bootstrap?: { readonly adopt?: object } | undefined;
};

export const replicaOrTakeoverRule: Rule<Origins> = {
  rule: '!(has(self.replica) && has(self.bootstrap) && has(self.bootstrap.adopt))',
  message: 'give either replica or bootstrap.adopt',
  holds: ({ replica, bootstrap }) => !(replica && bootstrap?.adopt),
};

type WithStatus = {
  readonly status:
    | { readonly clusterID: string; readonly replica?: ReplicaStatus | undefined }
    | undefined;
};

/**
 * Returns `status.replica` if it is about the current cluster ID. A restore or a reseed creates a
 * cluster with another ID, whose role is unknown at first.
 */
export function replicaStatusOf({ status }: WithStatus): ReplicaStatus | undefined {
  return status?.replica?.clusterID === status?.clusterID ? status?.replica : undefined;
}

/** Whether the members last reported that they refuse writes. The spec does not decide this. */
export function isReplica(cluster: WithStatus): boolean {
  const role = replicaStatusOf(cluster)?.role;
  return role === 'Replica' || role === 'Promoting';
}
