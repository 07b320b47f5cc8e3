import { crc32c } from '@node-rs/crc32';
import { exitError } from '../../../../base/reports/exit-reason.ts';
import {
  type Disk,
  type FileIdentity,
  readWholeFile,
  replaceFile,
} from '../../file-system/disk.ts';

/*
 * The file that restores an lmdb file after a power loss (docs/adr/0003-durability.md).
 *
 *   magic "etcdtsCP" | format u32 | page size u32 | word: length u8, ASCII padded to 30 | mark u8
 *   | { inode u64 | birth time u64 } of this file and of the lmdb file, or zeros
 *   | meta page 0 | meta page 1 | CRC-32C of everything before, u32          (little endian)
 *
 * A page size of 0 (with no pages) means that there is no checkpoint yet and the lmdb file must be
 * discarded. The word `whole` guarantees that the checkpoint's pages are on disk, without gaps. Any
 * other word guarantees nothing: version 0.1.0 stored the kernel's boot id there, in up to 63
 * bytes, and rolls back when it differs. Releases up to 0.6.0 take the inodes for padding. The file
 * is replaced atomically: write under another name, sync, rename, sync the folder.
 *
 * The mark 2 says that every record has a checksum. Releases up to 0.9 do not keep it, and replace
 * this file before they write to the store. So the mark is gone once any of them may have written.
 */
const magic = Buffer.from('etcdtsCP', 'latin1');
const formatVersion = 1;
const headerBytes = 8 + 4 + 4 + 64;
const wordBytesMax = 63;
const filesAt = headerBytes - 32;
const markAt = filesAt - 1;
const checksumsMark = 2;
const wholeWord = 'whole';
/** Offsets of the last page number and the transaction id in a meta page, u64 each. */
const lastPageAt = 24 + 120;
const transactionAt = 24 + 128;

export type Checkpoint = {
  /** Every page up to the last was written and synced, so the file has no gaps. */
  readonly isWhole: boolean;
  readonly hasChecksums?: boolean;
  /** lmdb's two meta pages; undefined before the first checkpoint. */
  readonly metaPages: Uint8Array | undefined;
  /**
   * The identities (`encodeIdentities`) of the checkpoint file and the lmdb file when the
   * checkpoint was written. Copies of the files have other identities.
   */
  readonly files?: Uint8Array | undefined;
};

export function encodeIdentities(...files: readonly FileIdentity[]): Buffer {
  const words = files.flatMap(({ ino, birthtimeNs }) => [ino, birthtimeNs]);
  return Buffer.from(BigUint64Array.from(words).buffer);
}

export function encodeCheckpoint(checkpoint: Checkpoint): Uint8Array {
  const pages = checkpoint.metaPages;
  const pagesBytes = pages?.length ?? 0;
  const word = Buffer.from(checkpoint.isWhole ? wholeWord : '', 'latin1');
  const bytes = Buffer.alloc(headerBytes + pagesBytes + 4);
  magic.copy(bytes);
  bytes.writeUInt32LE(formatVersion, 8);
  bytes.writeUInt32LE(pagesBytes / 2, 12);
  bytes.writeUInt8(word.length, 16);
  word.copy(bytes, 17);
  if (checkpoint.hasChecksums === true) bytes.writeUInt8(checksumsMark, markAt);
  if (checkpoint.files !== undefined) bytes.set(checkpoint.files, filesAt);
  if (pages !== undefined) bytes.set(pages, headerBytes);
  bytes.writeUInt32LE(crc32c(bytes.subarray(0, bytes.length - 4)), bytes.length - 4);
  return bytes;
}

/** Throws when the bytes are not a whole checkpoint. */
export function decodeCheckpoint(input: Uint8Array): Checkpoint {
  const bytes = Buffer.from(input.buffer, input.byteOffset, input.length);
  if (bytes.length < headerBytes + 4 || !bytes.subarray(0, 8).equals(magic)) {
    throw new Error('not a checkpoint file');
  }
  const format = bytes.readUInt32LE(8);
  if (format !== formatVersion) throw new Error(`checkpoint format ${format} is not known`);
  const pagesBytes = 2 * bytes.readUInt32LE(12);
  if (bytes.length !== headerBytes + pagesBytes + 4) {
    throw new Error(`checkpoint has ${bytes.length} bytes, not ${headerBytes + pagesBytes + 4}`);
  }
  if (crc32c(bytes.subarray(0, bytes.length - 4)) !== bytes.readUInt32LE(bytes.length - 4)) {
    throw new Error('checkpoint checksum mismatch');
  }
  const wordBytes = Math.min(bytes.readUInt8(16), wordBytesMax);
  const files = bytes.subarray(filesAt, headerBytes);
  const hasFiles = 17 + wordBytes <= filesAt && files.some((byte) => byte !== 0);
  return {
    ...(hasFiles && { files }),
    ...(17 + wordBytes <= markAt && bytes[markAt] === checksumsMark && { hasChecksums: true }),
    isWhole: bytes.toString('latin1', 17, 17 + wordBytes) === wholeWord,
    metaPages: pagesBytes === 0 ? undefined : bytes.subarray(headerBytes, headerBytes + pagesBytes),
  };
}

/** Returns undefined if there is no such file. Throws if the file is damaged. */
export async function readCheckpoint(disk: Disk, path: string): Promise<Checkpoint | undefined> {
  if (!(await disk.exists(path))) return undefined;
  let bytes: Uint8Array | undefined;
  try {
    bytes = await readWholeFile(disk, path);
    return decodeCheckpoint(bytes);
  } catch (cause) {
    // Only bytes that were read can prove damage. An I/O error may be temporary.
    throw exitError(bytes ? 'DamagedData' : 'Other', `cannot read ${path}`, { cause });
  }
}

/** After a crash anywhere in here the file holds either the old or the new checkpoint. */
export async function writeCheckpoint(
  disk: Disk,
  dir: string,
  name: string,
  checkpoint: Checkpoint,
  dataFile?: FileIdentity,
): Promise<void> {
  await replaceFile(disk, dir, name, async (file) => {
    const own = await file.identity?.();
    const files = own && dataFile && encodeIdentities(own, dataFile);
    return encodeCheckpoint({ ...checkpoint, files });
  });
}

/** The number of pages in the file, according to the newer of lmdb's two meta pages. */
export function pageCountOf(metaPages: Uint8Array): number {
  const bytes = Buffer.from(metaPages.buffer, metaPages.byteOffset, metaPages.length);
  const second = bytes.length / 2;
  const isSecond =
    bytes.readBigUInt64LE(second + transactionAt) > bytes.readBigUInt64LE(transactionAt);
  return Number(bytes.readBigUInt64LE((isSecond ? second : 0) + lastPageAt)) + 1;
}
