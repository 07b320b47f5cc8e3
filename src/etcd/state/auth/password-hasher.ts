import type { hash, verify } from '@node-rs/bcrypt';
import { utf8Bytes } from '../../../base/bytes.ts';
import { EtcdError } from '../../../proto/errors.ts';

export type PasswordHasherOptions = {
  /** `--bcrypt-cost` */
  readonly cost: number;
};

type Bcrypt = { readonly hash: typeof hash; readonly verify: typeof verify };

/** bcrypt's input limit. As in Go, checking a longer password uses only this many bytes. */
export const passwordBytesMax = 72;

/** Runs bcrypt on Node's thread pool. The disk needs those threads too, so callers run few. */
export class PasswordHasher {
  readonly #options: PasswordHasherOptions;
  /** Loaded on first use, since most members never handle a password. */
  #bcrypt: Promise<Bcrypt> | undefined;

  constructor(options: PasswordHasherOptions) {
    this.#options = options;
  }

  /** `$2a$…`, as Go writes it. Throws PasswordTooLong. */
  async hash(password: string): Promise<string> {
    if (utf8Bytes(password).length > passwordBytesMax) throw new EtcdError('PasswordTooLong');
    const { hash } = await this.#load();
    return await hash(password, { cost: this.#options.cost, version: '2a' });
  }

  /** False also when there is no hash. */
  async matches(password: string, passwordHash: Uint8Array): Promise<boolean> {
    const { verify } = await this.#load();
    return await verify(password, passwordHash);
  }

  #load(): Promise<Bcrypt> {
    this.#bcrypt ??= import('@node-rs/bcrypt');
    return this.#bcrypt;
  }
}

const base64 = /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/;

/**
 * Decodes the base64 bcrypt hash in a replicated request; empty if no password was given. Only
 * members older than 3.5 replicate a plain password, and those cannot join this cluster.
 */
export function decodeHash(request: {
  readonly password: string;
  readonly hashedPassword: string;
}): Uint8Array {
  if (request.password !== '' && request.hashedPassword === '') {
    throw new EtcdError('NoPasswordUser');
  }
  const text = request.hashedPassword.replace(/[\r\n]/g, '');
  if (!base64.test(text)) throw new EtcdError('NoPasswordUser');
  return new Uint8Array(Buffer.from(text, 'base64'));
}

export function encodeHash(hash: string): string {
  return Buffer.from(hash).toString('base64');
}
