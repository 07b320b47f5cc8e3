/**
 * lmdb trusts its meta pages, so a checkpoint (the saved meta pages of the last synced commit) must
 * be shown to fit the lmdb file before it is applied. It fits if both files are the originals that
 * the member wrote. In a copy of a running member's folder, the checkpoint's pages may be missing
 * from the lmdb file, or may have been reused.
 */

import { readSync } from 'node:fs';
import { type FileHandle, open, stat } from 'node:fs/promises';
import { exitError } from '../../../../base/reports/exit-reason.ts';
import { withPath } from '../../file-system/disk.ts';
import { encodeIdentities, readCheckpoint } from './checkpoint-file.ts';
import { FileTables } from './file-cursor.ts';
import { freePagesOf } from './free-list.ts';
import {
  flagsOf,
  kindMask,
  type Meta,
  newestMeta,
  overflowPagesOf,
  pageFlag,
  pageNumberOf,
  readMeta,
  transactionOf,
} from './lmdb-page.ts';
import { checkpointName, dataName, metaBytes, pageBytes, type StoreFile } from './prepare-file.ts';
import { storeIdOf } from './store-id.ts';

const pagesAtOnce = 256;
const treePageKinds: readonly number[] = [pageFlag.branch, pageFlag.leaf, pageFlag.overflow];
const remedy = 'restore a snapshot, or remove this member from the cluster and add it again';

/** Changes nothing. Missing and truncated files are left to `prepareFile`. */
export async function verifyCheckpoint({ dir, disk, log }: StoreFile): Promise<void> {
  const [path, checkpointPath] = [`${dir}/${dataName}`, `${dir}/${checkpointName}`];
  const { metaPages, files, isWhole } = (await readCheckpoint(disk, checkpointPath)) ?? {};
  if (metaPages === undefined || !(await disk.exists(path))) return;
  const [saved, found] = [Buffer.from(metaPages), Buffer.alloc(metaBytes)];
  const file = await withPath(disk, path, (route) => open(route, 'r'));
  try {
    await file.read(found, 0, metaBytes, 0);
    const [savedId, foundId] = [storeIdOf(saved), storeIdOf(found)];
    if (savedId !== undefined && foundId !== undefined && !savedId.equals(foundId)) {
      throw exitError(
        'DamagedData',
        `${checkpointPath} belongs to another store: bring its own back, ${remedy}`,
      );
    }
    const data = await file.stat({ bigint: true });
    // A checkpoint of an older release has no file identities. Equal meta pages then show a clean
    // stop, after which the long check is skipped.
    const isOriginal =
      files === undefined
        ? saved.equals(found)
        : encodeIdentities(await stat(checkpointPath, { bigint: true }), data).equals(files);
    if (isOriginal) return;
    const meta = newestMeta(saved);
    const bytes = (meta.lastPage + 1) * pageBytes;
    if (isWhole === true && data.size < bytes) return;
    log.info('reading the whole store once, because it may be a copy', { dir, bytes });
    await verifyPages(file, found, meta).catch((cause: unknown) => {
      throw exitError(
        'DamagedData',
        `${path} does not match its checkpoint. It is damaged, or was copied while its member ` +
          `was running: use a copy of a stopped member, ${remedy}. ` +
          'If it is the last copy, docs/damaged-data.md says how to salvage it',
        { cause },
      );
    });
  } finally {
    await file.close();
  }
}

async function verifyPages(file: FileHandle, fileMetaPages: Buffer, meta: Meta): Promise<void> {
  const own = [readMeta(fileMetaPages, 0), readMeta(fileMetaPages, 1)];
  if (own.every((it) => typeof it !== 'string' && it.transaction < meta.transaction)) {
    throw new Error('the file is older than the checkpoint');
  }
  const { roots } = new FileTables(meta, (...where) => readSync(file.fd, ...where));
  let needed = 0;
  for (const root of [meta.tables, meta.freeList, ...roots]) {
    needed += root.branchPages + root.leafPages + root.overflowPages;
  }
  const missing = needed - (await countIntactPages(file, meta));
  if (missing > 0) throw new Error(`${missing} of its ${needed} pages are missing or overwritten`);
}

/**
 * Counts the pages that are not free, and that no later transaction has written. It reads in file
 * order, because a walk through the trees would wait for the disk at every page.
 */
async function countIntactPages(file: FileHandle, meta: Meta): Promise<number> {
  const isFree = freePagesOf(file.fd, meta);
  const pages = Buffer.alloc(pagesAtOnce * pageBytes);
  let count = 0;
  // Only the first page of a large value has a header.
  let valueEnd = 0;
  for (let number = 0; number <= meta.lastPage; number += 1) {
    const at = (number % pagesAtOnce) * pageBytes;
    if (at === 0) await file.read(pages.fill(0), 0, pages.length, number * pageBytes);
    if (isFree[number] === 1) continue;
    const page = pages.subarray(at, at + pageBytes);
    const kind = flagsOf(page) & kindMask;
    const hasHeader = pageNumberOf(page) === number && treePageKinds.includes(kind);
    if (hasHeader ? transactionOf(page) > meta.transaction : number >= valueEnd) continue;
    count += 1;
    if (hasHeader && kind === pageFlag.overflow) valueEnd = number + overflowPagesOf(page);
  }
  return count;
}
