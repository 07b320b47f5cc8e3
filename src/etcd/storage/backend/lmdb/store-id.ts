/*
 * A store's id lies at the end of its first meta page, which lmdb leaves alone. A checkpoint holds
 * the whole page, so it has the id too, also if an older release has written it.
 *
 *   the identity of the file when it got the id, 16 bytes | CRC-32C u32
 */
import { crc32c } from '@node-rs/crc32';
import type { FileIdentity } from '../../file-system/disk.ts';
import { encodeIdentities } from './checkpoint-file.ts';
import { writePagesSync } from './page-writes.ts';
import { pageBytes, readMetaPages } from './prepare-file.ts';

const idBytes = 16;
const crcAt = pageBytes - 4;
const idAt = crcAt - idBytes;

/** Undefined if the store has none yet, or the page is damaged. */
export function storeIdOf(metaPages: Buffer): Buffer | undefined {
  const id = metaPages.subarray(idAt, crcAt);
  return crc32c(id) === metaPages.readUInt32LE(crcAt) ? id : undefined;
}

/**
 * Gives the store an id if it has none. A crash before the next checkpoint leaves the store without
 * an id, as it was.
 */
export function ensureStoreId(fd: number, file: FileIdentity): void {
  if (storeIdOf(readMetaPages(fd)) !== undefined) return;
  const id = encodeIdentities(file);
  const bytes = Buffer.concat([id], pageBytes - idAt);
  bytes.writeUInt32LE(crc32c(id), idBytes);
  writePagesSync(fd, [{ bytes, position: idAt }]);
}
