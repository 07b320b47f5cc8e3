/**
 * The input of an import, which is read more than once. A pipe or a cloud object is therefore
 * copied first.
 */
import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto';
import { constants, openSync } from 'node:fs';
import { type FileHandle, open, stat, unlink } from 'node:fs/promises';
import { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { addAbortSignal, Readable } from 'node:stream';
import type { Encryption } from '../destination/encryption.ts';
import { type CloudFile, pathText } from './path-argument.ts';

export type ImportInput = {
  /** The plain content, from its start. */
  readonly read: () => AsyncIterable<Uint8Array>;
  readonly close: () => Promise<void>;
  /**
   * If the input is encrypted: the public keys to which a copy of it may be encrypted, because
   * their owners can read the input.
   */
  readonly recipients?: readonly string[];
};

const chunkBytes = 512 * 1024;

/** The first bytes, as Latin-1, of formats that another program must unpack first. */
const packed = [
  ['\x1f\x8b', 'compressed with gzip', 'gzip -d'],
  ['\x28\xb5\x2f\xfd', 'compressed with zstd', 'zstd -d'],
  ['-----BEGIN AGE ENCRYPTED', "in age's ASCII armor", 'age -d -i KEYS | zstd -df'],
] as const;

/** An encrypted file is recognized by its content. Each `read` decrypts it again. */
export async function importInput(
  path: string | CloudFile,
  encryption: Encryption,
  stop: AbortSignal,
): Promise<ImportInput> {
  const what = path === '-' ? 'the input' : pathText(path);
  const { read, close } = await openPath(path, stop);
  try {
    const start = await startOf(read());
    for (const [magic, form, program] of packed) {
      if (!start.startsWith(magic)) continue;
      throw new Error(`${what} is ${form}: pipe it through "${program}", and give - as the file`);
    }
    if (!start.startsWith('age-encryption.org/')) return { read, close };
    const recipients = encryption.ownRecipients;
    return { read: () => encryption.decrypt(read(), what), close, recipients };
  } catch (error) {
    await close();
    throw error;
  }
}

async function openPath(path: string | CloudFile, stop: AbortSignal): Promise<ImportInput> {
  if (typeof path !== 'string') return await privateCopy(path.store.read(path.name), stop);
  if (path === '-' || path === '/dev/stdin') return await copyOf(process.stdin, stop);
  const found = await stat(path);
  if (found.isFIFO()) {
    // Open without blocking, because a signal would not interrupt the wait for a writer.
    const fd = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
    return await copyOf(new Socket({ fd, writable: false }), stop);
  }
  if (!found.isFile()) {
    const kind = found.isDirectory() ? 'folder' : found.isSocket() ? 'socket' : 'device';
    throw new Error(`${path} is a ${kind}: give a file or a pipe`);
  }
  const file = await open(path);
  const before = await file.stat();
  const read = async function* (): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunksOf(file)) {
      const { size, mtimeMs } = await file.stat();
      if (size !== before.size || mtimeMs !== before.mtimeMs) {
        throw new Error(`${path} changed while it was read: repeat the command`);
      }
      yield chunk;
    }
  };
  return { read, close: () => file.close() };
}

/** Keeps the chunks below TMPDIR, so that they can be read more than once. */
export function privateCopy(
  chunks: AsyncIterable<Uint8Array>,
  stop: AbortSignal,
): Promise<ImportInput> {
  return copyOf(Readable.from(chunks, { objectMode: false }), stop);
}

/**
 * The copy is unlinked at once, and encrypted with a key that only this process knows, so a killed
 * process leaves no plaintext behind.
 */
async function copyOf(input: Readable, stop: AbortSignal): Promise<ImportInput> {
  const path = join(tmpdir(), `etcd-ts-import-${randomBytes(8).toString('hex')}`);
  const secret = ['aes-256-ctr', randomBytes(32), randomBytes(16)] as const;
  let file: FileHandle | undefined;
  try {
    const copy = await open(path, 'wx+', 0o600);
    file = copy;
    await unlink(path);
    const cipher = createCipheriv(...secret);
    for await (const chunk of addAbortSignal(stop, input) as AsyncIterable<Uint8Array>) {
      await copy.appendFile(cipher.update(chunk));
    }
    const read = async function* (): AsyncGenerator<Uint8Array> {
      const decipher = createDecipheriv(...secret);
      for await (const chunk of chunksOf(copy)) yield decipher.update(chunk);
    };
    return { read, close: () => copy.close() };
  } catch (cause) {
    input.destroy();
    await file?.close();
    // A cloud's errors already name the object.
    if (!(cause instanceof Error && 'syscall' in cause)) throw cause;
    throw new Error(`the input cannot be copied to ${tmpdir()}`, { cause });
  }
}

async function* chunksOf(file: FileHandle): AsyncGenerator<Uint8Array> {
  for (let position = 0; ; ) {
    const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(chunkBytes), { position });
    if (bytesRead === 0) return;
    position += bytesRead;
    yield buffer.subarray(0, bytesRead);
  }
}

async function startOf(chunks: AsyncIterable<Uint8Array>): Promise<string> {
  for await (const chunk of chunks) return Buffer.from(chunk.subarray(0, 32)).toString('latin1');
  return '';
}
