import { createHmac, timingSafeEqual } from 'node:crypto';
import { latin1Text } from '../../../base/bytes.ts';
import type { Clock } from '../../../base/clock.ts';
import type { Random } from '../../../base/random.ts';
import type { PasswordHasher } from './password-hasher.ts';

type VerifiedPasswordsOptions = {
  readonly hasher: Pick<PasswordHasher, 'matches'>;
  readonly random: Random;
  readonly clock: Pick<Clock, 'every'>;
  /** When it is full, further passwords are not remembered. */
  readonly countMax: number;
  readonly keptMsMax: number;
};

/**
 * `byHash` maps a stored bcrypt hash to the digest of the password that matched it. So a changed
 * password or a deleted user finds no digest.
 */
type Digests = { readonly key: Uint8Array; readonly byHash: Map<string, Uint8Array> };

const keyBytes = 32;

/**
 * Skips bcrypt for a password that has recently matched. Any other password still costs a full
 * bcrypt. If the process's memory leaked out, the digests would allow fast guessing, so all of them
 * are dropped after a short time, together with their key.
 */
export class VerifiedPasswords {
  readonly #options: VerifiedPasswordsOptions;
  #digests: Digests | undefined;

  constructor(options: VerifiedPasswordsOptions) {
    this.#options = options;
  }

  async matches(password: string, storedHash: Uint8Array): Promise<boolean> {
    const hash = latin1Text(storedHash);
    if (this.#has(password, hash)) return true;
    if (!(await this.#options.hasher.matches(password, storedHash))) return false;
    this.#digests ??= this.#begin();
    const { key, byHash } = this.#digests;
    if (byHash.size < this.#options.countMax) byHash.set(hash, digestOf(key, hash, password));
    return true;
  }

  #has(password: string, hash: string): boolean {
    if (this.#digests === undefined) return false;
    const { key, byHash } = this.#digests;
    const known = byHash.get(hash);
    return known !== undefined && timingSafeEqual(known, digestOf(key, hash, password));
  }

  #begin(): Digests {
    const { random, clock, keptMsMax } = this.#options;
    const key = Uint8Array.from({ length: keyBytes }, () => random.below(256));
    const stop = clock.every(keptMsMax, () => {
      stop();
      key.fill(0);
      this.#digests = undefined;
    });
    return { key, byHash: new Map() };
  }
}

/** The stored hash is the salt: two users with one password have different digests. */
function digestOf(key: Uint8Array, hash: string, password: string): Uint8Array {
  return createHmac('sha256', key).update(hash).update(password).digest();
}
