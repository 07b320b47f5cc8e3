import { isDeepStrictEqual } from 'node:util';
import type { Flag } from '../../command-line/flag-values.ts';
import { readEtcdBackup, unencryptedAnnotation } from '../../operator/api/backup/etcd-backup.ts';
import { conditionIn, isoSeconds } from '../../operator/api/conditions.ts';
import { resources } from '../../operator/kubernetes-client/resources.ts';
import {
  type Cluster,
  chooseOne,
  findAwakeCluster,
  listForCluster,
  type StoredObject,
} from '../cluster.ts';
import { type Command, type CommandContext, printLine } from '../command.ts';
import { done, failed, follow, inProgress, waitFlags } from '../wait.ts';

export const scheduleFlag: Flag = {
  name: 'schedule',
  type: 'text',
  about: 'The EtcdBackupSchedule, where the cluster has several',
};

/**
 * For each URL scheme of `--to`: the field of an EtcdBackup's `destination` (such as `s3`), the
 * field within it that takes the URL's name (such as `bucket`), and the other fields that flags can
 * set, with their help texts.
 */
const kinds: Readonly<Record<string, readonly [string, string, Record<string, string>]>> = {
  pvc: ['pvc', 'claimName', {}],
  s3: [
    's3',
    'bucket',
    {
      secret: 'Secret with the credentials for --to s3://',
      endpoint: 'URL of an S3-compatible server',
      region: 'Region of the bucket',
    },
  ],
  azblob: [
    'azure',
    'container',
    {
      secret: 'Secret with the credentials for --to azblob://',
      account: 'Name of the Azure storage account',
      endpoint: "URL of the account's Blob service",
    },
  ],
  gs: [
    'gcs',
    'bucket',
    { secret: 'Secret with credentials.json for --to gs://', endpoint: 'URL of Cloud Storage' },
  ],
};
const placeFlags = Object.entries(kinds).flatMap(([scheme, [kind, , fields]]) =>
  Object.entries(fields).map(([field, about]) => {
    return { name: `${kind}-${field}`, type: 'text', about, scheme, field } as const;
  }),
);
const places = 'pvc://CLAIM, s3://BUCKET, azblob://CONTAINER or gs://BUCKET, with any /PREFIX';

export const backup: Command = {
  name: 'backup',
  usage: '[CLUSTER]',
  about: 'Makes a backup now',
  details: `Creates an EtcdBackup with the settings of the cluster's schedule, or else of its
newest completed EtcdBackup, or with the place in --to and only their public keys. It deletes no
older backup.`,
  flags: [
    {
      name: 'name',
      type: 'text',
      about: "Name of the EtcdBackup. Default: the cluster's and the time",
    },
    { name: 'to', type: 'text', about: places },
    { name: 'unencrypted', type: 'bool', about: 'Do not encrypt, even beside encrypted backups' },
    scheduleFlag,
    ...placeFlags,
    ...waitFlags,
  ],
  async run(call) {
    const { api, namespace, flags } = call;
    const cluster = await findAwakeCluster(call);
    const name = flags.text('name') || `${cluster.name}-${nameTimestamp(call)}`;
    const { retention: _, ...settings } = await settingsOf(call, cluster);
    const { apiVersion, kind } = resources.etcdBackup;
    const metadata = { namespace, name };
    const annotations = { [unencryptedAnnotation]: 'true' };
    await api.create(resources.etcdBackup, {
      apiVersion,
      kind,
      metadata: { ...metadata, ...(flags.isOn('unencrypted') && { annotations }) },
      spec: { ...settings, clusterRef: cluster.name },
    });
    printLine(call, `EtcdBackup ${name} is created`);
    await follow(call, cluster, async () => {
      const stored = await api.get(resources.etcdBackup, metadata);
      if (stored === undefined) return failed(`EtcdBackup ${name} was deleted`);
      const { status } = readEtcdBackup(stored);
      const message = conditionIn(status, 'Complete')?.message ?? 'waiting for the operator';
      if (status?.phase !== 'Completed')
        return (status?.phase === 'Failed' ? failed : inProgress)(message);
      const { revision, size, verified, location } = status;
      return done(
        `Saved revision ${revision} (${size}, ${verified ? '' : 'not '}verified) at ${location}`,
      );
    });
  },
};

/** The present time in UTC, in the form `20261228-040506`. */
export function nameTimestamp({ clock }: CommandContext): string {
  return isoSeconds(clock.wallMs()).replace(/[-:Z]/g, '').replace('T', '-');
}

type Settings = NonNullable<StoredObject['spec']>;

async function settingsOf(call: CommandContext, cluster: Cluster): Promise<Settings> {
  const place = givenPlace(call);
  if (call.flags.isOn('unencrypted')) {
    const { encryption: _, ...settings } = place ?? (await usualSettings(call, cluster));
    return settings;
  }
  if (place === undefined) return await usualSettings(call, cluster);
  const encryption = await usualEncryption(call, cluster);
  return encryption === undefined ? place : { ...place, encryption };
}

/**
 * Returns the encryption of the cluster's usual backups. A schedule without encryption is ignored,
 * unless `--schedule` names it.
 */
async function usualEncryption(call: CommandContext, cluster: Cluster): Promise<unknown> {
  const schedules = await listForCluster(call, cluster, resources.etcdBackupSchedule);
  const keysOf = (one: StoredObject): unknown => templateOf(one)['encryption'];
  if (call.flags.isGiven('schedule')) return keysOf(chooseSchedule(call, cluster, schedules));
  if (schedules.length === 0) return (await newestSettings(call, cluster))?.['encryption'];
  const [keys, ...others] = schedules.map(keysOf).filter((one) => one !== undefined);
  if (others.every((one) => isDeepStrictEqual(one, keys))) return keys;
  const names = schedules.map(({ metadata }) => metadata?.name).join(', ');
  throw new Error(
    `the schedules of ${cluster.name} have different public keys: give --schedule with one of ${names}`,
  );
}

function givenPlace({ flags }: CommandContext): Settings | undefined {
  const [, scheme = '', name, prefix] =
    /^(pvc|s3|azblob|gs):\/\/([^/]+)(?:\/(.*))?$/.exec(flags.text('to')) ?? [];
  const given = placeFlags.filter((flag) => flags.isGiven(flag.name));
  const stray = given.find((flag) => flag.scheme !== scheme);
  if (stray !== undefined) {
    const word = stray.scheme === 'azblob' ? 'CONTAINER' : 'BUCKET';
    throw new Error(`--${stray.name} needs --to ${stray.scheme}://${word}`);
  }
  if (!flags.isGiven('to')) return undefined;
  const [kind, nameField] = kinds[scheme] ?? [];
  if (kind === undefined || nameField === undefined) throw new Error(`--to must be ${places}`);
  const values = given.map((flag) => [flag.field, flags.text(flag.name) || undefined] as const);
  const { secret, ...fields } = Object.fromEntries(values);
  if (kind === 'azure' && fields['account'] === undefined) {
    throw new Error('--to azblob://CONTAINER needs --azure-account');
  }
  const place = { [nameField]: name, ...fields };
  return { destination: { [kind]: place, prefix, secretRef: secret && { name: secret } } };
}

async function usualSettings(call: CommandContext, cluster: Cluster): Promise<Settings> {
  const schedules = await listForCluster(call, cluster, resources.etcdBackupSchedule);
  if (schedules.length > 0 || call.flags.isGiven('schedule'))
    return templateOf(chooseSchedule(call, cluster, schedules));
  const newest = await newestSettings(call, cluster);
  if (newest !== undefined) return newest;
  throw new Error(`${cluster.name} has no schedule and no earlier backup: give --to ${places}`);
}

function templateOf({ spec }: StoredObject): Settings {
  return spec?.['template'] as Settings;
}

async function newestSettings(call: CommandContext, cluster: Cluster) {
  const backups = await listForCluster(call, cluster, resources.etcdBackup);
  return backups.findLast((one) => readEtcdBackup(one).status?.phase === 'Completed')?.spec;
}

/** The schedule that `--schedule` names, or the only one. */
export function chooseSchedule(
  { flags }: CommandContext,
  cluster: Cluster,
  schedules: readonly StoredObject[],
): StoredObject {
  const name = flags.isGiven('schedule') ? flags.text('schedule') : undefined;
  return chooseOne(schedules, name, `--schedule: ${cluster.name}`, 'EtcdBackupSchedule');
}
