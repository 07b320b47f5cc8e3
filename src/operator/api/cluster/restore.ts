import * as z from 'zod';
import { type BackupDestination, backupDestination } from '../backup/backup-destination.ts';
import {
  type BackupPodSettings,
  podSettingFields,
  podSettingsOf,
} from '../backup/backup-pod-settings.ts';
import {
  anyObject,
  blankable,
  duration,
  flag,
  integer,
  localOnly,
  name,
  object,
  omitUndefined,
  type Parsed,
  type Rule,
  reported,
  secretKeyRef,
  text,
  texts,
  toMs,
  withRules,
} from '../schema.ts';
import type { ReplicaSource } from './replica.ts';
import { adopt } from './takeover.ts';

/** Where a cluster's data is taken from. */
export type RestoreSource = {
  readonly place: BackupDestination | LocalFolder | NamedBackup | SeedPlace;
  /** A name from `etcd-ts backup list`; if undefined, the restore point chooses the backup. */
  readonly name: string | undefined;
  /**
   * Which history to restore, and how far to replay its changes. A history is one unbroken sequence
   * of revisions in the backups, and every restore begins a new one.
   */
  readonly point?: RestorePoint;
  /** Only the keys with this prefix are restored. An in-place restore never has a prefix. */
  readonly keyPrefix?: string;
  /** The private key of an encrypted backup: a key of a Secret, or a file for `etcd-ts up`. */
  readonly identity?: { readonly name: string; readonly key: string } | { readonly path: string };
  /**
   * Each reconcile pass takes the missing settings from the EtcdBackup
   * (features/restore/named-backups.ts).
   */
  readonly pod?: BackupPodSettings;
  readonly timeoutSeconds?: number;
  /**
   * Set by the operator. A restore adds a large number to the revision (the bump), and counts from
   * at least this revision.
   */
  readonly bumpFrom?: number;
  /** Set by the operator if the cluster has the annotation `start-empty` (see below). */
  readonly allowsEmpty?: true;
};

/**
 * Set to the EtcdCluster's UID, this annotation lets a new cluster start without data. It is needed
 * if the backup destination of the cluster's restore is empty, or if the namespace has EtcdBackups
 * of an earlier cluster of the same name.
 */
export const startEmptyAnnotation = 'etcd-ts.dev/start-empty';
/**
 * With this value of the annotation, a new cluster never waits because of such EtcdBackups. The
 * value does not affect a restore.
 */
export const startEmptyAlways = 'always';

/**
 * At most one of `toRevision`, `toTime` and `latest` is set. `takesLatest` decides what happens if
 * none is.
 */
type RestorePoint = {
  readonly toRevision?: number;
  readonly toTime?: string;
  readonly latest?: true;
  /**
   * `clusterID` and `history` select among the clusters and histories that the destination holds.
   */
  readonly clusterID?: string;
  readonly history?: string;
};

/**
 * The cluster that a replica cluster is a live copy of. A replica's first copy (its seed) is loaded
 * in the same way as a backup, except that the revision is not bumped.
 */
export type SeedPlace = {
  readonly source: ReplicaSource;
  /** If an existing replica is seeded again, the ID of the cluster that is stopped and replaced. */
  readonly replaces?: string;
  /**
   * Set if the manifest does not enable authentication, so that the operator would have no login.
   */
  readonly isOpen?: true;
};

export function seedOf(from: RestoreSource | undefined): SeedPlace | undefined {
  return from !== undefined && 'source' in from.place ? from.place : undefined;
}

/** A folder for `etcd-ts up`, which has no volume claims. */
export type LocalFolder = { readonly path: string };

/**
 * A reference to an EtcdBackup in the same namespace. Each pass resolves it to a location
 * (features/restore/named-backups.ts); `why` explains an unresolved reference.
 */
export type NamedBackup = { readonly backupRef: string; readonly why: string };

/**
 * `spec.restore`: an in-place restore. It names the cluster to replace, and the restored cluster
 * gets a new id, so applying the manifest again never restores twice.
 */
export type RestoreSpec = RestoreSource & {
  /** The `status.clusterID` of the cluster to replace. */
  readonly replaces: string;
};

export type RestoringStatus = Parsed<typeof restoring>;

const timePattern = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/;
const namePattern = /^[A-Za-z0-9][A-Za-z0-9._-]*$/;
const idPattern = /^[0-9a-f]{1,16}$/;
const historyPattern = /^[0-9a-f]{8}$/;
/** The prefix is passed as a command-line argument, which cannot contain a NUL. */
const keyPrefixPattern = '^[^\\x00-\\x1f]+$';
const timeoutHoursDefault = 2;

/**
 * The time limit for the trial restore, which tests the backup in temporary space. The real restore
 * gets the same time again.
 */
export function restoreTimeoutSeconds({ timeoutSeconds }: RestoreSource): number {
  return timeoutSeconds ?? timeoutHoursDefault * 3_600;
}

/**
 * Returns the field that requested an in-place restore, for messages, and the patch that withdraws
 * the request.
 */
export function restoreRequest(from: RestoreSource | undefined) {
  return seedOf(from)
    ? { field: 'spec.replica.reseeds', withdrawn: { replica: { reseeds: null } } }
    : { field: 'spec.restore', withdrawn: { restore: null } };
}

/**
 * Whether all stored changes are restored, which is the default unless one snapshot is named. The
 * parser does not fill in that default, because that would change `restoreHash`, which workloads
 * (StatefulSets) have stored.
 */
export function takesLatest({ place, name, point }: RestoreSource): boolean {
  if (replaysChanges(point)) return point.latest === true;
  return name === undefined && ('place' in place || 'path' in place);
}

function replaysChanges(point: RestorePoint | undefined): point is RestorePoint {
  return (point?.toRevision ?? point?.toTime ?? point?.latest) !== undefined;
}

/** Names a source in a message: `backup NAME at revision 7`. */
export function describeSource(source: RestoreSource): string {
  const { place, name, point } = source;
  if ('source' in place) return `a copy of ${place.source.endpoints.join(', ')}`;
  const backup = name === undefined ? 'the backup' : `backup ${name}`;
  if (takesLatest(source)) return `${backup} with all later changes`;
  if (!replaysChanges(point)) return backup;
  return `${backup} at ${point.toTime ?? `revision ${point.toRevision}`}`;
}

const clusterId = { pattern: idPattern, expected: 'a hexadecimal cluster ID, in quotes' };
const timeExpected = 'a time with a zone: 2026-12-23T13:00:00Z';

function sourceFields(nameDefault: string, aboutKeys: string) {
  return z.object({
    backupRef: object('An EtcdBackup in this namespace, instead of destination and name.', {
      name: name('Name of the EtcdBackup.'),
    }).optional(),
    destination: backupDestination('Where the backups are.').optional(),
    path: localOnly(blankable(text('A folder with backups.'))),
    name: text(`Name of a backup, as "etcd-ts backup list" shows it. ${nameDefault}`, {
      maxLength: 253,
      pattern: namePattern,
      expected: 'the name of a backup, as "etcd-ts backup list" shows it',
    }).optional(),
    toRevision: integer('Restore the keys as they were at this revision.', {
      minimum: 1,
      maximum: Number.MAX_SAFE_INTEGER,
    }).optional(),
    toTime: text('Restore the keys as they were at this time. Needs a continuous backup.', {
      maxLength: 40,
      pattern: timePattern,
      expected: timeExpected,
    })
      .refine((time) => !Number.isNaN(Date.parse(time)), `must be ${timeExpected}`)
      .meta({ format: 'date-time' })
      .optional(),
    latest: flag(
      'Restore every change that was stored, at the end of the line of histories.',
    ).optional(),
    clusterID: text(
      'The cluster whose data is restored (--cluster-id). Default: that of the named backup ' +
        'or history, else the one being replaced, else the last of the only line at the destination.',
      { maxLength: 16, ...clusterId },
    ).optional(),
    history: text('The history to restore (--history), as "etcd-ts backup list" shows it.', {
      maxLength: 8,
      pattern: historyPattern,
      expected: 'eight hexadecimal digits, in quotes',
    }).optional(),
    // The prefix is wrapped in an object on purpose. kubectl and the API server drop a null, so an
    // optional string that was left blank would restore the keys of every tenant. Here a blank
    // leaves an object without its required field, which is refused.
    keys: object(aboutKeys, {
      prefix: text('The start of the keys, such as /tenant-a/.', {
        maxLength: 256,
        pattern: keyPrefixPattern,
        expected: 'the start of some keys, on one line: /tenant-a/',
      }),
    }).optional(),
    identitySecretRef: secretKeyRef(
      'The age private key of an encrypted backup.',
      'identity',
    ).optional(),
    identityFile: localOnly(blankable(text('A file with that key.'))),
    timeout: duration(
      `Time for the trial, and again for the restore. Default: ${timeoutHoursDefault}h.`,
    ).optional(),
    ...podSettingFields(
      ' Default: that of the EtcdBackup.',
      'Ignored: a restore runs with the pod context of the members.',
    ),
  });
}

type Source = Parsed<ReturnType<typeof sourceFields>>;

const pointCount = ['has(self.toRevision)', 'has(self.toTime)', 'has(self.latest) && self.latest']
  .map((isSet) => `(${isSet} ? 1 : 0)`)
  .join(' + ');
const count = (...values: readonly unknown[]): number => values.filter(Boolean).length;

const sourceRules: readonly Rule<Source>[] = [
  {
    rule: `${pointCount} <= 1`,
    message: 'give only one of toRevision, toTime and latest',
    holds: (self) => count(self.toRevision, self.toTime, self.latest) <= 1,
  },
  {
    rule: 'has(self.backupRef) != has(self.destination)',
    message: 'give either destination or backupRef or, for etcd-ts up, path',
    holds: (self) => count(self.backupRef, self.destination, self.path) === 1,
  },
  {
    rule: '!(has(self.backupRef) && has(self.name))',
    message: 'name goes with destination: an EtcdBackup already names its backup',
    holds: (self) => count(self.backupRef, self.name) < 2,
  },
];

const initialSource = sourceFields(
  'Without it and without a restore point, latest applies.',
  'Restore only the live keys with one prefix and their leases, and none of the users. If the ' +
    'backup has authentication on, spec.auth.enabled must be true.',
);

const origins = object('The initial data of a new cluster. Has no effect once it has formed.', {
  restore: withRules(initialSource, ...sourceRules)
    .describe(
      'Begin with the data of a backup. A member that loses its volume later gets its data ' +
        'from the others, never from here.',
    )
    .transform(sourceOf)
    .optional(),
  adopt: adopt.optional(),
});

const bootstrap = withRules(origins, {
  rule: '!(has(self.restore) && has(self.adopt))',
  message: 'give either restore or adopt',
  holds: (self) => !(self.restore && self.adopt),
}).transform((written) =>
  (written.restore ?? written.adopt) ? omitUndefined(written) : undefined,
);

const inPlace = object(
  'Restores this cluster from a backup, once: the restored cluster has another ID, so this may ' +
    'stay in the manifest. A trial restore runs before any member stops, and the old volumes are kept.',
  {
    replaces: text(
      'status.clusterID of the cluster to replace. A cluster with another ID is unaffected.',
      {
        pattern: idPattern,
        expected: 'the id of the cluster to replace, in quotes, as status.clusterID has it',
      },
    ),
    ...sourceFields(
      'Required with destination, unless toRevision, toTime or latest is set.',
      'Refused here: only spec.bootstrap.restore takes a prefix.',
    ).shape,
  },
);

const namedRule: Rule<Source> = {
  rule: `has(self.backupRef) || has(self.name) || ${pointCount} > 0`,
  message:
    'name must name one backup unless toRevision, toTime or latest is set: the newest may be ' +
    'from after the accident',
  holds: (self) => count(self.backupRef, self.name, self.toRevision, self.toTime, self.latest) > 0,
};

/**
 * The schema has `keys` only so that this rule can refuse it. The API server would drop an unknown
 * field, and the keys of every tenant would be restored.
 */
const wholeRule: Rule<Source> = {
  rule: '!has(self.keys)',
  message:
    'keys is only for a new cluster, in spec.bootstrap.restore: a restore in place replaces all keys',
  holds: (self) => self.keys === undefined,
};

const restoring = reported('Present during an in-place restore, once its trial has passed.', {
  replaces: text('ID of the cluster that is being replaced.'),
  source: anyObject<RestoreSource>('The backup that passed the trial.'),
  voters: texts(
    'The voters of the old cluster. The first new member takes one of these names.',
  ).exactOptional(),
  mayHaveServed: flag(
    'Set once the new cluster has run, after which there is no way back.',
  ).exactOptional(),
});

/**
 * A user sets this annotation to `status.revisionDroppedFrom`, to acknowledge that the revision
 * went back.
 */
export const acceptRevisionDropAnnotation = 'etcd-ts.dev/accept-revision-drop';

export const restoreFields = {
  spec: {
    bootstrap: bootstrap.optional(),
    restore: withRules(inPlace, ...sourceRules, namedRule, wholeRule)
      .transform(restoreOf)
      .exactOptional(),
  },
  status: {
    highestRevision: integer(
      'The highest revision that was seen of this cluster ID. A lower one means lost writes.',
    ).exactOptional(),
    revisionDroppedFrom: integer('Its value at a drop that is not acknowledged.').exactOptional(),
    restoring: restoring.optional(),
    restored: reported('The backup that the cluster was restored from.', {
      backup: text('Its location; absent if it was not observed.').exactOptional(),
      savedAt: text('When it was saved.').exactOptional(),
      history: text('The history that it belongs to.').exactOptional(),
      warning: text(
        'Set if the restore point may be earlier than requested, or passwords or revisions need attention.',
      ).exactOptional(),
      later: reported('A history with later data, if the newest data of another was restored.', {
        history: text('Its ID.'),
        clusterID: text('ID of its cluster, in hexadecimal.'),
        revision: integer('Its last stored revision at the time of the restore.'),
      }).exactOptional(),
      revision: integer('The revision that was restored.').exactOptional(),
      bumpedRevision: integer('The revision at which the restored cluster began.').exactOptional(),
      keys: integer('How many keys were restored.').exactOptional(),
      clusterID: text('ID of the restored cluster, in hexadecimal.'),
    }).exactOptional(),
  },
};

function sourceOf(written: Source): RestoreSource {
  const { backupRef, destination, path = '', toRevision, toTime, clusterID, history } = written;
  const { identitySecretRef, identityFile, keys, timeout } = written;
  const named = backupRef && { backupRef: backupRef.name, why: 'it was not looked up yet' };
  const latest = written.latest === true ? true : undefined;
  const point = omitUndefined({ toRevision, toTime, latest, clusterID, history } as const);
  return {
    place: named ?? destination ?? { path },
    name: written.name?.replace(/\.(snapshot(\.zst\.age)?|json)$/, ''),
    ...omitUndefined({
      point: Object.keys(point).length === 0 ? undefined : point,
      keyPrefix: keys?.prefix,
      identity: identitySecretRef ?? (identityFile ? { path: identityFile } : undefined),
      pod: podSettingsOf(written),
      timeoutSeconds: timeout ? Math.max(1, Math.floor(toMs(timeout) / 1_000)) : undefined,
    }),
  };
}

function restoreOf(written: Parsed<typeof inPlace>): RestoreSpec {
  const restore = { ...sourceOf(written), replaces: written.replaces.replace(/^0+(?=.)/, '') };
  if ((written.name ?? written.backupRef ?? written.history) !== undefined) return restore;
  // Default to the backups of the cluster that is replaced, because every earlier restore left
  // another cluster's history at the destination.
  return { ...restore, point: { clusterID: restore.replaces, ...restore.point } };
}
