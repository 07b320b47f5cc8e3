import type { Random } from '../../../base/random.ts';

export type SimpleTokensOptions = {
  /** `--auth-token-ttl`; each use of a token restarts it. */
  readonly ttlMs: number;
  readonly tokensMax: number;
};

type Held = { readonly username: string; expiresMs: number };

const letters = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ';
const prefixLetters = 16;
/** A busy token's expiry is refreshed at most this often. */
const refreshStepMs = 1_000;

/**
 * etcd's simple tokens: `<16 letters>.<log index>`. The member that checked the password picks the
 * letters, and the index is the one before the Authenticate entry. Every member learns the token by
 * applying that entry. Tokens are not persisted, so clients log in again after a restart.
 */
export class SimpleTokens {
  readonly #options: SimpleTokensOptions;
  /** Insertion order is also expiry order, because all tokens have the same TTL. */
  readonly #tokens = new Map<string, Held>();
  #replayedTo = 0;

  constructor(options: SimpleTokensOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#tokens.size;
  }

  /** Ignores entries up to this index: they are replayed at startup and may have expired. */
  ignoreUpTo(index: number): void {
    this.#replayedTo = index;
  }

  assign(username: string, prefix: string, index: number, nowMs: number): string {
    const token = `${prefix}.${index}`;
    if (index < this.#replayedTo) return token;
    this.#tokens.delete(token);
    this.#dropExpired(nowMs);
    if (this.#tokens.size >= this.#options.tokensMax) this.#dropOldest();
    this.#tokens.set(token, { username, expiresMs: nowMs + this.#options.ttlMs });
    return token;
  }

  /** The token's user; undefined if the token is unknown or has expired. */
  usernameOf(token: string, nowMs: number): string | undefined {
    const held = this.#tokens.get(token);
    if (held === undefined) return undefined;
    if (held.expiresMs <= nowMs) {
      this.#tokens.delete(token);
      return undefined;
    }
    const expiresMs = nowMs + this.#options.ttlMs;
    if (expiresMs - held.expiresMs >= Math.min(refreshStepMs, this.#options.ttlMs / 4)) {
      this.#tokens.delete(token);
      held.expiresMs = expiresMs;
      this.#tokens.set(token, held);
    }
    return held.username;
  }

  /** The user that a remembered token was given to, even if it has just expired. */
  ownerOf(token: string): string | undefined {
    return this.#tokens.get(token)?.username;
  }

  invalidateUser(username: string): void {
    for (const [token, held] of this.#tokens) {
      if (held.username === username) this.#tokens.delete(token);
    }
  }

  clear(): void {
    this.#tokens.clear();
  }

  #dropExpired(nowMs: number): void {
    for (const [token, { expiresMs }] of this.#tokens) {
      if (expiresMs > nowMs) return;
      this.#tokens.delete(token);
    }
  }

  #dropOldest(): void {
    for (const token of this.#tokens.keys()) {
      this.#tokens.delete(token);
      return;
    }
  }
}

/** The log index that a token names; undefined when it does not look like a token. */
export function simpleTokenIndex(token: string): number | undefined {
  const match = /^[^.]*\.(\d{1,19})$/.exec(token);
  return match === null ? undefined : Number(match[1]);
}

export function newTokenPrefix(random: Random): string {
  let prefix = '';
  for (let i = 0; i < prefixLetters; i++) prefix += letters.charAt(random.below(letters.length));
  return prefix;
}
