/**
 * The schema of a takeover, which migrates an etcd that another StatefulSet runs to the operator
 * (`spec.bootstrap.adopt`). That StatefulSet's members are the old members.
 */

import type { V1ServiceSpec } from '@kubernetes/client-node';
import { backupRunFields } from '../backup/backup-run.ts';
import {
  anyObject,
  blankable,
  flag,
  name,
  object,
  openEnum,
  type Parsed,
  reported,
  secretKeyRef,
  secretRef,
  text,
  texts,
  time,
} from '../schema.ts';

export type SecretKey = { readonly name: string; readonly key: string };
export type Labels = Readonly<Record<string, string>>;

export type OldPortTls = {
  /** The CAs that the old members and their clients trust, as PEM. */
  readonly caBundle: string;
  /** The names and addresses in the old certificate. */
  readonly hosts: readonly string[];
  /** One name for which the old certificate is valid. */
  readonly serverName: string;
  readonly clientCertAuth: boolean;
  readonly commonName?: string | undefined;
};

export type OldService = {
  readonly name: string;
  readonly annotations: Labels;
  readonly spec: V1ServiceSpec;
};

/**
 * The record of the old StatefulSet: everything that a confirmed takeover relies on and may touch.
 * It is kept in the status, because the old objects change and are deleted. It names Secrets, but
 * holds no secret values.
 */
export type Source = {
  readonly name: string;
  readonly uid: string;
  readonly chart: 'Bitnami' | 'kamaji-etcd' | 'plain';
  readonly release?: string | undefined;
  /** The chart's upgrade hook: a Job that would remove all members that the chart does not know. */
  readonly hookJob?: string | undefined;
  readonly container: string;
  readonly selector: Labels;
  readonly updateStrategy: object;
  readonly headless: string;
  readonly services: readonly OldService[];
  /**
   * The old members, by ordinal. `claimUid` names the claim on which the member was last healthy.
   */
  readonly members: readonly {
    readonly id: string;
    readonly peerUrl: string;
    readonly claimUid?: string;
  }[];
  /**
   * Every member had applied this Raft index. A server that reports a lower index belongs to
   * another cluster.
   */
  readonly raftIndex: number;
  /** The directories of the first pod. */
  readonly dataDir: string;
  readonly walDir?: string | undefined;
  readonly options: readonly string[];
  readonly pod: object;
  readonly volume: {
    readonly size: string;
    readonly className?: string | undefined;
    /**
     * The volume size in the manifest at the confirmation. If the manifest later names another
     * size, that size takes precedence, even if it is smaller.
     */
    readonly confirmedSize?: string;
  };
  readonly tls: Readonly<Partial<Record<'peer' | 'client', OldPortTls | undefined>>>;
  /** The certificate with which the operator calls the old members. */
  readonly login?: { readonly certificate: SecretKey; readonly key: SecretKey } | undefined;
  /** The Secrets that the operator makes, by name and key, and where each value comes from. */
  readonly copies: Readonly<Record<string, Readonly<Record<string, SecretKey>>>>;
};

const { destination, encryption, serviceAccountName } = backupRunFields;

export const adopt = object(
  'Take over the etcd of a StatefulSet. Needs rbac.takeover in the chart.',
  {
    statefulSetRef: object('The StatefulSet, in this namespace.', { name: name('Its name.') }),
    confirm: blankable(
      text(
        'The ID of its cluster. Without it, status.takeover shows the plan and nothing changes.',
        {
          maxLength: 16,
          pattern: /^[0-9a-f]{0,16}$/,
          expected: 'the cluster ID in status.takeover.clusterID, in quotes',
        },
      ),
    ),
    rootPasswordSecretRef: secretKeyRef(
      "root's password. Default: where the chart keeps it.",
      'password',
    ).optional(),
    clientSecretRef: secretRef(
      'A client certificate (tls.crt, tls.key) for the old members. Default: that of the chart.',
    ).optional(),
    backup: object('Make and verify a backup before the first member joins.', {
      destination,
      encryption,
      serviceAccountName,
    }).optional(),
    giveBack: flag(
      'Give the cluster back to the StatefulSet, with all writes. Cannot be undone.',
    ).optional(),
    finish: flag(
      'Once the StatefulSet is deleted, let the cluster version rise. Cannot be undone.',
    ).optional(),
  },
);

const takeover = reported('The plan and the progress of spec.bootstrap.adopt.', {
  phase: openEnum('Its phase.', [
    'Planned',
    'Joining',
    'Retiring',
    'Held',
    'Finished',
    'GivingBack',
    'Leaving',
    'GivenBack',
  ]),
  since: time('When the phase began.'),
  clusterID: text('ID of the cluster that was found, in hexadecimal.'),
  found: texts('What was found.'),
  carriedOver: texts('The settings that the new members get, unless the spec says otherwise.'),
  carriedSpec: anyObject<object>(
    'Until the confirmation: those settings as fields of the spec.',
  ).optional(),
  dropped: texts('The settings that they do not get.'),
  steps: texts('What happens after the confirmation.'),
  obstacles: texts('What prevents the takeover, each with its remedy.'),
  whatNext: texts('The commands for you to run next.'),
  anchorUID: text(
    'UID of the ConfigMap that co-owns the members while a rollback is possible.',
  ).optional(),
  source: anyObject<Source>('The record that the operator works from, once confirmed.').optional(),
});

export type TakeoverStatus = Omit<Parsed<typeof takeover>, 'source'> & {
  readonly source?: Source | undefined;
};
export type Phase = TakeoverStatus['phase'];

/** `adopt` is a field of `spec.bootstrap`, which the feature `restore` puts together. */
export const takeoverFields = { spec: {}, status: { takeover: takeover.optional() } };
