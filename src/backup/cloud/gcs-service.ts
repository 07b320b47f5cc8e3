import { once } from 'node:events';
import type { File, GetFilesOptions } from '@google-cloud/storage';
import type { Environment } from '../../command-support/session/global-flags.ts';
import type { StoredFile } from '../destination/store.ts';
import { GcsClient } from './gcs-client.ts';
import { explain, statusOf } from './gcs-failure.ts';
import type { GcsSettings } from './gcs-settings.ts';
import { GcsUpload } from './gcs-upload.ts';
import type { CloudLocation, Download, Head, NewObject, ObjectService } from './object-service.ts';
import { notAListing, withAttempts } from './requests.ts';

const writeIdKey = 'write-id';
const contentType = 'application/octet-stream';

type Answer = { readonly status: number; readonly headers: Headers };

/**
 * Objects in a bucket of Google Cloud Storage. Small objects use a resumable upload too. The SDK's
 * single-request upload separates its parts by a fixed boundary string, which the value of an etcd
 * key could contain.
 */
export class GcsService implements ObjectService {
  readonly #client: GcsClient;
  readonly #prefix: string;

  constructor({ bucket, prefix }: CloudLocation, settings: GcsSettings, environment: Environment) {
    this.#client = new GcsClient(bucket, settings, environment);
    this.#prefix = prefix;
  }

  /** Reads all pages. An empty page does not end the listing: more pages may follow. */
  async list(): Promise<readonly StoredFile[]> {
    const files: StoredFile[] = [];
    let next: GetFilesOptions | null = { prefix: this.#prefix, delimiter: '/' };
    while (next) {
      const query: GetFilesOptions = { ...next, autoPaginate: false };
      const ask = () => this.#client.bucket.getFiles(query);
      const [page, following, answer] = await this.#client.send(ask);
      if (!isListing(answer)) throw notAListing();
      for (const { name, metadata } of page) {
        const [bytes, modifiedMs] = [Number(metadata.size ?? 0), Date.parse(`${metadata.updated}`)];
        files.push({ name: name.slice(this.#prefix.length), bytes, modifiedMs });
      }
      next = following;
    }
    return files;
  }

  async head(name: string, stop?: AbortSignal): Promise<Head | undefined> {
    const ask = () => this.#file(name).getMetadata();
    const found = await this.#client.send(ask, stop).catch(unlessMissing);
    return found && { writeId: found[0].metadata?.[writeIdKey]?.toString() };
  }

  async get(name: string, start: number): Promise<Download | undefined> {
    const download = async (): Promise<Download> => {
      // Backups carry checksums of their own, which also cover a resumed download.
      const body = this.#file(name).createReadStream(start > 0 ? { start } : { validation: false });
      body.on('error', () => {}); // It surfaces where the body is read.
      const answered = once(body, 'response');
      body.read(0); // The first read sends the request.
      const [{ status, headers }] = (await answered) as [Answer];
      const length = headers.get('content-length');
      return {
        version: headers.get('x-goog-generation') ?? undefined,
        from: status === 206 ? start : 0,
        bytes: length === null ? undefined : Number(length),
        body,
      };
    };
    return await this.#client.send(download).catch(unlessMissing);
  }

  async create(object: NewObject, body: Uint8Array, stop?: AbortSignal): Promise<void> {
    const upload = async () => (await this.begin(object, stop)).complete(body, stop);
    await withAttempts(upload, isSessionLost, stop);
  }

  async replace(name: string, body: Uint8Array): Promise<void> {
    const upload = async () =>
      (await this.#begin(name, { metadata: { contentType } })).complete(body);
    await withAttempts(upload, isSessionLost);
  }

  /** The condition on generation 0 means that no live object may have this name. */
  async begin({ name, about, writeId }: NewObject, stop?: AbortSignal): Promise<GcsUpload> {
    const metadata = { contentType, metadata: { ...about, [writeIdKey]: writeId } };
    return await this.#begin(name, { metadata, preconditionOpts: { ifGenerationMatch: 0 } }, stop);
  }

  /** With Object Versioning this makes the object noncurrent, which a retention policy allows. */
  async remove(name: string): Promise<void> {
    await this.#client.send(() => this.#file(name).delete()).catch(unlessMissing);
  }

  isTaken(error: unknown): boolean {
    return statusOf(error) === 412;
  }

  /**
   * Google always keeps metadata, so an object without a write id (see `NewObject`) is another
   * writer's.
   */
  isForeignAfter(): boolean {
    return true;
  }

  explain(error: unknown): string | undefined {
    return explain(error);
  }

  async #begin(name: string, options: object, stop?: AbortSignal): Promise<GcsUpload> {
    const begin = () => this.#file(name).createResumableUpload(options);
    const [session] = await this.#client.send(begin, stop);
    return new GcsUpload(this.#client, session);
  }

  #file(name: string): File {
    return this.#client.bucket.file(this.#prefix + name);
  }
}

/**
 * Whether the upload's session has ended. Google then requires a new session from the first byte,
 * which is possible only for a file that is still in memory.
 */
function isSessionLost(error: unknown): boolean {
  return statusOf(error) === 410;
}

/**
 * Whether the answer is a listing of objects. An emulator may leave out the field `kind`, so any
 * JSON object counts.
 */
function isListing(answer: unknown): boolean {
  return (answer as { readonly data?: object } | undefined)?.data?.constructor === Object;
}

/**
 * A missing bucket gives the same status and reason as a missing object. A listing or an upload
 * reports the missing bucket.
 */
function unlessMissing(error: unknown): undefined {
  if (statusOf(error) !== 404) throw error;
}
