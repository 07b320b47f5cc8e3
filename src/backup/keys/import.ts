import { createReadStream } from 'node:fs';
import { join } from 'node:path';
import type { Progress } from '../../base/progress.ts';
import type { Call, Command } from '../../ctl/command.ts';
import { badArguments } from '../../ctl/failure.ts';
import { bytesOf, quoted } from '../../ctl/go-text.ts';
import { nodeDisk } from '../../etcd/io/node-disk.ts';
import { writeChunks } from '../../etcd/snap/snapshot-file.ts';
import { scratchFolder } from '../fetch-snapshot.ts';
import { runUntilStopped } from '../run-until-stopped.ts';
import { ImportedKeys } from './imported-keys.ts';
import { type KeyToImport, readKeys } from './keys-file.ts';

export const importKeys: Command = {
  name: 'import',
  usage: '<file or ->',
  about: 'Puts exported keys into a running cluster',
  details: `Puts the keys of an export into a running cluster, under another prefix if wanted:

  etcd-ts backup import --prefix=/tenants/a/ --to-prefix=/tenants/b/ a.jsonl

A key that has another value there is not touched without --overwrite: nothing is imported then.
Leases are not imported.`,
  flags: [
    { name: 'prefix', type: 'text', about: 'Import only keys with this prefix' },
    { name: 'to-prefix', type: 'text', about: 'Replace the prefix with this one' },
    {
      name: 'overwrite',
      type: 'bool',
      about: 'Overwrite keys that have a different value in the cluster',
    },
    {
      name: 'delete-others',
      type: 'bool',
      about: 'Delete keys of the cluster that have the prefix and are not in the file',
    },
    { name: 'dry-run', type: 'bool', about: 'Only count what would be done' },
    {
      name: 'max-txn-ops',
      type: 'integer',
      initial: '128',
      about: 'Maximum number of changes per transaction',
    },
  ],
  run: runImport,
};

async function runImport(call: Call): Promise<void> {
  const { args, flags, session } = call;
  const [given = '', ...more] = args;
  if (given === '' || more.length > 0) throw badArguments('give one file, or - for the input');
  const operationsMax = flags.number('max-txn-ops');
  if (operationsMax < 1) throw badArguments('--max-txn-ops must be at least 1');
  await runUntilStopped(async (stop, progress) => {
    // The input is read twice: nothing is written until all of it has been validated.
    const path = given === '-' ? await inputAsFile() : given;
    const { header } = await readKeys(createReadStream(path));
    const from = flags.isGiven('prefix') ? bytesOf(flags.text('prefix')) : header.prefix;
    const to = flags.isGiven('to-prefix') ? bytesOf(flags.text('to-prefix')) : from;
    const connection = await session.connect();
    const keys = (what: string): AsyncIterable<KeyToImport> =>
      keysOf(path, { from, to, stop, progress, what });
    const imported = new ImportedKeys(connection, { operationsMax, stop });
    const plan = await imported.compare(keys('comparing'));
    const others = flags.isOn('delete-others') ? await imported.countOthers(to) : 0;
    const { created, changed, same, leased, firstChanged } = plan;
    const isRefused = changed > 0 && !flags.isOn('overwrite');
    progress.hide();
    const counts = `${created} new, ${changed} with another value, ${same} the same`;
    if (flags.isOn('dry-run')) {
      const deleted = flags.isOn('delete-others') ? `, ${others} others to delete` : '';
      session.output.lines([`${counts}${deleted}${isRefused ? ': --overwrite is needed' : ''}`]);
      return;
    }
    if (isRefused) {
      const which = `${changed} keys have another value in the cluster, such as`;
      throw new Error(`${which} ${quoted(firstChanged)}: nothing was imported; see --overwrite`);
    }
    await imported.write(keys('importing'), flags.isOn('overwrite'));
    const deleted = flags.isOn('delete-others') ? await imported.deleteOthers(to) : 0;
    progress.hide();
    session.output.lines([`imported: ${counts}, ${deleted} others deleted`]);
    if (leased > 0) session.output.complaint(`${leased} keys had a lease and have none now`);
  });
}

type Reading = {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
  readonly stop: AbortSignal;
  readonly progress: Progress;
  readonly what: string;
};

/** Yields the keys under the prefix, with their target names. */
async function* keysOf(
  path: string,
  { from, to, stop, progress, what }: Reading,
): AsyncGenerator<KeyToImport> {
  progress.begin(what, undefined, 'entries');
  const { keys } = await readKeys(createReadStream(path));
  for await (const one of keys) {
    stop.throwIfAborted();
    if (Buffer.compare(one.key.subarray(0, from.length), from) !== 0) continue;
    const key = Buffer.concat([to, one.key.subarray(from.length)]);
    if (key.length === 0) throw new Error('a key would be empty without its prefix');
    yield { ...one, key };
    progress.advance(1);
  }
}

async function inputAsFile(): Promise<string> {
  const path = join(scratchFolder(), 'input');
  await writeChunks(nodeDisk, path, process.stdin as AsyncIterable<Uint8Array>);
  return path;
}
