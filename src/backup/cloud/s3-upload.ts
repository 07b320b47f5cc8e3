/** Single and multipart uploads that never overwrite. They adapt to what each server supports. */
import { createHash, getFips } from 'node:crypto';
import {
  AbortMultipartUploadCommand,
  type CompletedPart,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  ListMultipartUploadsCommand,
  PutObjectCommand,
  type S3Client,
  UploadPartCommand,
} from '@aws-sdk/client-s3';
import type { Upload } from './object-service.ts';
import { hasCode, isUnsupportedHeader, mayRefuseChecksum } from './s3-failure.ts';
import type { S3Settings } from './s3-settings.ts';

/** One cleanup reads at most this many pages, each of a thousand unfinished uploads. */
const pagesMax = 100;

export type S3Object = { readonly Bucket: string; readonly Key: string };
type Checksum = { readonly ContentMD5?: string };
type Condition = { readonly IfNoneMatch?: '*' };

/** Sends an account's uploads, and remembers whether the server refuses checksums. */
export class Uploader {
  readonly client: S3Client;
  readonly encryption: S3Settings['encryption'];
  #sendsMd5: boolean;

  constructor(client: S3Client, { encryption, sendsSdkChecksums }: S3Settings) {
    this.client = client;
    this.encryption = encryption;
    // Some servers take only one checksum, and OpenSSL in FIPS mode has no MD5.
    this.#sendsMd5 = !sendsSdkChecksums && getFips() === 0;
  }

  async put(
    object: S3Object & Condition,
    Body: Uint8Array,
    abortSignal?: AbortSignal,
  ): Promise<void> {
    await this.withChecksum(Body, (checksum) => {
      const put = new PutObjectCommand({ ...object, ...this.encryption, ...checksum, Body });
      return this.client.send(put, abortSignal && { abortSignal });
    });
  }

  /** Object Lock demands a checksum, and Content-MD5 is the one that nearly every server takes. */
  async withChecksum<T>(body: Uint8Array, send: (checksum: Checksum) => Promise<T>): Promise<T> {
    if (!this.#sendsMd5) return await send({});
    try {
      return await send({ ContentMD5: createHash('md5').update(body).digest('base64') });
    } catch (first) {
      if (!mayRefuseChecksum(first)) throw first;
      const answer = await send({}).catch((second: unknown) => {
        // The checksum was not the cause. Report the first error, because the second may be only
        // about the missing checksum.
        throw mayRefuseChecksum(second) && !isUnsupportedHeader(second) ? first : second;
      });
      this.#sendsMd5 = false;
      return answer;
    }
  }

  /**
   * Aborts unfinished uploads whose key begins with `Key`. AWS cannot limit the right to list them
   * to a prefix, so an account may lack that right. The bucket's lifecycle rule must then remove
   * them.
   */
  async abortAll({ Bucket, Key: Prefix }: S3Object, matchesKey = (_key: string) => true) {
    const unlessHopeless = (error: unknown): undefined => {
      if (!hasCode(error, 'AccessDenied', 'NoSuchUpload') && !isUnsupportedHeader(error))
        throw error;
    };
    let after = {};
    for (let pages = 0; pages < pagesMax; pages += 1) {
      const request = new ListMultipartUploadsCommand({ Bucket, Prefix, ...after });
      const page = await this.client.send(request).catch(unlessHopeless);
      for (const { Key = '', UploadId } of page?.Uploads ?? []) {
        if (!Key.startsWith(Prefix) || !matchesKey(Key)) continue;
        const abort = new AbortMultipartUploadCommand({ Bucket, Key, UploadId });
        await this.client.send(abort).catch(unlessHopeless);
      }
      if (page?.IsTruncated !== true) return;
      after = { KeyMarker: page.NextKeyMarker, UploadIdMarker: page.NextUploadIdMarker };
    }
  }
}

/** Sends a conditional write, and repeats it without the condition if the server lacks support. */
export async function withoutOverwriting(
  send: (condition: Condition) => Promise<unknown>,
): Promise<void> {
  await send({ IfNoneMatch: '*' }).catch(async (error: unknown) => {
    if (!isUnsupportedHeader(error)) throw error;
    await send({});
  });
}

export async function beginUpload(
  uploader: Uploader,
  object: S3Object & { readonly Metadata: Record<string, string> },
): Promise<Upload> {
  const { client, encryption } = uploader;
  const create = new CreateMultipartUploadCommand({ ...object, ...encryption });
  const { UploadId, $metadata } = await client.send(create);
  const upload = { Bucket: object.Bucket, Key: object.Key, UploadId };
  const Parts: CompletedPart[] = [];
  return {
    async send(Body, abortSignal) {
      const PartNumber = Parts.length + 1;
      const { ETag } = await uploader.withChecksum(Body, (checksum) => {
        const part = new UploadPartCommand({ ...upload, ...checksum, PartNumber, Body });
        return client.send(part, { abortSignal });
      });
      Parts.push({ PartNumber, ETag });
    },
    async complete() {
      const input = { ...upload, MultipartUpload: { Parts } };
      await withoutOverwriting((condition) =>
        client.send(new CompleteMultipartUploadCommand({ ...input, ...condition })),
      );
    },
    async abort() {
      await client.send(new AbortMultipartUploadCommand(upload));
    },
    // If the request to begin was retried, an earlier attempt may have left an upload whose id
    // never arrived. Now that the object exists, no other upload of it can succeed, so all are
    // aborted.
    async tidy() {
      if ($metadata.attempts === 1) return;
      await uploader.abortAll(upload, (key) => key === upload.Key).catch(() => {});
    },
  };
}
