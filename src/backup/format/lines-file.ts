/**
 * How `backup stream` stores its files: as lines of JSON, of which the last has the SHA-256 of the
 * others. The file is either compressed by gzip or encrypted.
 */
import { createHash } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { gunzipSync, gzipSync } from 'node:zlib';
import { FileExists, type Write } from '../destination/store.ts';
import type { Work } from '../work/work.ts';
import { fieldsOf } from './key-line.ts';

/** The lines are mostly text, so higher levels gain little. */
const gzipOptions = { level: 3 };

/** An existing file is left as it is, so a write whose answer was lost can be repeated. */
export async function writeLines(
  { store, encryption }: Pick<Work, 'store' | 'encryption'>,
  name: string,
  lines: readonly string[],
  how: Omit<Write, 'bytes'>,
): Promise<void> {
  const body = Buffer.from(`${lines.join('\n')}\n`);
  const text = Buffer.concat([body, Buffer.from(`${JSON.stringify({ sha256: hashOf(body) })}\n`)]);
  const bytes =
    encryption.recipients.length > 0
      ? await buffer(encryption.encrypt(only(text)))
      : gzipSync(text, gzipOptions);
  await store.write(name, only(bytes), { ...how, bytes: bytes.length }).catch((error: Error) => {
    if (!(error instanceof FileExists)) throw error;
  });
}

/** Yields the file compressed with gzip, even if it is stored encrypted. */
export async function* fetchLines(
  { store, encryption }: Pick<Work, 'store' | 'encryption'>,
  { name, recipients }: { readonly name: string; readonly recipients: readonly string[] },
): AsyncGenerator<Uint8Array> {
  if (recipients.length === 0) return yield* store.read(name);
  encryption.assertCanOpen(recipients, store.location + name);
  const text = await buffer(encryption.decrypt(store.read(name), store.location + name));
  yield gzipSync(text, { level: 1 });
}

/** Returns the lines before the checksum. Throws if the file is truncated or altered. */
export function decodeLines(bytes: Uint8Array): readonly string[] {
  const text = gunzipSync(bytes);
  const end = text.lastIndexOf('\n', -2) + 1;
  if (fieldsOf(text.toString('utf8', end))['sha256'] !== hashOf(text.subarray(0, end))) {
    throw new Error('its checksum is not the one that it was written with');
  }
  return text.toString('utf8', 0, Math.max(0, end - 1)).split('\n');
}

function hashOf(bytes: Uint8Array): string {
  return createHash('sha256').update(bytes).digest('hex');
}

async function* only(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  yield bytes;
}
