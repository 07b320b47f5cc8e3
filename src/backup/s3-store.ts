import { readFileSync } from 'node:fs';
import { Agent } from 'node:https';
import {
  AbortMultipartUploadCommand,
  type CompletedPart,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  type GetObjectCommandOutput,
  HeadObjectCommand,
  ListMultipartUploadsCommand,
  PutObjectCommand,
  paginateListObjectsV2,
  S3Client,
  type S3ClientConfig,
  UploadPartCommand,
} from '@aws-sdk/client-s3';
import { systemClock } from '../base/clock.ts';
import type { Environment } from '../ctl/global-flags.ts';
import { isRefusal, isUnknownToServer, isWithoutFile, S3Failure } from './s3-failure.ts';
import type { S3Place, S3Settings } from './s3-settings.ts';
import { FileExists, type Store, type StoredFile, type Write } from './store.ts';

/** Attempts per request, with growing pauses. */
const attemptsMax = 5;
/** Broken connections tolerated while reading one file. */
const breaksMax = 20;
const connectMs = 10_000;
const silenceMs = 60_000;
/** How long a failed upload waits for the part that is being sent. */
const lastPartMs = 20_000;
/** Two parts are in memory at a time: one being sent, one being filled. */
const partBytesMin = 8 * 1024 * 1024;
/** S3 allows 10,000 parts per upload. */
const partsMax = 9_000;

/** A store in a bucket of S3 or a compatible server. */
export class S3Store implements Store {
  readonly location: string;
  readonly #client: S3Client;
  readonly #bucket: string;
  readonly #prefix: string;

  constructor({ bucket, prefix }: S3Place, settings: S3Settings, environment: Environment) {
    this.location = `s3://${bucket}/${prefix}`;
    this.#bucket = bucket;
    this.#prefix = prefix;
    this.#client = new S3Client(clientConfig(settings, environment));
  }

  async list(): Promise<readonly StoredFile[]> {
    const wanted = { Bucket: this.#bucket, Prefix: this.#prefix, Delimiter: '/' };
    const files: StoredFile[] = [];
    const read = async (): Promise<void> => {
      for await (const page of paginateListObjectsV2({ client: this.#client }, wanted)) {
        for (const { Key = '', Size = 0, LastModified } of page.Contents ?? []) {
          const name = Key.slice(this.#prefix.length);
          files.push({ name, bytes: Size, modifiedMs: LastModified?.getTime() ?? 0 });
        }
      }
    };
    await this.#named('', read());
    return files;
  }

  async create(name: string, text: string): Promise<boolean> {
    const request = { ...this.#object(name), Body: text };
    try {
      await this.#client.send(new PutObjectCommand({ ...request, IfNoneMatch: '*' }));
      return true;
    } catch (error) {
      // The answer to the first attempt may have been lost, and the second one refused.
      if (isRefusal(error)) return (await this.readText(name)) === text;
      if (!isUnknownToServer(error)) throw new S3Failure(this.location + name, error);
    }
    if ((await this.readText(name)) !== undefined) return false;
    await this.replace(name, text);
    return true;
  }

  async replace(name: string, text: string): Promise<void> {
    const request = new PutObjectCommand({ ...this.#object(name), Body: text });
    await this.#named(name, this.#client.send(request));
  }

  async readText(name: string): Promise<string | undefined> {
    try {
      const { Body } = await this.#client.send(new GetObjectCommand(this.#object(name)));
      return await Body?.transformToString();
    } catch (error) {
      if (isWithoutFile(error)) return undefined;
      throw new S3Failure(this.location + name, error);
    }
  }

  async write(name: string, chunks: AsyncIterable<Uint8Array>, how: Write): Promise<void> {
    const { bytes, about, stop } = how;
    if (bytes <= partBytesMin) return await this.#writeAtOnce(name, chunks, how);
    const object = this.#object(name);
    if (await this.#exists(name)) throw new FileExists(this.location + name);
    const create = new CreateMultipartUploadCommand({ ...object, Metadata: { ...about } });
    const { UploadId } = await this.#named(name, this.#client.send(create));
    const upload = { ...object, UploadId };
    const failed = new AbortController();
    const abortSignal = AbortSignal.any([stop, failed.signal]);
    const send = async (Body: Uint8Array, PartNumber: number): Promise<CompletedPart> => {
      const part = new UploadPartCommand({ ...upload, PartNumber, Body });
      const sent = this.#client.send(part, { abortSignal });
      return { PartNumber, ETag: (await this.#named(name, sent)).ETag };
    };
    let onItsWay: Promise<CompletedPart> | undefined;
    try {
      const partBytes = Math.max(partBytesMin, Math.ceil(bytes / partsMax));
      const Parts: CompletedPart[] = [];
      for await (const part of inParts(chunks, partBytes)) {
        if (onItsWay !== undefined) Parts.push(await onItsWay);
        onItsWay = send(part, Parts.length + 1);
        onItsWay.catch(() => {}); // The error surfaces where the part is awaited.
      }
      if (onItsWay !== undefined) Parts.push(await onItsWay);
      await this.#complete(name, { ...upload, MultipartUpload: { Parts } });
    } catch (error) {
      // A part that the server finishes after the abort would stay, so it may end first.
      const late = systemClock.after(lastPartMs, failed.signal);
      await Promise.race([onItsWay, late]).catch(() => {});
      failed.abort();
      // If the abort fails, a later save removes the upload.
      await this.#client.send(new AbortMultipartUploadCommand(upload)).catch(() => {});
      throw error;
    }
  }

  /** Writes a small file with one request instead of four; there are many such files. */
  async #writeAtOnce(
    name: string,
    chunks: AsyncIterable<Uint8Array>,
    { about, stop }: Write,
  ): Promise<void> {
    const parts: Uint8Array[] = [];
    for await (const chunk of chunks) parts.push(chunk);
    const Body = Buffer.concat(parts);
    const request = { ...this.#object(name), Body, Metadata: { ...about } };
    const options = { abortSignal: stop };
    try {
      await this.#client.send(new PutObjectCommand({ ...request, IfNoneMatch: '*' }), options);
      return;
    } catch (error) {
      if (isRefusal(error)) {
        // The answer to the first attempt may have been lost, and the second one refused.
        const there: Uint8Array[] = [];
        for await (const chunk of this.read(name)) there.push(chunk);
        if (Body.equals(Buffer.concat(there))) return;
        throw new FileExists(this.location + name);
      }
      if (!isUnknownToServer(error)) throw new S3Failure(this.location + name, error);
    }
    if (await this.#exists(name)) throw new FileExists(this.location + name);
    await this.#named(name, this.#client.send(new PutObjectCommand(request), options));
  }

  /** Resumes at the same offset after a broken connection. */
  async *read(name: string): AsyncGenerator<Uint8Array> {
    let total: number | undefined;
    let at = 0;
    for (let breaks = 0; ; breaks += 1) {
      const rest = at === 0 ? {} : { Range: `bytes=${at}-` };
      const request = new GetObjectCommand({ ...this.#object(name), ...rest });
      const answer = await this.#named(name, this.#client.send(request));
      total ??= answer.ContentLength;
      try {
        for await (const chunk of bodyOf(answer)) {
          at += chunk.length;
          yield chunk;
        }
        return;
      } catch (error) {
        if (at === total) return;
        if (breaks >= breaksMax) throw new S3Failure(this.location + name, error);
      }
    }
  }

  pathOf(): undefined {
    return undefined;
  }

  async remove(name: string): Promise<void> {
    await this.#named(name, this.#client.send(new DeleteObjectCommand(this.#object(name))));
  }

  async removeUnfinished(beginning: string): Promise<void> {
    const { Bucket, Key: Prefix } = this.#object(beginning);
    const request = new ListMultipartUploadsCommand({ Bucket, Prefix });
    const { Uploads = [] } = await this.#named(beginning, this.#client.send(request));
    for (const { Key, UploadId } of Uploads.filter((one) => one.Key?.startsWith(Prefix) === true)) {
      const abort = new AbortMultipartUploadCommand({ Bucket, Key, UploadId });
      await this.#named(beginning, this.#client.send(abort));
    }
  }

  async #complete(
    name: string,
    input: ConstructorParameters<typeof CompleteMultipartUploadCommand>[0],
  ): Promise<void> {
    try {
      await this.#client.send(new CompleteMultipartUploadCommand({ ...input, IfNoneMatch: '*' }));
    } catch (error) {
      if (!isUnknownToServer(error)) throw new S3Failure(this.location + name, error);
      await this.#named(name, this.#client.send(new CompleteMultipartUploadCommand(input)));
    }
  }

  async #exists(name: string): Promise<boolean> {
    try {
      await this.#client.send(new HeadObjectCommand(this.#object(name)));
      return true;
    } catch (error) {
      if (isWithoutFile(error)) return false;
      throw new S3Failure(this.location + name, error);
    }
  }

  #object(name: string): { readonly Bucket: string; readonly Key: string } {
    return { Bucket: this.#bucket, Key: this.#prefix + name };
  }

  async #named<T>(name: string, answer: Promise<T>): Promise<T> {
    return await answer.catch((error: unknown) => {
      throw new S3Failure(this.location + name, error);
    });
  }
}

function bodyOf({ Body }: GetObjectCommandOutput): AsyncIterable<Uint8Array> {
  return Body as unknown as AsyncIterable<Uint8Array>; // Under Node.js the body is a Node stream.
}

/** The SDK takes omitted settings from its own variables and files. */
function clientConfig(settings: S3Settings, environment: Environment): S3ClientConfig {
  const { endpoint, region, isPathStyle, authorityFile, authorityText } = settings;
  const ca = authorityFile === undefined ? authorityText : readFileSync(authorityFile);
  const isSet = (name: string): boolean => (environment[name] ?? '') !== '';
  return {
    ...(endpoint !== undefined && { endpoint }),
    ...(region !== undefined && { region }),
    ...(!isSet('AWS_MAX_ATTEMPTS') && { maxAttempts: attemptsMax }),
    // Compatible servers may not support the newer checksums.
    ...(!isSet('AWS_REQUEST_CHECKSUM_CALCULATION') && {
      requestChecksumCalculation: 'WHEN_REQUIRED',
    }),
    ...(!isSet('AWS_RESPONSE_CHECKSUM_VALIDATION') && {
      responseChecksumValidation: 'WHEN_REQUIRED',
    }),
    forcePathStyle: isPathStyle,
    requestHandler: {
      connectionTimeout: connectMs,
      socketTimeout: silenceMs,
      httpsAgent: new Agent({ keepAlive: true, ...(ca !== undefined && { ca }) }),
    },
  };
}

/** Regroups chunks into upload parts of equal size; only the last may be smaller. */
export async function* inParts(
  chunks: AsyncIterable<Uint8Array>,
  partBytes: number,
): AsyncGenerator<Uint8Array> {
  let part = Buffer.allocUnsafe(partBytes);
  let filled = 0;
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length; ) {
      const taken = chunk.subarray(at, at + partBytes - filled);
      part.set(taken, filled);
      filled += taken.length;
      at += taken.length;
      if (filled < partBytes) continue;
      yield part;
      part = Buffer.allocUnsafe(partBytes); // The previous call is still in flight.
      filled = 0;
    }
  }
  if (filled > 0) yield part.subarray(0, filled);
}
