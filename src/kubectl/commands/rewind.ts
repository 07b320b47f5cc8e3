import { operationsMaxOf } from '../../backup/keys/key-batches.ts';
import { livePages } from '../../backup/keys/key-pages.ts';
import {
  copyOfPages,
  type KeysWork,
  type OldState,
  stateInFile,
} from '../../backup/keys/old-state.ts';
import { rewind as backupRewind } from '../../backup/keys/rewind.ts';
import { rewindPrefix } from '../../backup/keys/rewind-prefix.ts';
import { neighboursFlag } from '../../backup/work/neighbours.ts';
import { runUntilStopped } from '../../backup/work/run-until-stopped.ts';
import { bytesOf } from '../../base/text/go-text.ts';
import { printable } from '../../base/text/printable.ts';
import { hasEtcdError } from '../../client/call-error.ts';
import type { Connection } from '../../client/connection.ts';
import { currentRevision } from '../../client/current-revision.ts';
import { confirm } from '../../command-support/terminal/confirm.ts';
import { isReplica } from '../../operator/api/cluster/replica.ts';
import { type Cluster, findAwakeCluster, kubectlCommand } from '../cluster.ts';
import { type Command, type CommandContext, printLine } from '../command.ts';
import { connectionTo, connectToMembers } from '../members.ts';
import { timeoutFlag } from '../wait.ts';
import { sourceFlags } from './restore-source.ts';
import { exportFromBackups } from './rewind-job.ts';
import { defaultUndoPath, undoEncryption } from './rewind-undo.ts';

/** The same timeout as for `ctl`, which connects through the same tunnels. */
const CONNECT_MS = 20_000;

const points = ['to-revision', 'to-time', 'backup', 'latest', 'file'];
/**
 * These flags choose among backups. With any of them, `--to-revision` is read from the backups, and
 * not from the running cluster.
 */
const selectors = ['schedule', 'cluster-id', 'history'];
/** These flags mean the same as in `etcd-ts backup rewind`. */
const sharedFlags = [
  'prefix',
  neighboursFlag.name,
  'yes',
  'dry-run',
  'quiet-period',
  'max-txn-ops',
  'encrypt-to',
  'recipients-file',
  'unencrypted',
  'identity-file',
];

export const rewind: Command = {
  name: 'rewind',
  usage: '[CLUSTER]',
  about: 'Gives the keys under a prefix the values that they had earlier',
  details: `Takes one prefix back to a revision, a time, an EtcdBackup or an export, while the
cluster serves the others. It shows what will change, asks, and saves an undo file first. Stop the
prefix's clients before. After an interruption, the same command in the same folder finishes it.

A Job reads the backups, so only this prefix reaches your machine. A revision comes from the
cluster itself unless it is compacted.`,
  flags: [
    ...(backupRewind.flags ?? []).filter(({ name }) => sharedFlags.includes(name)),
    ...sourceFlags,
    { name: 'file', type: 'text', about: 'An undo file or another export, or -' },
    {
      name: 'undo-file',
      type: 'text',
      about: 'New file for the keys as they are now. Default: one in this folder',
    },
    { ...timeoutFlag, about: 'How long the Job may take' },
  ],
  async run(call) {
    const { flags, output, namespace, context } = call;
    assertFlags(call);
    const cluster = await findAwakeCluster(call);
    if (isReplica(cluster))
      throw new Error(`${cluster.name} is a replica, and takes no writes: rewind its source`);
    const connection = await connect(call, cluster);
    try {
      const { encryption, isUnencrypted } = await undoEncryption(call, cluster);
      const undoPath = flags.isGiven('undo-file')
        ? flags.text('undo-file')
        : defaultUndoPath(call, cluster, encryption.recipients.length > 0);
      await runUntilStopped(async (stop, progress) => {
        const hiding = (write: (line: string) => void) => (line: string) => {
          progress.hide();
          write(line);
        };
        const print = hiding((line) => printLine(call, line));
        const say = hiding((line) => output.complaint(printable(line)));
        const work = { encryption, stop, progress, print, say };
        const question = printable(
          `In namespace ${namespace} of ${context}: rewind ${cluster.name}?`,
        );
        await rewindPrefix(work, {
          connection,
          prefix: flags.isGiven('prefix') ? bytesOf(flags.text('prefix')) : undefined,
          withNeighbours: flags.isOn(neighboursFlag.name),
          old: oldState(call, cluster, work, connection),
          undoPath: flags.isOn('dry-run') ? undefined : undoPath,
          isUnencrypted,
          confirm: async () => flags.isOn('yes') || (await confirm(question, stop)),
          undoCommand: kubectlCommand(call, 'etcd rewind', cluster.name),
          quietMs: flags.number('quiet-period'),
          operationsMax: operationsMaxOf(flags),
        });
      });
    } finally {
      connection.close();
    }
  },
};

function assertFlags({ flags }: CommandContext): void {
  const isSet = (name: string) => (name === 'latest' ? flags.isOn(name) : flags.isGiven(name));
  if (points.filter(isSet).length !== 1)
    throw new Error('give one of --to-revision, --to-time, --backup, --latest and --file');
  // An empty prefix is often a variable that was not set, and would fetch every tenant's keys.
  if (flags.text('prefix') === '' && (isSet('prefix') || !isSet('file')))
    throw new Error('give --prefix; "kubectl etcd restore" takes the whole cluster back');
  if (isSet('to-revision') && flags.number('to-revision') < 1)
    throw new Error('revisions begin with 1');
  const stray = isSet('file') && selectors.find(isSet);
  if (stray) throw new Error(`--${stray} chooses among backups, and does not go with --file`);
}

async function connect(call: CommandContext, cluster: Cluster): Promise<Connection> {
  const members = await connectToMembers(call, cluster);
  const urls = members.running.filter(({ isReady }) => isReady).map(({ url }) => url);
  if (urls.length === 0) {
    const see = kubectlCommand(call, 'etcd status', cluster.name);
    throw new Error(`no member of ${cluster.name} is ready; see ${see}`);
  }
  const connection = connectionTo(members, urls, CONNECT_MS);
  try {
    await connection.login();
    // Test the connection. The login may have needed no call, and a broken tunnel fails only at the
    // first call.
    await currentRevision(connection, CONNECT_MS);
    return connection;
  } catch (error) {
    connection.close();
    throw members.failures.size > 0 ? new Error([...members.failures.values()].join('; ')) : error;
  }
}

function oldState(
  call: CommandContext,
  cluster: Cluster,
  work: KeysWork,
  connection: Connection,
): OldState {
  const { flags } = call;
  if (flags.isGiven('file')) return stateInFile(work, flags.text('file'));
  const given = [...points, ...selectors].filter((one) => flags.isGiven(one));
  const name = given.map((one) => `--${one}=${flags.text(one)}`).join(' ');
  const fromBackups = () => exportFromBackups(call, cluster, work.stop);
  if (!flags.isGiven('to-revision') || selectors.some((one) => flags.isGiven(one)))
    return { name, open: fromBackups };
  const revision = flags.number('to-revision');
  const pages = livePages(connection, bytesOf(flags.text('prefix')), revision);
  const open = () =>
    copyOfPages(work, pages).catch((error: unknown) => {
      if (!hasEtcdError(error, 'Compacted')) throw error;
      work.say(`Revision ${revision} is compacted, so the keys must come from the backups`);
      return fromBackups();
    });
  return { name, open };
}
