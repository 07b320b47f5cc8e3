import {
  DeleteObjectCommand,
  GetObjectCommand,
  HeadObjectCommand,
  paginateListObjectsV2,
  type S3Client,
} from '@aws-sdk/client-s3';
import type { Environment } from '../../command-support/session/global-flags.ts';
import type { StoredFile } from '../destination/store.ts';
import type {
  CloudLocation,
  Download,
  Head,
  NewObject,
  ObjectService,
  Upload,
} from './object-service.ts';
import { notAListing } from './requests.ts';
import { s3Client } from './s3-client.ts';
import { explain, isNotFound, statusOf, wasRefused } from './s3-failure.ts';
import type { S3Settings } from './s3-settings.ts';
import { beginUpload, type S3Object, Uploader, withoutOverwriting } from './s3-upload.ts';

const writeIdKey = 'write-id';

type Sending = { readonly abortSignal?: AbortSignal };

/** Objects in a bucket of S3 or a compatible server. */
export class S3Service implements ObjectService {
  readonly #client: S3Client;
  readonly #uploader: Uploader;
  readonly #bucket: string;
  readonly #prefix: string;

  constructor({ bucket, prefix }: CloudLocation, settings: S3Settings, environment: Environment) {
    this.#bucket = bucket;
    this.#prefix = prefix;
    this.#client = s3Client(settings, environment);
    this.#uploader = new Uploader(this.#client, settings);
  }

  async list(beginning = '', sending: Sending = {}): Promise<readonly StoredFile[]> {
    const wanted = { Bucket: this.#bucket, Prefix: this.#prefix + beginning, Delimiter: '/' };
    const files: StoredFile[] = [];
    for await (const page of paginateListObjectsV2({ client: this.#client }, wanted, sending)) {
      const { $metadata: _, ...fields } = page;
      if (Object.values(fields).every((value) => value === undefined)) throw notAListing();
      for (const { Key = '', Size = 0, LastModified } of page.Contents ?? []) {
        const name = Key.slice(this.#prefix.length);
        files.push({ name, bytes: Size, modifiedMs: LastModified?.getTime() ?? 0 });
      }
    }
    return files;
  }

  async head(name: string, abortSignal?: AbortSignal): Promise<Head | undefined> {
    const sending = abortSignal ? { abortSignal } : {};
    const head = () => this.#client.send(new HeadObjectCommand(this.#object(name)), sending);
    const found = await this.#unlessMissing(name, head, sending);
    return found && { writeId: found.Metadata?.[writeIdKey] };
  }

  async get(name: string, from: number): Promise<Download | undefined> {
    const request = { ...this.#object(name), ...(from > 0 && { Range: `bytes=${from}-` }) };
    const get = () => this.#client.send(new GetObjectCommand(request));
    const answer = await this.#unlessMissing(name, get);
    if (answer === undefined) return undefined;
    // Under Node.js the body is a Node stream.
    const body = answer.Body as unknown as AsyncIterable<Uint8Array>;
    const { ETag: version, ContentLength: bytes, ContentRange } = answer;
    return { version, from: ContentRange === undefined ? 0 : from, bytes, body };
  }

  async create(object: NewObject, body: Uint8Array, stop?: AbortSignal): Promise<void> {
    const fields = this.#newObject(object);
    await withoutOverwriting((condition) =>
      this.#uploader.put({ ...fields, ...condition }, body, stop),
    );
  }

  async replace(name: string, body: Uint8Array): Promise<void> {
    await this.#uploader.put(this.#object(name), body);
  }

  async begin(object: NewObject): Promise<Upload> {
    return await beginUpload(this.#uploader, this.#newObject(object));
  }

  /** In a versioned bucket this adds a delete marker, which Object Lock allows. */
  async remove(name: string): Promise<void> {
    await this.#client.send(new DeleteObjectCommand(this.#object(name))).catch((error: unknown) => {
      if (!isNotFound(error)) throw error;
    });
  }

  async removeUnfinished(beginning: string): Promise<void> {
    await this.#uploader.abortAll(this.#object(beginning));
  }

  isTaken(error: unknown): boolean {
    return statusOf(error) === 412;
  }

  /**
   * Some S3-compatible servers keep no metadata, so an object without a write id may be ours. It is
   * certainly another writer's only if our write was refused.
   */
  isForeignAfter(error: unknown): boolean {
    return wasRefused(error);
  }

  explain(error: unknown): string | undefined {
    return explain(error);
  }

  /**
   * An account that may list only a prefix gets 403 instead of 404 for a missing key. A listing
   * then shows whether the key exists.
   */
  async #unlessMissing<T>(name: string, ask: () => Promise<T>, sending: Sending = {}) {
    for (let isListed = false; ; isListed = true) {
      try {
        return await ask();
      } catch (error) {
        if (isNotFound(error)) return undefined;
        if (statusOf(error) !== 403 || isListed) throw error;
      }
      const files = await this.list(name, sending).catch((error: unknown) => {
        if (statusOf(error) !== 403) throw error;
        return this.list('', sending); // A policy may allow exactly one prefix.
      });
      // A listed file may have been created just now, so it is asked for once more.
      if (!files.some((file) => file.name === name)) return undefined;
    }
  }

  #object(name: string): S3Object {
    return { Bucket: this.#bucket, Key: this.#prefix + name };
  }

  #newObject({ name, about, writeId }: NewObject) {
    return { ...this.#object(name), Metadata: { ...about, [writeIdKey]: writeId } };
  }
}
