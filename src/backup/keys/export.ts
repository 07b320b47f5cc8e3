import { prefixEnd } from '../../base/bytes.ts';
import { bytesOf } from '../../base/text/go-text.ts';
import { plural } from '../../base/text/plural.ts';
import type { Connection } from '../../client/connection.ts';
import { badArguments } from '../../ctl/failure.ts';
import type { Call, Command } from '../../ctl/session/command.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import type { RangeResponse } from '../../proto/generated/etcdserverpb.ts';
import { formatId } from '../../proto/ids.ts';
import { cloudFlags } from '../cloud/clouds.ts';
import { encryptionOf, recipientFlags } from '../destination/encryption.ts';
import { mayLackKey, unencryptedFlag } from '../destination/unencrypted.ts';
import { runUntilStopped } from '../run-until-stopped.ts';
import { exportOutput, refuseEncryptedPlace } from './export-output.ts';
import { grantedTtls } from './key-leases.ts';
import { endLine, headerLine, recordLine } from './keys-file.ts';
import { pathArgument, pathText } from './path-argument.ts';

export const exportKeys: Command = {
  name: 'export',
  usage: '<file, URL or ->',
  about: 'Writes the keys under a prefix as readable JSON lines',
  details: `Writes the keys of a tenant, or all, as they are at one revision:

  etcd-ts backup export --prefix=/tenants/a/ a.jsonl

Each line is JSON: text as text, other bytes in base64. "import" puts them into a cluster.
The file is encrypted only if a public key is given. It may be an object, such as
s3://BUCKET/a.jsonl, which must not exist yet.`,
  flags: [
    { name: 'prefix', type: 'text', about: 'Export only keys with this prefix' },
    {
      name: 'rev',
      type: 'integer',
      about: 'Export the keys at this revision, unless it is compacted',
    },
    ...recipientFlags,
    unencryptedFlag,
    ...cloudFlags,
  ],
  run: runExport,
};

async function runExport(call: Call): Promise<void> {
  const { flags, session } = call;
  const path = await pathArgument(call, 'output');
  if (flags.number('rev') < 0) throw badArguments('--rev cannot be negative');
  const encryption = await encryptionOf(call);
  const isEncrypted = encryption.recipients.length > 0;
  if (!isEncrypted && pathText(path).endsWith('.age')) {
    const remedy = 'give --encrypt-to or --recipients-file';
    throw badArguments(`${pathText(path)} would not be encrypted: ${remedy}`);
  }
  await runUntilStopped(async (stop, progress) => {
    const output = await exportOutput(path, session.output, stop);
    if (isEncrypted && output.isTerminal) {
      throw badArguments('an encrypted export is not written to a terminal: give a file or a pipe');
    }
    if (mayLackKey(call, encryption)) await refuseEncryptedPlace(path);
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
        const leases = page.kvs.map(({ lease }) => lease).filter((lease) => lease !== 0n);
        const ttls = await grantedTtls(connection, leases);
        yield Buffer.from(head + page.kvs.map((kv) => recordLine(kv, ttls.get(kv.lease))).join(''));
        keys += page.kvs.length;
        progress.advance(page.kvs.length);
      }
      yield Buffer.from(endLine(keys));
    };
    await output.write(isEncrypted ? encryption.encrypt(lines()) : lines());
    progress.hide();
    const how = isEncrypted ? ', encrypted' : '';
    const which = plural(keys, 'key as it was', 'keys as they were');
    session.output.complaint(`exported ${which} at revision ${revision}${how}`);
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
    const page = await connection.call(methods.KV.Range, request, Date.now() + pageMs);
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
