import type { ByteSource } from '../../../src/etcd/storage/file-system/file-source.ts';

export function byteSourceOf(bytes: Uint8Array): ByteSource {
  return {
    sizeBytes: bytes.length,
    read: (into, position) => into.set(bytes.subarray(position, position + into.length)),
    close: () => {},
  };
}
