import { crc32c } from '@node-rs/crc32';
import type { GcsClient } from './gcs-client.ts';
import type { Upload } from './object-service.ts';

/** Every chunk but the last must be a multiple of this. */
const quantumBytes = 256 * 1024;
/** The status that asks for more bytes. */
const incomplete = 308;

/**
 * Sends chunks to the session of a resumable upload. The SDK's own stream is not used, because it
 * takes no abort signal, and deletes the finished object if its checksum differs. Here Google
 * verifies the checksum before the object appears.
 */
export class GcsUpload implements Upload {
  readonly #client: GcsClient;
  readonly #session: string;
  #sentBytes = 0;
  #checksum = 0;
  /** A last part that can only be sent together with the total size. */
  #tail: Uint8Array = Buffer.alloc(0);

  constructor(client: GcsClient, session: string) {
    this.#client = client;
    this.#session = session;
  }

  async send(part: Uint8Array, stop: AbortSignal): Promise<void> {
    if (part.length % quantumBytes !== 0) {
      this.#tail = part;
      return;
    }
    await this.#sendChunk(part, undefined, stop);
    this.#checksum = crc32c(part, this.#checksum);
    this.#sentBytes += part.length;
  }

  async complete(tail = this.#tail, stop?: AbortSignal): Promise<void> {
    const checksum = Buffer.alloc(4);
    checksum.writeUInt32BE(crc32c(tail, this.#checksum));
    await this.#sendChunk(tail, checksum.toString('base64'), stop);
  }

  /** Google confirms the abort with status 499. An abandoned session expires after a week. */
  async abort(): Promise<void> {
    const validateStatus = (): boolean => true;
    await this.#client.auth.request({ url: this.#session, method: 'DELETE', validateStatus });
  }

  /**
   * The last chunk carries the object's `checksum`. Google may keep only the beginning of a chunk.
   * It ignores bytes that it already has, so a request can safely be repeated.
   */
  async #sendChunk(chunk: Uint8Array, checksum: string | undefined, stop?: AbortSignal) {
    const end = this.#sentBytes + chunk.length;
    for (let at = this.#sentBytes; ; ) {
      const range = at === end ? '*' : `${at}-${end - 1}`;
      const request = {
        url: this.#session,
        method: 'PUT',
        data: chunk.subarray(at - this.#sentBytes),
        headers: {
          'content-range': `bytes ${range}/${checksum === undefined ? '*' : end}`,
          ...(checksum !== undefined && { 'x-goog-hash': `crc32c=${checksum}` }),
        },
        validateStatus: (status: number) => status < 300 || status === incomplete,
        // The SDK's redactor removes secrets from the request that an error carries. It would take
        // seconds to search the whole body, and that request is never shown.
        errorRedactor: false,
        ...(stop && { signal: stop }),
      } as const;
      const answer = await this.#client.send(() => this.#client.auth.request(request), stop);
      if (answer.status !== incomplete && checksum !== undefined) return;
      const kept = Number(/^bytes=0-(\d+)$/.exec(answer.headers.get('range') ?? '')?.[1] ?? -1) + 1;
      if (kept === end && checksum === undefined) return;
      if (kept <= at || kept > end) {
        throw new Error(`Cloud Storage has kept ${kept} of the ${end} bytes that were sent`);
      }
      at = kept;
    }
  }
}
