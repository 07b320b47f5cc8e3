/** Thrown by `write` when the name is taken. */
export class FileExists extends Error {
  override readonly name = 'FileExists';

  constructor(path: string) {
    super(`${path} exists`);
  }
}

/** A file in a store. A store is a flat set of named files and does not interpret them. */
export type StoredFile = {
  readonly name: string;
  readonly bytes: number;
  /** The modification time by the store's own clock. */
  readonly modifiedMs: number;
};

export type Write = {
  /** An upper bound of the size, which is not known before a stream is compressed. */
  readonly bytes: number;
  /** Facts about the file, which a bucket keeps as the object's metadata. */
  readonly about: Readonly<Record<string, string>>;
  readonly stop: AbortSignal;
};

export interface Store {
  /** The location as a user writes it, with a trailing slash. */
  readonly location: string;
  /** Lists complete files only. A store that was never written to is empty. */
  list(): Promise<readonly StoredFile[]>;
  /** Creates a small file; returns false and changes nothing if it exists. */
  create(name: string, text: string): Promise<boolean>;
  /** Creates or overwrites a small file. */
  replace(name: string, text: string): Promise<void>;
  /** Returns undefined if the file does not exist. */
  readText(name: string): Promise<string | undefined>;
  /**
   * Writes a file of any size atomically: a failed write leaves nothing. Throws FileExists instead
   * of overwriting.
   */
  write(name: string, chunks: AsyncIterable<Uint8Array>, how: Write): Promise<void>;
  read(name: string): AsyncIterable<Uint8Array>;
  /** The file's local path; undefined for a remote store. */
  pathOf(name: string): string | undefined;
  remove(name: string): Promise<void>;
  /** Removes the partial data that killed writes left for names with this prefix. */
  removeUnfinished(beginning: string): Promise<void>;
}
