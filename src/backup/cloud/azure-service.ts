import { createHash, getFips } from 'node:crypto';
import type { BlockBlobClient, ContainerClient, RestError } from '@azure/storage-blob';
import type { Environment } from '../../command-support/session/global-flags.ts';
import type { StoredFile } from '../destination/store.ts';
import { containerClient } from './azure-client.ts';
import { explain, hasCode, isRetryable } from './azure-failure.ts';
import type { AzureSettings } from './azure-settings.ts';
import type {
  CloudLocation,
  Download,
  Head,
  NewObject,
  ObjectService,
  Upload,
} from './object-service.ts';
import { notAListing, withAttempts } from './requests.ts';

/** A metadata name must be a C# identifier, and Azure returns it in lower case. */
const writeIdKey = 'write_id';

type Sending = { readonly abortSignal?: AbortSignal };

/**
 * Block blobs in a container of Azure Blob Storage. An upload cannot be aborted. Azure drops
 * uncommitted blocks a week after the last block was sent, and no listing shows them meanwhile.
 */
export class AzureService implements ObjectService {
  readonly #container: ContainerClient;
  readonly #prefix: string;

  constructor(
    { bucket, prefix }: CloudLocation,
    settings: AzureSettings,
    environment: Environment,
  ) {
    this.#container = containerClient(bucket, settings, environment);
    this.#prefix = prefix;
  }

  /** Reads all pages. An empty page does not end the listing: more pages may follow. */
  async list(): Promise<readonly StoredFile[]> {
    const files: StoredFile[] = [];
    let continuationToken = '';
    do {
      const after = continuationToken === '' ? {} : { continuationToken };
      const page = await send(() =>
        this.#container.listBlobsByHierarchy('/', { prefix: this.#prefix }).byPage(after).next(),
      ).catch((error: unknown) => {
        // The SDK parses any answer with status 200 as a listing, and throws a TypeError if parts
        // are missing.
        const isMalformed = error instanceof TypeError && !('code' in error);
        throw isMalformed || (error as RestError).statusCode === 200 ? notAListing() : error;
      });
      if (page.done) break;
      for (const { name, properties } of page.value.segment.blobItems) {
        const { contentLength: bytes = 0, lastModified } = properties;
        const modifiedMs = lastModified.getTime();
        files.push({ name: name.slice(this.#prefix.length), bytes, modifiedMs });
      }
      continuationToken = page.value.continuationToken ?? '';
    } while (continuationToken !== '');
    return files;
  }

  async head(name: string, stop?: AbortSignal): Promise<Head | undefined> {
    const blob = this.#blob(name);
    const found = await send((sending) => blob.getProperties(sending), stop).catch(unlessMissing);
    return found && { writeId: found.metadata?.[writeIdKey] };
  }

  async get(name: string, from: number): Promise<Download | undefined> {
    const download = () => this.#blob(name).download(from, undefined, { maxRetryRequests: 0 });
    const answer = await send(download).catch(unlessMissing);
    if (answer === undefined) return undefined;
    const body = answer.readableStreamBody as AsyncIterable<Uint8Array>;
    const { etag: version, contentLength: bytes, contentRange } = answer;
    return { version, from: contentRange === undefined ? 0 : from, bytes, body };
  }

  async create(object: NewObject, body: Uint8Array, stop?: AbortSignal): Promise<void> {
    await this.#put(object.name, body, withoutOverwriting(object), stop);
  }

  async replace(name: string, body: Uint8Array): Promise<void> {
    await this.#put(name, body, {});
  }

  begin(object: NewObject): Promise<Upload> {
    const blob = this.#blob(object.name);
    const ids: string[] = [];
    return Promise.resolve({
      async send(part, stop) {
        // All writers of a blob share its uncommitted blocks, so each id includes the random id of
        // this write. Azure requires that all ids of a blob have the same length.
        const id = btoa(`${object.writeId}-${`${ids.length}`.padStart(5, '0')}`);
        const md5 = md5Of(part);
        const checked = md5 && { transactionalContentMD5: md5 };
        await send((how) => blob.stageBlock(id, part, part.length, { ...how, ...checked }), stop);
        ids.push(id);
      },
      async complete() {
        await send(() => blob.commitBlockList(ids, withoutOverwriting(object)));
      },
      abort: () => Promise.resolve(),
    });
  }

  async remove(name: string): Promise<void> {
    await send(() => this.#blob(name).delete()).catch(unlessMissing);
  }

  isTaken(error: unknown): boolean {
    return hasCode(error, 'BlobAlreadyExists', 'ConditionNotMet');
  }

  /**
   * Azure always keeps metadata, so an object without a write id (see `NewObject`) is another
   * writer's.
   */
  isForeignAfter(): boolean {
    return true;
  }

  explain(error: unknown): string | undefined {
    return explain(error);
  }

  async #put(name: string, body: Uint8Array, options: object, stop?: AbortSignal): Promise<void> {
    const md5 = md5Of(body);
    const all = { ...options, ...(md5 && { blobHTTPHeaders: { blobContentMD5: md5 } }) };
    await send((how) => this.#blob(name).upload(body, body.length, { ...all, ...how }), stop);
  }

  #blob(name: string): BlockBlobClient {
    return this.#container.getBlockBlobClient(this.#prefix + name);
  }
}

function send<T>(request: (sending: Sending) => Promise<T>, abortSignal?: AbortSignal): Promise<T> {
  return withAttempts(() => request(abortSignal ? { abortSignal } : {}), isRetryable, abortSignal);
}

function withoutOverwriting({ about, writeId }: NewObject) {
  return { conditions: { ifNoneMatch: '*' }, metadata: { ...about, [writeIdKey]: writeId } };
}

/**
 * Azure refuses a body that does not match its MD5. In FIPS mode OpenSSL has no MD5, so none is
 * sent.
 */
function md5Of(body: Uint8Array): Uint8Array | undefined {
  return getFips() === 0 ? createHash('md5').update(body).digest() : undefined;
}

function unlessMissing(error: unknown): undefined {
  if (!hasCode(error, 'BlobNotFound')) throw error;
}
