import fs from 'node:fs';

/** Synchronous random access, for tools and restores that walk a file page by page. */
export interface ByteSource {
  readonly sizeBytes: number;
  /** Fills `into` completely; the range must lie within `sizeBytes`. */
  read(into: Uint8Array, position: number): void;
  close(): void;
}

export function openFileSource(path: string): ByteSource {
  const fd = fs.openSync(path, 'r');
  return {
    sizeBytes: fs.fstatSync(fd).size,
    read: (into, position) => {
      let done = 0;
      while (done < into.length) {
        const count = fs.readSync(fd, into, done, into.length - done, position + done);
        if (count === 0) throw new Error(`${path} ends before byte ${position + into.length}`);
        done += count;
      }
    },
    close: () => fs.closeSync(fd),
  };
}
