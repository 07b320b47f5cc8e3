import { prefixEnd } from '../../base/bytes.ts';
import type { Call, Command } from '../../ctl/command.ts';
import type { Connection } from '../../ctl/connection.ts';
import { badArguments } from '../../ctl/failure.ts';
import { range } from '../../ctl/get.ts';
import { bytesOf } from '../../ctl/go-text.ts';
import { nodeDisk } from '../../etcd/io/node-disk.ts';
import type { RangeResponse } from '../../etcd/proto/generated/etcdserverpb.ts';
import { formatId } from '../../etcd/proto/ids.ts';
import { writeChunks } from '../../etcd/snap/snapshot-file.ts';
import { runUntilStopped } from '../run-until-stopped.ts';
import { endLine, headerLine, recordLine } from './keys-file.ts';

export const exportKeys: Command = {
  name: 'export',
  usage: '<file or ->',
  about: 'Writes the keys under a prefix as readable JSON lines',
  details: `Writes the keys of a tenant, or all, as they are at one revision:

  etcd-ts backup export --prefix=/tenants/a/ a.jsonl

Each line is JSON: text as text, other bytes in base64. "import" puts them into a cluster.`,
  flags: [
    { name: 'prefix', type: 'text', about: 'Export only keys with this prefix' },
    {
      name: 'rev',
      type: 'integer',
      about: 'Export the keys at this revision, unless it is compacted',
    },
  ],
  run: runExport,
};

async function runExport({ args, flags, session }: Call): Promise<void> {
  const [path = '', ...more] = args;
  if (path === '' || more.length > 0) throw badArguments('give one file, or - for the output');
  await runUntilStopped(async (stop, progress) => {
    const connection = await session.connect();
    const prefix = bytesOf(flags.text('prefix'));
    let [keys, revision] = [0, flags.number('rev')];
    progress.begin('exporting', undefined, 'entries');
    const lines = async function* (): AsyncGenerator<Uint8Array> {
      for await (const page of pagesOf(connection, prefix, revision)) {
        stop.throwIfAborted();
        const clusterId = formatId(page.header?.clusterId ?? 0n);
        revision ||= page.header?.revision ?? 0;
        const header = { clusterId, revision, prefix };
        const head = keys === 0 ? headerLine(header) : '';
        yield Buffer.from(head + page.kvs.map(recordLine).join(''));
        keys += page.kvs.length;
        progress.advance(page.kvs.length);
      }
      yield Buffer.from(endLine(keys));
    };
    if (path !== '-') await writeChunks(nodeDisk, path, lines());
    else for await (const chunk of lines()) session.output.raw(chunk);
    progress.hide();
    session.output.complaint(`exported ${keys} keys as they were at revision ${revision}`);
  });
}

const pageMs = 60_000;
const pageBytes = 4 * 1024 * 1024;
const pageKeysFirst = 100;
const pageKeysMax = 10_000;

/** Reads the keys at one revision (0: current) in pages of a few megabytes; yields at least one. */
export async function* pagesOf(
  connection: Connection,
  prefix: Uint8Array,
  wantedRevision: number,
  { keysOnly = false } = {},
): AsyncGenerator<RangeResponse> {
  const rangeEnd = prefixEnd(prefix);
  let key = prefix.length === 0 ? Buffer.of(0) : prefix;
  let [revision, limit] = [wantedRevision, pageKeysFirst];
  for (;;) {
    const request = { key, rangeEnd, revision, limit, keysOnly };
    const page = await connection.call(range, request, Date.now() + pageMs);
    yield page;
    revision ||= page.header?.revision ?? 0;
    const last = page.kvs.at(-1);
    if (!page.more || last === undefined) return;
    key = Buffer.concat([last.key, Buffer.of(0)]);
    const bytes = page.kvs.reduce((sum, kv) => sum + kv.key.length + kv.value.length, 1);
    const fitting = Math.floor((pageBytes * page.kvs.length) / bytes);
    limit = Math.min(pageKeysMax, 4 * limit, Math.max(1, fitting));
  }
}
