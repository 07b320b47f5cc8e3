import { createPrivateKey, createPublicKey, createSecretKey, type KeyObject } from 'node:crypto';
import { errors, jwtVerify, SignJWT } from 'jose';
import { plainPem } from '../../../base/text/decode-text.ts';
import { EtcdError } from '../../../proto/errors.ts';
import type { AuthInfo } from './auth-info.ts';

export type JwtOptions = {
  readonly signMethod: string;
  /** A PEM key or certificate. Without a private key, tokens can only be verified. */
  readonly publicKey: Uint8Array | undefined;
  /** A PEM key, or any bytes for the HS methods. */
  readonly privateKey: Uint8Array | undefined;
  readonly ttlMs: number;
  /** The size of the cache that holds verified tokens until they expire. */
  readonly verifiedMax: number;
  readonly verifiedBytesMax: number;
};

type Keys = { readonly sign: KeyObject | undefined; readonly verify: KeyObject };
type Verified = { readonly info: AuthInfo; readonly expiresMs: number };

/**
 * etcd-compatible JSON web tokens, with the claims `username`, `revision` and `exp`. Any member
 * with the key can verify them. A token is valid until it expires or a change to users or roles
 * makes its revision stale.
 */
export class JwtTokens {
  readonly #options: JwtOptions;
  readonly #keys: Keys;
  /** Oldest first. */
  readonly #verified = new Map<string, Verified>();

  /** Throws etcd's error if the keys do not match the method or each other. */
  constructor(options: JwtOptions) {
    this.#options = options;
    this.#keys = readKeys(options);
  }

  /** Throws TokenVerifyOnly. */
  async sign(info: AuthInfo, nowMs: number): Promise<string> {
    const { sign } = this.#keys;
    if (sign === undefined) throw new EtcdError('TokenVerifyOnly');
    const { signMethod, ttlMs } = this.#options;
    const { username, revision } = info;
    const exp = Math.floor((nowMs + ttlMs) / 1_000);
    // Claims are sorted as Go sorts map keys, so every member encodes a login identically.
    return await new SignJWT({ exp, revision, username })
      .setProtectedHeader({ alg: signMethod, typ: 'JWT' })
      .sign(sign);
  }

  /** Throws InvalidAuthToken. */
  verify(token: string, nowMs: number): AuthInfo | Promise<AuthInfo> {
    const known = this.#verified.get(token);
    if (known === undefined) return this.#verify(token, nowMs);
    if (known.expiresMs > nowMs) return known.info;
    this.#verified.delete(token);
    throw invalid('token is expired');
  }

  /** The user of a token that was verified before, even if it has just expired. */
  ownerOf(token: string): string | undefined {
    return this.#verified.get(token)?.info.username;
  }

  async #verify(token: string, nowMs: number): Promise<AuthInfo> {
    let claims: Record<string, unknown>;
    try {
      const { signMethod } = this.#options;
      const options = { algorithms: [signMethod], currentDate: new Date(nowMs) };
      claims = (await jwtVerify(token, this.#keys.verify, options)).payload;
    } catch (error) {
      if (error instanceof errors.JOSEError || error instanceof TypeError) {
        throw invalid(error instanceof errors.JWTExpired ? 'token is expired' : error.message);
      }
      throw error;
    }
    const { username, revision, exp } = claims;
    if (typeof username !== 'string' || typeof revision !== 'number') {
      throw invalid('the claim username or revision is missing');
    }
    const info = { username, revision: Math.trunc(revision) };
    if (typeof exp === 'number') this.#remember(token, info, exp * 1_000);
    return info;
  }

  #remember(token: string, info: AuthInfo, expiresMs: number): void {
    const { verifiedMax, verifiedBytesMax } = this.#options;
    if (token.length > verifiedBytesMax) return;
    for (const oldest of this.#verified.keys()) {
      if (this.#verified.size < verifiedMax) break;
      this.#verified.delete(oldest);
    }
    this.#verified.set(token, { info, expiresMs });
  }
}

function readKeys({ signMethod, publicKey, privateKey }: JwtOptions): Keys {
  const isGiven = (key: Uint8Array | undefined): key is Uint8Array =>
    key !== undefined && key.length > 0;
  if (signMethod.startsWith('HS')) {
    if (!isGiven(privateKey)) throw new Error('auth: missing key data');
    const key = createSecretKey(privateKey);
    return { sign: key, verify: key };
  }
  const sign = isGiven(privateKey) ? createPrivateKey(plainPem(privateKey)) : undefined;
  const given = isGiven(publicKey) ? createPublicKey(plainPem(publicKey)) : undefined;
  const verify = sign === undefined ? given : createPublicKey(sign);
  if (verify === undefined) throw new Error('auth: missing key data');
  if (given !== undefined && !given.equals(verify)) {
    throw new Error("auth: public and private keys don't match");
  }
  assertFits(verify, signMethod);
  return { sign, verify };
}

const curves: Readonly<Record<string, string>> = {
  ES256: 'prime256v1',
  ES384: 'secp384r1',
  ES512: 'secp521r1',
};

/** Rejects a key of the wrong type at startup rather than at the first login. */
function assertFits(key: KeyObject, signMethod: string): void {
  const { asymmetricKeyType: type, asymmetricKeyDetails: details } = key;
  const fits =
    signMethod === 'EdDSA'
      ? type === 'ed25519'
      : signMethod.startsWith('ES')
        ? type === 'ec' && details?.namedCurve === curves[signMethod]
        : type === 'rsa';
  if (!fits) throw new Error(`auth: the key is not suitable for ${signMethod}`);
}

/** The cause is for the log; the client is not told. */
function invalid(cause: string): EtcdError {
  return Object.assign(new EtcdError('InvalidAuthToken'), { cause });
}
