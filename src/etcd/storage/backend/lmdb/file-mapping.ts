/**
 * Reads lmdb's file through lmdb's own mapping, without the npm package `lmdb`. read(2) costs three
 * times as much, and moves the pages into a container's working set, where member/mapped-pages.ts
 * cannot reach them.
 */
import { readlinkSync } from 'node:fs';
import { assert } from '../../../../base/assert.ts';
import { cFunction } from '../../../../base/system/c-library.ts';
import { readIfThere } from '../../../../base/system/read-if-there.ts';

export type Mapping = { readonly address: bigint; readonly bytes: number };
/** A mapping's permissions, as /proc/self/maps shows them. */
type Permissions = 'r--s' | 'rw-s';

/** Returns how many bytes it read. */
export type Read = (target: Uint8Array, at: number, length: number, position: number) => number;

/**
 * The mappings of this process that look like lmdb's mapping of its data file: shared, read-only,
 * and from offset 0.
 */
export function readOnlyMappings(): (Mapping & { readonly path: string })[] {
  return mappings('r--s');
}

function mappings(permissions: Permissions): (Mapping & { readonly path: string })[] {
  const lines = readIfThere('/proc/self/maps') ?? '';
  const pattern = new RegExp(String.raw`^(\w+)-(\w+) ${permissions} 0+ [^/\n]*(/.*)$`, 'gm');
  return [...lines.matchAll(pattern)].map((line) => {
    const address = BigInt(`0x${line[1]}`);
    return { address, bytes: Number(BigInt(`0x${line[2]}`) - address), path: line[3] ?? '' };
  });
}

/** The file's mapping, which lmdb keeps until it closes. Undefined without Linux's /proc. */
export function mappingOf(fd: number, permissions: Permissions = 'r--s'): Mapping | undefined {
  try {
    const path = readlinkSync(`/proc/self/fd/${fd}`);
    const [one, another] = mappings(permissions).filter((mapping) => mapping.path === path);
    if (one === undefined || another !== undefined) return undefined;
    return { address: one.address, bytes: one.bytes };
  } catch {
    return undefined;
  }
}

/** Undefined without the C library. A read after the store has closed would crash the process. */
export function mappedRead({ address, bytes }: Mapping): Read | undefined {
  const copy = cFunction('memcpy');
  if (copy === undefined) return undefined;
  return (target, at, length, position) => {
    const count = Math.min(length, bytes - position);
    if (!(position >= 0 && count > 0)) return 0;
    assert(at >= 0 && at + count <= target.length, 'a read fits its buffer');
    copy(at === 0 ? target : target.subarray(at), address + BigInt(position), BigInt(count));
    return count;
  };
}
