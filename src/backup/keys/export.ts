import { bytesOf } from '../../base/text/go-text.ts';
import { plural } from '../../base/text/plural.ts';
import { badArguments } from '../../command-support/failure.ts';
import type { Call, Command } from '../../command-support/session/command.ts';
import { cloudFlags } from '../cloud/clouds.ts';
import { identityFlags, recipientFlags } from '../destination/encryption.ts';
import { mayLackKey, unencryptedFlag } from '../destination/unencrypted.ts';
import { Neighbours, neighboursFlag } from '../work/neighbours.ts';
import { doWork } from '../work/work.ts';
import { backupPages, backupPointOf, fromFlags } from './backup-pages.ts';
import { exportOutput, refuseEncryptedPlace, refusePlainAge } from './export-output.ts';
import { exportLines, type KeyPage, livePages } from './key-pages.ts';
import { pathArgument, pathText } from './path-argument.ts';

export const exportKeys: Command = {
  name: 'export',
  usage: '<file, URL or ->',
  about: 'Writes the keys under a prefix as readable JSON lines',
  details: `Writes the keys of a tenant, or all, as they are at one revision:

  etcd-ts backup export --prefix=/tenants/a/ a.jsonl

Each line is JSON: text as text, other bytes in base64. "import" puts them into a cluster.
The file is encrypted only if a public key is given. It may be an object, such as
s3://BUCKET/a.jsonl, which must not exist yet.

With --from, the keys come from backups instead of a cluster. That needs space below TMPDIR:

  etcd-ts backup export --prefix=/tenants/a/ --from=/backups/main/ --latest a.jsonl`,
  flags: [
    { name: 'prefix', type: 'text', about: 'Export only keys with this prefix' },
    neighboursFlag,
    {
      name: 'rev',
      type: 'integer',
      about: 'Export the keys at this revision, unless it is compacted',
    },
    ...fromFlags,
    ...recipientFlags,
    unencryptedFlag,
    ...identityFlags,
    ...cloudFlags,
  ],
  run: runExport,
};

async function runExport(call: Call): Promise<void> {
  const { flags, session } = call;
  const point = await backupPointOf(call);
  const path = await pathArgument(call, 'output', point !== undefined);
  // An empty prefix is often a variable that was not set, and would give one tenant the keys of all
  // tenants.
  if (flags.isGiven('prefix') && flags.text('prefix') === '')
    throw badArguments('--prefix is empty: leave it out to export all keys');
  if (flags.number('rev') < 0) throw badArguments('--rev cannot be negative');
  if (point !== undefined && flags.isGiven('rev')) {
    throw badArguments('--rev reads a running cluster: with --from, give --to-revision');
  }
  await doWork(call, point?.store, async (work) => {
    const { encryption, stop, progress } = work;
    const isEncrypted = encryption.recipients.length > 0;
    if (!isEncrypted) refusePlainAge(pathText(path));
    const output = await exportOutput(path, session.output, stop);
    if (isEncrypted && output.isTerminal) {
      throw badArguments('an encrypted export is not written to a terminal: give a file or a pipe');
    }
    if (mayLackKey(call, encryption)) await refuseEncryptedPlace(path);
    const prefix = bytesOf(flags.text('prefix'));
    // What was written to standard output cannot be taken back, so look for keys of neighbouring
    // prefixes (`/ab/x` for the prefix `/a`) before the first key is written.
    const neighbours = new Neighbours(prefix, flags.isOn(neighboursFlag.name));
    let pages: AsyncIterable<KeyPage>;
    if (point === undefined) {
      const connection = await session.connect();
      await neighbours.noteCluster(connection, flags.number('rev'));
      pages = livePages(connection, prefix, flags.number('rev'));
    } else ({ pages } = await backupPages({ ...work, ...point }, point.wanted, prefix, neighbours));
    let [keys, revision] = [0, 0];
    progress.begin('exporting', undefined, 'entries');
    const lines = exportLines(pages, ({ header, kvs }) => {
      stop.throwIfAborted();
      for (const { key } of kvs) neighbours.note(key);
      [keys, revision] = [keys + kvs.length, header.revision];
      progress.advance(kvs.length);
    });
    await output.write(isEncrypted ? encryption.encrypt(lines) : lines);
    const how = isEncrypted ? ', encrypted' : '';
    const which = plural(keys, 'key as it was', 'keys as they were');
    work.say(`exported ${which} at revision ${revision}${how}`);
  });
}
