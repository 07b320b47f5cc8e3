/**
 * `etcd-ts etcdutl`, also run as `etcdutl`. It accepts etcdutl's arguments, and runs the matching
 * commands of `etcd-ts db`.
 */
import { systemClock } from './base/clock.ts';
import { messageWithCauses } from './base/text/error-text.ts';
import { type AnyCommand, type CommandLine, readCommandLine } from './command-line/command-line.ts';
import { helpText, parseErrorText } from './command-line/help.ts';
import { type DbCommand } from './etcd/db/command.ts';
import { locateData } from './etcd/db/database.ts';
import { type DbStreams, runDbCommand } from './etcd/db/db.ts';
import { defragCommand } from './etcd/db/defrag.ts';
import { hashCommand } from './etcd/db/inspect/hash.ts';
import { statusCommand } from './etcd/db/inspect/status.ts';
import { restoreCommand } from './etcd/db/restore/restore-command.ts';
import { DbInUse, DbRefusal, ExitCode } from './etcd/storage/data-dir/refusal.ts';
import { servedEtcdVersion } from './version.ts';

const lockPollMs = 50;

const root: AnyCommand = {
  name: 'etcdutl',
  about: 'Works on snapshot files and on the data of a stopped member',
  flags: [
    {
      name: 'timeout',
      type: 'duration',
      initial: '10s',
      about: 'How long to wait for data that a member is using (0: without end)',
    },
    {
      name: 'write-out',
      short: 'w',
      type: 'text',
      initial: 'simple',
      about: 'Output format (fields, json, simple, table)',
    },
  ],
  commands: [
    {
      name: 'defrag',
      about: "Gives a stopped member's free pages back to the disk",
      flags: [{ name: 'data-dir', type: 'text', about: "The member's data directory (required)" }],
    },
    {
      name: 'hashkv',
      about: 'Prints the hash of all keys with their history',
      usage: '<filename>',
      flags: [{ name: 'rev', type: 'integer', about: 'Last revision to hash (0: the newest)' }],
    },
    { name: 'help', about: 'Prints help for a command', usage: '[command]' },
    {
      name: 'snapshot',
      about: 'Examines and restores snapshot files',
      commands: [
        {
          name: 'restore',
          about: 'Makes the data directory of a new member of etcd-ts from a snapshot',
          usage: '<filename>',
          flags: restoreCommand.flags,
        },
        {
          name: 'status',
          about: 'Prints hash, revision, keys, size and version of a snapshot',
          usage: '<filename>',
        },
      ],
    },
    { name: 'version', about: 'Prints the version' },
  ],
};

/** The commands of etcdutl that are not implemented, each with an alternative. */
const missingCommands = new Map([
  ['completion', 'shell completion is not implemented'],
  [
    'migrate',
    'its data has no schema to migrate. For an older etcd, run "etcdctl downgrade enable" on the ' +
      "running cluster, save a snapshot, and restore it with that etcd's etcdutl",
  ],
]);

/** Returns the exit code. */
export async function runEtcdutl(argv: readonly string[], streams: DbStreams): Promise<number> {
  const read = readCommandLine(root, argv);
  try {
    if (read.kind === 'command') return await run(read, streams);
    const word = argv.find((one) => missingCommands.has(one));
    if (read.isUnknownCommand && word !== undefined) {
      throw new DbRefusal(`etcd-ts has no "${word}": ${missingCommands.get(word)}`);
    }
    streams.err.write(`${parseErrorText(read)}\n`);
    return ExitCode.failed;
  } catch (error) {
    streams.err.write(`Error: ${messageWithCauses(error)}\n`);
    return error instanceof DbRefusal ? error.exitCode : ExitCode.failed;
  }
}

async function run(line: CommandLine, streams: DbStreams): Promise<number> {
  const { path, args, flags, wantsHelp } = line;
  const format = `--write-out=${flags.text('write-out')}`;
  const db = (command: DbCommand, argv: readonly string[], to = streams): Promise<number> =>
    whenFree(flags.number('timeout'), () => runDbCommand(command, argv, to));
  // Restore and defrag print nothing to standard output in etcdutl, and log to standard error.
  const quietly = { out: streams.err, err: streams.err };
  switch (wantsHelp ? undefined : path.at(-1)?.name) {
    case 'status':
      return await db({ ...statusCommand, name: 'snapshot status' }, [format, '--', ...args]);
    case 'restore': {
      const given = restoreCommand.flags.map(({ name }) => `--${name}=${flags.text(name)}`);
      const command = { ...restoreCommand, name: 'snapshot restore' };
      return await db(command, [...given, '--', ...args], quietly);
    }
    case 'hashkv':
      if (args.length !== 1) throw new DbRefusal(`accepts 1 arg(s), received ${args.length}`);
      return await db(hashCommand, [format, `--rev=${flags.text('rev')}`, '--', ...args]);
    case 'defrag': {
      if (!flags.isGiven('data-dir')) throw new DbRefusal('required flag(s) "data-dir" not set');
      const dir = flags.text('data-dir');
      return await defragment(dir, streams, () => db(defragCommand, ['--', dir], quietly));
    }
    case 'version': {
      const api = servedEtcdVersion.split('.').slice(0, 2).join('.');
      streams.out.write(`etcdutl version: ${servedEtcdVersion}\nAPI version: ${api}\n`);
      return 0;
    }
    case 'help':
      return await runEtcdutl([...args, '--help'], streams);
    default:
      streams.out.write(helpText(path));
      return 0;
  }
}

/**
 * An init container may defragment Go etcd's data before the first start of etcd-ts. That must not
 * fail, so the data is left as it is.
 */
async function defragment(
  dir: string,
  { err }: DbStreams,
  defragmentOurs: () => Promise<number>,
): Promise<number> {
  try {
    if ((await locateData(dir)).kind !== 'etcd') return await defragmentOurs();
  } catch (error) {
    throw new DbRefusal(`Failed to defragment etcd data[${dir}] (${messageWithCauses(error)})`);
  }
  err.write(
    `Warning: ${dir} is a data directory of Go etcd and was left as it is; the first start of ` +
      'etcd-ts converts it to a store without free pages\n',
  );
  return 0;
}

/** Repeats `work` while another process uses its data. A timeout of 0 means no limit. */
async function whenFree<T>(timeoutMs: number, work: () => Promise<T>): Promise<T> {
  const endMs = timeoutMs === 0 ? Infinity : systemClock.monotonicMs() + timeoutMs;
  for (;;) {
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof DbInUse) || systemClock.monotonicMs() >= endMs) throw error;
    }
    await systemClock.after(lockPollMs);
  }
}
