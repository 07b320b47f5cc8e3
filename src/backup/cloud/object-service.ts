/**
 * The requests that the object store needs from each cloud. Each implementation handles its own
 * retries.
 */
import type { StoredFile } from '../destination/store.ts';

export type CloudLocation = {
  /** Azure calls it a container. */
  readonly bucket: string;
  /** Ends with a slash, unless it is empty. */
  readonly prefix: string;
};

/** An object that must not overwrite another. */
export type NewObject = {
  readonly name: string;
  readonly about: Readonly<Record<string, string>>;
  /**
   * A random id in the metadata, by which a write recognizes its own object. An ETag would at best
   * identify the content.
   */
  readonly writeId: string;
};

export type Head = { readonly writeId: string | undefined };

export type Download = {
  /** Changes when the object is replaced. */
  readonly version: string | undefined;
  /** The offset at which the body begins. A server may ignore the offset that was requested. */
  readonly from: number;
  /** The length of the body. */
  readonly bytes: number | undefined;
  readonly body: AsyncIterable<Uint8Array>;
};

/** An upload in parts. The object is not visible until the upload is complete. */
export interface Upload {
  /** Parts come one at a time and in order. All but the last are a whole number of MiB. */
  send(part: Uint8Array, stop: AbortSignal): Promise<void>;
  /** Fails if the name is taken. */
  complete(): Promise<void>;
  /** Discards the parts. If the upload has already completed, the object stays. */
  abort(): Promise<void>;
  /** Removes what retries of this upload have left behind. Called once the object exists. */
  tidy?(): Promise<void>;
}

/** Names are relative to the location's prefix. Errors are the SDK's own. */
export interface ObjectService {
  /** The objects directly below the prefix, from all pages. */
  list(): Promise<readonly StoredFile[]>;
  /** Returns undefined if there is no such object, as `get` does. */
  head(name: string, stop?: AbortSignal): Promise<Head | undefined>;
  get(name: string, from: number): Promise<Download | undefined>;
  /** Fails if the name is taken. */
  create(object: NewObject, body: Uint8Array, stop?: AbortSignal): Promise<void>;
  replace(name: string, body: Uint8Array): Promise<void>;
  begin(object: NewObject): Promise<Upload>;
  /** A missing object counts as removed. */
  remove(name: string): Promise<void>;
  /**
   * Aborts the unfinished uploads whose names start with `beginning`. Absent if the service drops
   * unfinished uploads by itself.
   */
  removeUnfinished?(beginning: string): Promise<void>;
  /** Whether the error says that the name is taken. */
  isTaken(error: unknown): boolean;
  /**
   * Whether an object that has no write id certainly belongs to another writer, given that our own
   * write has failed with this error.
   */
  isForeignAfter(error: unknown): boolean;
  /** The cause and the remedy of the service's own errors; undefined for others. */
  explain(error: unknown): string | undefined;
}
