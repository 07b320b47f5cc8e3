import type { Progress } from '../../base/progress.ts';
import { bytesOf, quoted } from '../../base/text/go-text.ts';
import { plural } from '../../base/text/plural.ts';
import { badArguments } from '../../command-support/failure.ts';
import type { Call, Command } from '../../command-support/session/command.ts';
import { cloudFlags } from '../cloud/clouds.ts';
import { encryptionOf, identityFlags } from '../destination/encryption.ts';
import { neighboursFlag } from '../work/neighbours.ts';
import { runUntilStopped } from '../work/run-until-stopped.ts';
import { ChosenKeys } from './chosen-keys.ts';
import { type ImportInput, importInput } from './import-input.ts';
import { ImportedKeys } from './imported-keys.ts';
import { operationsMaxFlag, operationsMaxOf } from './key-batches.ts';
import { type KeyToImport, readKeys } from './keys-file.ts';
import { pathArgument } from './path-argument.ts';

export const importKeys: Command = {
  name: 'import',
  usage: '<file, URL or ->',
  about: 'Puts exported keys into a running cluster',
  details: `Puts the keys of an export into a running cluster, under another prefix if wanted:

  etcd-ts backup import --prefix=/tenants/a/ --to-prefix=/tenants/b/ a.jsonl

A key that has another value there is not touched without --overwrite: nothing is imported then.
A key that had a lease gets a new one with the same TTL. If the file lacks that TTL, the key is left
out, unless --lease-ttl gives one. An encrypted export needs --identity-file.

For keys that clients watch, "restore --key-prefix" moves them and "rewind" takes them back.`,
  flags: [
    { name: 'prefix', type: 'text', about: 'Import only keys with this prefix' },
    { name: 'to-prefix', type: 'text', about: 'Replace the prefix with this one' },
    neighboursFlag,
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
    { name: 'lease-ttl', type: 'duration', about: 'TTL for the leases of which the file has none' },
    { name: 'dry-run', type: 'bool', about: 'Only count what would be done' },
    operationsMaxFlag,
    ...identityFlags,
    ...cloudFlags,
  ],
  run: runImport,
};

async function runImport(call: Call): Promise<void> {
  const path = await pathArgument(call, 'input');
  const operationsMax = operationsMaxOf(call.flags);
  if (call.flags.isGiven('lease-ttl') && call.flags.number('lease-ttl') < 1_000) {
    throw badArguments('--lease-ttl must be at least one second');
  }
  const encryption = await encryptionOf(call);
  await runUntilStopped(async (stop, progress) => {
    const input = await importInput(path, encryption, stop);
    try {
      await importFrom(input, call, { operationsMax, stop }, progress);
    } finally {
      await input.close();
    }
  });
}

/** The input is read twice: nothing is written until all of it has been validated. */
async function importFrom(
  input: ImportInput,
  { flags, session }: Call,
  { operationsMax, stop }: { readonly operationsMax: number; readonly stop: AbortSignal },
  progress: Progress,
): Promise<void> {
  const { header } = await readKeys(input.read());
  const [from, to] = ['prefix', 'to-prefix'].map((name) =>
    flags.isGiven(name) ? bytesOf(flags.text(name)) : undefined,
  );
  const withNeighbours = flags.isOn(neighboursFlag.name);
  const chosen = new ChosenKeys({ exported: header.prefix, from, to, withNeighbours });
  const keys = async function* (what: string): AsyncGenerator<KeyToImport> {
    progress.begin(what, undefined, 'entries');
    for await (const one of (await readKeys(input.read())).keys) {
      stop.throwIfAborted();
      yield one;
      progress.advance(1);
    }
  };
  const leaseTtlSeconds = Math.ceil(flags.number('lease-ttl') / 1_000);
  const settings = { operationsMax, leaseTtlSeconds, stop };
  const connection = await session.connect();
  const imported = new ImportedKeys(connection, settings);
  const plan = await imported.compare(chosen.of(keys('comparing')));
  const others = flags.isOn('delete-others') ? await imported.countOthers(chosen.to) : 0;
  const { created, changed, same, leased, leftOut, firstChanged, firstLeftOut } = plan;
  const isRefused = changed > 0 && !flags.isOn('overwrite');
  progress.hide();
  if (chosen.leftOutWords !== undefined) session.output.complaint(chosen.leftOutWords);
  if (leftOut > 0) {
    const which = `${plural(leftOut, 'key')} with a lease of unknown TTL`;
    session.output.complaint(
      `leaving out ${which}, such as ${quoted(firstLeftOut)}: see --lease-ttl`,
    );
  }
  chosen.assertMayDelete(others);
  if (others > 0) await chosen.neighboursInCluster.noteCluster(connection, 0);
  if (created + changed > 0 && imported.revision < header.revision) {
    session.output.complaint(lowerRevisionWarning(imported.revision, header.revision));
  }
  const counts = `${created} new, ${changed} with another value, ${same} the same`;
  if (flags.isOn('dry-run')) {
    const deleted = flags.isOn('delete-others') ? `, ${plural(others, 'other')} to delete` : '';
    session.output.lines([`${counts}${deleted}${isRefused ? ': --overwrite is needed' : ''}`]);
    return;
  }
  if (isRefused) {
    const which = `${plural(changed, 'key has', 'keys have')} another value in the cluster`;
    throw new Error(
      `${which}, such as ${quoted(firstChanged)}: nothing was imported; see --overwrite`,
    );
  }
  await imported.write(chosen.of(keys('importing')), flags.isOn('overwrite'));
  // Delete even if the count was 0, because another client may have written keys since.
  const deletes = flags.isOn('delete-others') && chosen.coversPrefix;
  const deleted = deletes ? await imported.deleteOthers(chosen.to) : 0;
  progress.hide();
  session.output.lines([`imported: ${counts}, ${plural(deleted, 'other')} deleted`]);
  if (leased > 0) {
    const which = plural(
      leased,
      'key has a new lease, and expires',
      'keys have new leases, and expire',
    );
    session.output.complaint(`${which} unless a client takes over`);
  }
}

function lowerRevisionWarning(own: number, exported: number): string {
  return `Warning: the cluster's revision ${own} is below the export's ${exported}. Watches that \
resume from the old cluster's revision will stay silent, so restart every client of these keys.
To move keys that clients watch, use "etcd-ts backup restore --key-prefix", which raises the \
revision. To take keys back to an earlier state, use "etcd-ts backup rewind".`;
}
