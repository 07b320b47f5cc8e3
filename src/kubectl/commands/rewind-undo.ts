/**
 * A rewind gives the keys under a prefix their earlier values again. It first saves the present
 * keys in an undo file. This file chooses that file's name and encryption keys.
 */
import { readdirSync } from 'node:fs';
import { resolve } from 'node:path';
import {
  type Identity,
  identitiesOf,
  identityOf,
  newIdentity,
  recipientsOf,
} from '../../backup/destination/age-keys.ts';
import { encryptionWith } from '../../backup/destination/encryption.ts';
import { mayLackKey } from '../../backup/destination/unencrypted.ts';
import { readEtcdBackup } from '../../operator/api/backup/etcd-backup.ts';
import { readEtcdBackupSchedule } from '../../operator/api/backup/etcd-backup-schedule.ts';
import { hasStatus } from '../../operator/kubernetes-client/kubernetes-client.ts';
import { resources } from '../../operator/kubernetes-client/resources.ts';
import { contentHash } from '../../operator/resources/content-hash.ts';
import { type Cluster, listForCluster, readSecret } from '../cluster.ts';
import type { CommandContext } from '../command.ts';

/**
 * Returns a name such as `undo-main-tenant-a-1f2e3d-1.jsonl` in the current folder. If a rewind of
 * this prefix and cluster is unfinished, its file is used. Otherwise the name gets the next number.
 */
export function defaultUndoPath(
  { flags }: Pick<CommandContext, 'flags'>,
  { name, status }: Cluster,
  isEncrypted: boolean,
): string {
  const [prefix, file] = [flags.text('prefix'), resolve(flags.text('file'))];
  const words = prefix.slice(0, 64).match(/[a-z\d]+/gi) ?? [];
  const hash = contentHash([status.clusterID, prefix || file]).slice(0, 6);
  const stem = `${['undo', name, ...words, hash].join('-')}-`;
  const taken = readdirSync('.').filter((one) => one.startsWith(stem));
  const unfinished = taken.find(
    (one) => taken.includes(`${one}.unfinished`) && resolve(one) !== file,
  );
  const last = Math.max(0, ...taken.map((one) => Number.parseInt(one.slice(stem.length), 10) || 0));
  return unfinished ?? `${stem}${last + 1}.jsonl${isEncrypted ? '.age' : ''}`;
}

/**
 * If the cluster's backups are encrypted, the undo file is encrypted too, to a separate key in a
 * Secret. With the backups' key, an undo would need the private key on this machine, and that key
 * opens the past data of every tenant.
 */
export async function undoEncryption(call: CommandContext, cluster: Cluster) {
  const { flags } = call;
  const given = { flags, session: call };
  const [recipients, identities] = [await recipientsOf(given), await identitiesOf(given)];
  const isUndecided = mayLackKey(given, encryptionWith(recipients, []));
  const needsKey =
    isUndecided && !flags.isOn('dry-run') && (await hasEncryptedBackups(call, cluster));
  const own = needsKey || flags.isGiven('file') ? await undoKey(call, cluster, needsKey) : [];
  const encryptsTo = needsKey ? own.map(({ recipient }) => recipient) : recipients;
  return {
    encryption: encryptionWith(encryptsTo, [...own, ...identities]),
    isUnencrypted: !isUndecided && recipients.length === 0,
  };
}

async function hasEncryptedBackups(call: CommandContext, cluster: Cluster): Promise<boolean> {
  const schedules = await listForCluster(call, cluster, resources.etcdBackupSchedule);
  const backups = await listForCluster(call, cluster, resources.etcdBackup);
  return (
    call.flags.isGiven('identity-secret') ||
    schedules.some((one) => readEtcdBackupSchedule(one).run.encryption !== undefined) ||
    backups.some((one) => readEtcdBackup(one).status?.encrypted === true)
  );
}

/** The Secret has no owner, because an undo file may be needed after its cluster is gone. */
async function undoKey(
  call: CommandContext,
  cluster: Cluster,
  mayCreate: boolean,
): Promise<readonly Identity[]> {
  const { api, namespace, output } = call;
  const name = `${cluster.name}-undo-key`;
  const read = async () => (await readSecret(call, name))['identity']?.toString().trim();
  let text = await read();
  if (text === undefined && !mayCreate) return [];
  if (text === undefined) {
    const data = { identity: btoa(await newIdentity()) };
    const secret = { apiVersion: 'v1', kind: 'Secret', metadata: { namespace, name }, data };
    await api.create(resources.secret, secret).then(
      () => output.complaint(`Created Secret ${name}, whose key encrypts the undo files`),
      (error: unknown) => {
        // Another `kubectl etcd rewind` has created the Secret meanwhile.
        if (!hasStatus(error, 409)) throw error;
      },
    );
    text = await read();
  }
  return [await identityOf({ text: text ?? '', where: `"identity" in Secret ${name}` })];
}
