import { createHash, randomUUID } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { systemClock } from '../../base/clock.ts';
import { FileExists, type Store, type StoredFile, type Write } from '../destination/store.ts';
import type { Download, NewObject, ObjectService } from './object-service.ts';
import { inParts, PartSender, partBytesFor } from './parts.ts';
import { errorText } from './requests.ts';

/** How many broken connections are tolerated while one file is read. */
const breaksMax = 20;
/** How long a stopped write may take to learn whether its object arrived. */
const lastLookMs = 5_000;

type FailedWrite = { readonly object: NewObject; readonly sha256: string; readonly error: unknown };

/**
 * Keeps the files of backups in a bucket of any cloud. Every error is one line that names the
 * affected location.
 */
export class ObjectStore implements Store {
  readonly location: string;
  readonly #service: ObjectService;

  constructor(location: string, service: ObjectService) {
    this.location = location;
    this.#service = service;
  }

  async list(): Promise<readonly StoredFile[]> {
    const files = await this.#named('', this.#service.list());
    // Leave out the object that has the name of the prefix itself. Web consoles create one to
    // represent a folder.
    return files.filter(({ name }) => name !== '');
  }

  async create(name: string, text: string): Promise<boolean> {
    if ((await this.#named(name, this.#service.head(name))) !== undefined) return false;
    return await this.#putNew({ name, about: {}, writeId: randomUUID() }, Buffer.from(text));
  }

  async replace(name: string, text: string): Promise<void> {
    await this.#named(name, this.#service.replace(name, Buffer.from(text)));
  }

  /** Starts over after a broken connection, since a small file may be replaced at any time. */
  async readText(name: string): Promise<string | undefined> {
    for (let breaks = 0; ; breaks += 1) {
      const download = await this.#named(name, this.#service.get(name, 0));
      if (download === undefined) return undefined;
      try {
        return (await buffer(download.body)).toString();
      } catch (error) {
        if (breaks >= breaksMax) throw this.#failure(name, error);
      }
    }
  }

  async write(name: string, chunks: AsyncIterable<Uint8Array>, how: Write): Promise<void> {
    const { bytes, about, stop } = how;
    // Checking first saves a needless upload. Also, some servers ignore the condition that prevents
    // overwriting.
    const there = await this.#named(name, this.#service.head(name, stop));
    if (there !== undefined) throw new FileExists(this.location + name);
    const object = { name, about, writeId: randomUUID() };
    const partBytes = partBytesFor(bytes);
    const hash = createHash('sha256');
    let whole: Uint8Array = Buffer.alloc(0);
    let parts: PartSender | undefined;
    try {
      for await (const part of inParts(chunks, partBytes)) {
        if (parts === undefined && part.length < partBytes) {
          whole = part; // A small file takes fewer requests.
          break;
        }
        parts ??= new PartSender(await this.#named(name, this.#service.begin(object)));
        hash.update(part);
        await this.#named(name, parts.add(part, stop));
      }
      if (parts !== undefined) await this.#named(name, parts.flush());
    } catch (error) {
      await parts?.abort();
      throw error;
    }
    const isOwn = await (parts === undefined
      ? this.#putNew(object, whole, stop)
      : this.#complete(object, parts, hash.digest('hex')));
    if (!isOwn) throw new FileExists(this.location + name);
  }

  /** Resumes at the same offset after a broken connection, unless the file has changed. */
  async *read(name: string): AsyncGenerator<Uint8Array> {
    let first: Download | undefined;
    let at = 0;
    for (let breaks = 0; ; breaks += 1) {
      const download = await this.#named(name, this.#service.get(name, at));
      if (download === undefined) throw this.#failure(name, new Error('there is no such file'));
      first ??= download;
      let repeated = at - download.from;
      try {
        for await (const chunk of download.body) {
          if (download.version !== first.version) break;
          const fresh = chunk.subarray(repeated);
          repeated -= chunk.length - fresh.length;
          at += fresh.length;
          if (fresh.length > 0) yield fresh;
        }
      } catch (error) {
        if (at === first.bytes) return;
        if (breaks >= breaksMax) throw this.#failure(name, error);
        continue;
      }
      if (download.version === first.version) return;
      throw this.#failure(name, new Error('it was replaced while it was read'));
    }
  }

  pathOf(): undefined {
    return undefined;
  }

  async remove(name: string): Promise<void> {
    await this.#named(name, this.#service.remove(name));
  }

  async removeUnfinished(beginning: string): Promise<void> {
    const removal = this.#service.removeUnfinished?.(beginning);
    if (removal !== undefined) await this.#named(beginning, removal);
  }

  /** Returns false if another write took the name. */
  async #putNew(object: NewObject, body: Uint8Array, stop?: AbortSignal): Promise<boolean> {
    try {
      await this.#service.create(object, body, stop);
      return true;
    } catch (error) {
      const sha256 = createHash('sha256').update(body).digest('hex');
      const lastLook = stop?.aborted ? systemClock.timeout(lastLookMs) : undefined;
      return await this.#isOwn({ object, sha256, error }, lastLook);
    }
  }

  /** Returns false if another write took the name. */
  async #complete(object: NewObject, parts: PartSender, sha256: string): Promise<boolean> {
    try {
      await parts.upload.complete();
    } catch (error) {
      await parts.abort(); // Abort first, so that no object appears after the check below.
      if (!(await this.#isOwn({ object, sha256, error }))) return false;
    }
    await parts.upload.tidy?.();
    return true;
  }

  /**
   * After a failed write, finds out whether the object with this name is ours, because an attempt
   * may have succeeded although its answer was lost. Throws the write's error if there is no
   * object, or if the check fails too.
   */
  async #isOwn({ object, sha256, error }: FailedWrite, stop?: AbortSignal): Promise<boolean> {
    const failure = this.#failure(object.name, error);
    const there = await this.#service.head(object.name, stop).catch(() => {
      throw failure;
    });
    if (there === undefined && this.#service.isTaken(error)) return false; // Removed meanwhile.
    if (there === undefined) throw failure;
    if (there.writeId !== undefined) return there.writeId === object.writeId;
    if (this.#service.isForeignAfter(error)) return false;
    // The object has no write id, but the server may simply keep no metadata. Then only the content
    // can tell whose it is.
    const hash = createHash('sha256');
    for await (const chunk of this.read(object.name)) hash.update(chunk);
    return hash.digest('hex') === sha256;
  }

  async #named<T>(name: string, answer: Promise<T>): Promise<T> {
    return await answer.catch((error: unknown) => {
      throw this.#failure(name, error);
    });
  }

  #failure(name: string, error: unknown): Error {
    return new Error(
      `${this.location}${name}: ${this.#service.explain(error) ?? errorText(error)}`,
    );
  }
}
