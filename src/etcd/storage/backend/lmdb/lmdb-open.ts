/**
 * The binding (the npm package `lmdb`) follows a null pointer when it cannot enlarge its map, which
 * ends the process with a signal, and its errors do not say why an open has failed. So whatever
 * lmdb will need is tried here first, where a failure is an error with a message.
 */
import {
  closeSync,
  constants,
  fstatSync,
  ftruncateSync,
  openSync,
  readFileSync,
  readSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { assert } from '../../../../base/assert.ts';
import { cFunction } from '../../../../base/system/c-library.ts';
import { readIfThere } from '../../../../base/system/read-if-there.ts';
import { humanBytes } from '../../../../base/text/human-bytes.ts';
import { limits } from '../../../config/limits.ts';
import { mappingOf } from './file-mapping.ts';
import { newestMeta } from './lmdb-page.ts';
import { fileMode, metaBytes, pageBytes } from './prepare-file.ts';

/** docs/internals/lmdb.md lists what to check before this version is changed. */
export const bindingVersion = '3.5.12';

/** Headroom that covers one transaction's growth, and the process's other address space needs. */
export const mapMarginBytes = 256 * 1024 * 1024;
/** A larger quota is meant as "no limit", so the memory map is not sized for it. */
const mappedQuotaBytesMax = 64 * 1024 ** 3;
/** The size of lmdb's lock file: a header, and a slot of 64 bytes for each reader. */
const lockBytes = 64 * limits.storeReadersMax + pageBytes;
const readOrCreate = constants.O_RDWR | constants.O_CREAT;

/** `entry` is the path of the binding's `dist/index.cjs`. */
export function checkBindingVersion(entry: string): void {
  const manifest = join(dirname(entry), '..', 'package.json');
  const { version } = JSON.parse(readFileSync(manifest, 'utf8')) as { version: unknown };
  if (version === bindingVersion) return;
  throw new Error(
    `etcd-ts works only with lmdb ${bindingVersion}, but ${manifest} has version ` +
      `${String(version)}: remove any override of lmdb, and install etcd-ts again`,
  );
}

export type OpenNeeds = {
  readonly readOnly?: true;
  /** The size that the store is expected to reach. It may outgrow it. */
  readonly quotaBytes?: number | undefined;
};

/** Returns the size of the map to open the file with. Throws if lmdb could not open it. */
export function prepareOpen(path: string, { readOnly, quotaBytes = 0 }: OpenNeeds): number {
  // The descriptors stay open together, to prove that lmdb can get the three that it needs.
  const descriptors: number[] = [];
  const open = (name: string, flags: number): number => {
    descriptors.push(openSync(name, flags, fileMode));
    return descriptors.at(-1) as number;
  };
  try {
    const fileBytes = checkData(open(path, readOnly ? constants.O_RDONLY : readOrCreate), readOnly);
    open(path, constants.O_RDONLY);
    const expectedBytes = Math.min(quotaBytes, mappedQuotaBytesMax);
    const mapBytes = wholeWindows(2 * Math.max(expectedBytes, fileBytes + mapMarginBytes));
    checkAddressSpace(mapBytes);
    try {
      prepareLock(open(`${path}-lock`, readOrCreate));
    } catch (error) {
      // lmdb reads a file on a read-only file system without a lock.
      if (!readOnly || (error as { code?: unknown }).code !== 'EROFS') throw error;
    }
    return mapBytes;
  } catch (cause) {
    throw new Error(`cannot open ${path}`, { cause });
  } finally {
    for (const fd of descriptors) closeSync(fd);
  }
}

/** Throws if the process's limit has no room for another map of this size. */
export function checkAddressSpace(mapBytes: number): void {
  const limit = /^Max address space\s+(\d+)/m.exec(readIfThere('/proc/self/limits') ?? '')?.[1];
  if (limit === undefined) return;
  const usedKib = /^VmSize:\s+(\d+)/m.exec(readIfThere('/proc/self/status') ?? '')?.[1];
  const leftBytes = Number(limit) - 1024 * Number(usedKib ?? 0);
  if (leftBytes >= mapBytes + mapMarginBytes) return;
  throw new Error(
    `the store needs ${humanBytes(mapBytes + mapMarginBytes)} of address space, and the limit of ` +
      `this process leaves ${humanBytes(Math.max(0, leftBytes))}: raise it (ulimit -v, or ` +
      'LimitAS= in a systemd unit). A store maps twice its quota, and at least 4 GiB',
  );
}

/** Returns the file's size in bytes according to its last commit, or 0 for an empty file. */
function checkData(fd: number, readOnly: true | undefined): number {
  const metaPages = Buffer.alloc(metaBytes);
  if (readSync(fd, metaPages, 0, metaBytes, 0) > 0 || readOnly) {
    return (newestMeta(metaPages).lastPage + 1) * pageBytes;
  }
  // lmdb will write two meta pages into the empty file, so test that the disk has room for them.
  try {
    writeFileSync(fd, metaPages);
  } finally {
    ftruncateSync(fd);
  }
  return 0;
}

/**
 * Allocates the lock file's blocks. lmdb writes that file through a memory map, where a write to an
 * unallocated block on a full volume would cause a SIGBUS.
 */
function prepareLock(fd: number): void {
  if (fstatSync(fd).blocks * 512 < lockBytes) {
    const bytes = Buffer.alloc(lockBytes);
    readSync(fd, bytes, 0, lockBytes, 0);
    writeFileSync(fd, bytes);
  }
  if (canMap(fd) === false) {
    throw new Error(
      'its file system cannot map files into memory: use a local disk or block device',
    );
  }
}

/**
 * Every transaction, even a read, changes lmdb's lock file through a shared mapping. On a frozen
 * file system or a hanging disk that page fault would stop the event loop. No other process has the
 * store open, so a private mapping can take its place. Call it while no other thread uses lmdb.
 */
export function keepLocksInMemory(path: string): void {
  const mmap = cFunction('mmap');
  if (mmap === undefined) return;
  const fd = openSync(`${path}-lock`, 'r');
  try {
    const shared = mappingOf(fd, 'rw-s');
    if (shared === undefined) return;
    const [readAndWrite, privateAndFixed] = [3, 0x12];
    const { address, bytes } = shared;
    const mapped = mmap(address, BigInt(bytes), readAndWrite, privateAndFixed, fd, 0n);
    assert(mapped === address, "lmdb's lock file is mapped again in place");
  } finally {
    closeSync(fd);
  }
}

/** Undefined without the C library. */
function canMap(fd: number): boolean | undefined {
  const [mmap, munmap] = [cFunction('mmap'), cFunction('munmap')];
  if (mmap === undefined || munmap === undefined) return undefined;
  const [readAndWrite, shared, failed] = [3, 1, -1n];
  const address = mmap(0n, BigInt(lockBytes), readAndWrite, shared, fd, 0n);
  if (address !== failed) munmap(address, BigInt(lockBytes));
  return address !== failed;
}

/**
 * Rounds a map's size up to whole windows. The binding hands out large values through overlapping
 * windows of 4 GiB, and remembers each window by its address even after a close. If the map ended
 * inside a window, that window would be too short for the next store that is mapped at the same
 * address.
 */
function wholeWindows(bytes: number): number {
  const [step, overlap] = [0xf000_0000, 0x1000_0000];
  return Math.ceil((bytes - overlap) / step) * step + overlap;
}
