import { readFileSync, statSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../base/clock.ts';
import { type Log, silentLog } from '../../base/log.ts';
import type { Tokens } from '../api/service/access.ts';
import type { AuthSettings, TokenSettings } from '../config/auth-settings.ts';
import { limits } from '../config/limits.ts';
import type { JwtTokens } from '../state/auth/jwt-token.ts';
import type { PasswordHasher, PasswordHasherOptions } from '../state/auth/password-hasher.ts';
import { SimpleTokens } from '../state/auth/simple-token.ts';

export type Passwords = Pick<PasswordHasher, 'hash' | 'matches'>;

/** The local, unreplicated parts of authentication. */
export type MemberAuth = {
  readonly tokens: Tokens;
  /** Filled by log entries from members that use simple tokens, even if this member does not. */
  readonly simpleTokens: SimpleTokens;
  readonly passwords: Passwords;
};

/** Throws if a key is unreadable or unsuitable: the member must not start without it. */
export async function openAuth(
  settings: AuthSettings,
  environment: { readonly clock: Clock; passwords(options: PasswordHasherOptions): Passwords },
  log = silentLog,
): Promise<MemberAuth> {
  const simpleTokens = new SimpleTokens({
    ttlMs: settings.simpleTokenTtlMs,
    tokensMax: limits.simpleTokensMax,
  });
  return {
    tokens: await openTokens(settings.token, simpleTokens, environment.clock, log),
    simpleTokens,
    passwords: environment.passwords({ cost: settings.bcryptCost }),
  };
}

async function openTokens(
  settings: TokenSettings,
  simpleTokens: SimpleTokens,
  clock: Clock,
  log: Log,
): Promise<Tokens> {
  if (settings.kind === 'none') return { kind: 'none' };
  if (settings.kind === 'simple') return { kind: 'simple', tokens: simpleTokens };
  const { signMethod, ttlMs, publicKeyFile, privateKeyFile } = settings;
  try {
    // The JWT library is loaded only when it is needed.
    const jwt = await import('../state/auth/jwt-token.ts');
    const open = ([publicKey, privateKey]: Keys) =>
      new jwt.JwtTokens({
        signMethod,
        ttlMs,
        publicKey,
        privateKey,
        verifiedMax: limits.verifiedTokensMax,
        verifiedBytesMax: limits.verifiedTokenBytesMax,
      });
    return await reloading([publicKeyFile, privateKeyFile], open, clock, log);
  } catch (cause) {
    throw new Error('failed to create the token provider of --auth-token', { cause });
  }
}

type Keys = readonly (Buffer | undefined)[];

const KEY_CHECK_MS = 1_000;

/**
 * New key files take effect without a restart. Tokens that were signed with the old key become
 * invalid.
 */
async function reloading(
  paths: readonly string[],
  open: (keys: Keys) => JwtTokens,
  clock: Clock,
  log: Log,
): Promise<Tokens> {
  let keys: Keys = await Promise.all(
    paths.map(async (path) => (path === '' ? undefined : await readFile(path))),
  );
  let tokens = open(keys);
  let checkedMs = clock.monotonicMs();
  const reload = (): void => {
    checkedMs = clock.monotonicMs();
    const found = paths.map((path, at) => readAgain(path) ?? keys[at]);
    if (isDeepStrictEqual(found, keys)) return;
    keys = found;
    try {
      tokens = open(keys);
      log.info('the keys of --auth-token have changed and were reloaded');
    } catch (error) {
      log.warn('cannot use the new keys of --auth-token, keeping the previous ones', { error });
    }
  };
  return {
    kind: 'jwt',
    get tokens() {
      if (clock.monotonicMs() - checkedMs >= KEY_CHECK_MS) reload();
      return tokens;
    },
  };
}

/**
 * Reads a key file again. Returns undefined if the file is gone or is a pipe, which can be read
 * only once.
 */
function readAgain(path: string): Buffer | undefined {
  try {
    return path !== '' && statSync(path).isFile() ? readFileSync(path) : undefined;
  } catch {
    return undefined;
  }
}
