import { bytesOf } from '../../base/text/go-text.ts';
import { inShell } from '../../base/text/in-shell.ts';
import { badArguments } from '../../command-support/failure.ts';
import type { Call, Command } from '../../command-support/session/command.ts';
import { globalFlags, variableOf } from '../../command-support/session/global-flags.ts';
import { confirm } from '../../command-support/terminal/confirm.ts';
import { cloudFlags } from '../cloud/clouds.ts';
import { identityFlags, recipientFlags } from '../destination/encryption.ts';
import { mayLackKey, unencryptedFlag } from '../destination/unencrypted.ts';
import { neighboursFlag } from '../work/neighbours.ts';
import { doWork } from '../work/work.ts';
import { backupPointOf, fromFlags } from './backup-pages.ts';
import { operationsMaxFlag, operationsMaxOf } from './key-batches.ts';
import { stateAtRevision, stateInBackups, stateInFile } from './old-state.ts';
import { pathArgument } from './path-argument.ts';
import { quietMsDefault, rewindPrefix } from './rewind-prefix.ts';

export const rewind: Command = {
  name: 'rewind',
  about: 'Gives the keys under a prefix the values that they had earlier',
  details: `Takes one prefix of a running cluster back to a revision, a backup or an export:

  etcd-ts backup rewind --prefix=/tenants/a/ --to-revision=88121 --undo-file=undo.jsonl
  etcd-ts backup rewind --prefix=/tenants/a/ --from=/backups/main/ --to-time=2026-12-23T13:00:00Z \\
    --undo-file=undo.jsonl

It shows what will change, and asks. The old values are written as new revisions, in batches, so
stop the prefix's clients first. Keys with a lease are skipped. After an interruption, the same
command finishes it. "rewind --file=undo.jsonl" undoes it.`,
  flags: [
    { name: 'prefix', type: 'text', about: "Rewind keys with this prefix (default: the file's)" },
    neighboursFlag,
    { name: 'all', type: 'bool', about: 'Rewind the whole store' },
    { name: 'file', type: 'text', about: 'Read the keys from this export: a file, a URL or -' },
    ...fromFlags,
    { name: 'undo-file', type: 'text', about: 'New file for the keys as they are now' },
    { name: 'yes', short: 'y', type: 'bool', about: 'Do not ask' },
    { name: 'dry-run', type: 'bool', about: 'Only show and check what would change' },
    {
      name: 'quiet-period',
      type: 'duration',
      initial: `${quietMsDefault}ms`,
      about: 'Refuse if another client writes to the prefix within this time',
    },
    operationsMaxFlag,
    ...recipientFlags,
    unencryptedFlag,
    ...identityFlags,
    ...cloudFlags,
  ],
  run: runRewind,
};

async function runRewind(call: Call): Promise<void> {
  const { flags, session } = call;
  assertFlags(call);
  const operationsMax = operationsMaxOf(flags);
  const point = await backupPointOf(call, 'to-revision');
  const file = flags.isGiven('file')
    ? await pathArgument({ ...call, args: [flags.text('file')] }, 'input')
    : undefined;
  const prefix = bytesOf(flags.text('prefix'));
  await doWork(call, point?.store, async (work) => {
    const connection = await session.connect();
    const oldState = () => {
      if (file !== undefined) return stateInFile(work, file);
      if (point !== undefined) return stateInBackups({ ...work, ...point }, point.wanted, prefix);
      return stateAtRevision(work, connection, prefix, flags.number('to-revision'));
    };
    await rewindPrefix(work, {
      connection,
      prefix: flags.isOn('all') || flags.isGiven('prefix') ? prefix : undefined,
      withNeighbours: flags.isOn(neighboursFlag.name),
      old: oldState(),
      undoPath: flags.isOn('dry-run') ? undefined : flags.text('undo-file'),
      isUnencrypted: !mayLackKey(call, work.encryption),
      confirm: async () => flags.isOn('yes') || (await confirm('Rewind?', work.stop)),
      undoCommand: undoCommandOf(call),
      quietMs: flags.number('quiet-period'),
      operationsMax,
    });
  });
}

/**
 * The flags that the undo command repeats, to reach the same cluster and open its file. None of
 * them holds a secret.
 */
const repeatedFlags = [
  'endpoints',
  'discovery-srv',
  'discovery-srv-name',
  'cacert',
  'cert',
  'key',
  'insecure-discovery',
  'insecure-skip-tls-verify',
  'insecure-transport',
  'identity-file',
  'max-txn-ops',
  'max-request-bytes',
];

function undoCommandOf({ flags, session }: Call): string {
  // Leave out flags that are set in the environment, because giving both the flag and its variable
  // is refused.
  const inherited = globalFlags.filter((flag) => session.environment[variableOf(flag)]);
  const typed = (name: string) =>
    inherited.some((flag) => flag.name === name) ? [] : flags.typed(name);
  const words = repeatedFlags.flatMap((name) =>
    typed(name).map((text) => `--${name}=${inShell(text)}`),
  );
  // The password is left out, and the undo command asks for it.
  const user = typed('user').at(-1)?.split(':')[0];
  if (user !== undefined) words.push(`--user=${inShell(user)}`);
  if (flags.isOn('all')) words.push('--all');
  return ['etcd-ts backup rewind', ...words].join(' ');
}

function assertFlags({ args, flags }: Call): void {
  if (args.length > 0) throw badArguments('rewind takes only flags: give an export with --file');
  const [hasPrefix, hasFile] = [flags.isGiven('prefix'), flags.isGiven('file')];
  // An empty prefix is often a variable that was not set.
  if (hasPrefix && flags.text('prefix') === '') {
    throw badArguments('--prefix is empty: --all rewinds the whole store');
  }
  if (hasPrefix && flags.isOn('all')) throw badArguments('give either --prefix or --all');
  if (!hasPrefix && !hasFile && !flags.isOn('all')) throw badArguments('give --prefix, or --all');
  const hasPoint = flags.isGiven('from') || flags.isGiven('to-revision');
  if (hasFile === hasPoint && !(flags.isGiven('to-time') && !hasFile)) {
    throw badArguments('give one of --to-revision, --from and --file');
  }
  if (flags.isGiven('to-revision') && flags.number('to-revision') < 1) {
    throw badArguments('revisions begin with 1');
  }
  if (!flags.isGiven('undo-file') && !flags.isOn('dry-run')) {
    throw badArguments('give --undo-file, for the keys as they are now');
  }
}
