import { constants, createPublicKey, ECDH, type KeyObject, verify } from 'node:crypto';
import { contextTag, DerReader, type DerValue, derTag } from './der.ts';

export type PublicKey = {
  /** The SubjectPublicKeyInfo in DER. */
  readonly info: Buffer;
} & (
  | { readonly kind: 'rsa'; readonly modulus: bigint; readonly exponent: number }
  | { readonly kind: 'ecdsa'; readonly curve: string }
  | { readonly kind: 'ed25519' | 'other' }
);

/** `insecure` holds Go's name of an algorithm that it knows and refuses. */
type Scheme =
  | { readonly kind: 'rsa' | 'ecdsa'; readonly hash: string; readonly saltBytes?: number }
  | { readonly kind: 'ed25519'; readonly hash: null }
  | { readonly kind: 'insecure'; readonly name: string }
  | { readonly kind: 'unknown' };

export type Signed = {
  readonly bytes: Buffer;
  readonly scheme: Scheme;
  readonly signature: { readonly bytes: Buffer; readonly unused: number };
};

const ed25519 = '1.3.101.112';
const rsaPss = '1.2.840.113549.1.1.10';
const maskFunction = '1.2.840.113549.1.1.8';
const derNull = Buffer.of(derTag.null, 0);
const rsaBitsMin = 1024;

const curves: ReadonlyMap<string, string> = new Map([
  ['1.3.132.0.33', 'secp224r1'],
  ['1.2.840.10045.3.1.7', 'prime256v1'],
  ['1.3.132.0.34', 'secp384r1'],
  ['1.3.132.0.35', 'secp521r1'],
]);

const schemes = new Map<string, Scheme>([
  ['1.2.840.113549.1.1.4', { kind: 'insecure', name: 'MD5-RSA' }],
  ['1.2.840.113549.1.1.5', { kind: 'insecure', name: 'SHA1-RSA' }],
  ['1.2.840.10045.4.1', { kind: 'insecure', name: 'ECDSA-SHA1' }],
  ['1.2.840.113549.1.1.11', { kind: 'rsa', hash: 'sha256' }],
  ['1.2.840.113549.1.1.12', { kind: 'rsa', hash: 'sha384' }],
  ['1.2.840.113549.1.1.13', { kind: 'rsa', hash: 'sha512' }],
  ['1.2.840.10045.4.3.2', { kind: 'ecdsa', hash: 'sha256' }],
  ['1.2.840.10045.4.3.3', { kind: 'ecdsa', hash: 'sha384' }],
  ['1.2.840.10045.4.3.4', { kind: 'ecdsa', hash: 'sha512' }],
]);

/**
 * RSA-PSS must use the same hash for the message and the mask. Go also requires a salt of the
 * hash's length, which we do not.
 */
const pssHashes = new Map([
  ['2.16.840.1.101.3.4.2.1', 'sha256'],
  ['2.16.840.1.101.3.4.2.2', 'sha384'],
  ['2.16.840.1.101.3.4.2.3', 'sha512'],
]);

const unknown: Scheme = { kind: 'unknown' };

function readAlgorithm(algorithm: DerReader) {
  const id = algorithm.objectId();
  return { id, parameters: algorithm.isEmpty ? Buffer.alloc(0) : algorithm.next().whole };
}

/** Reads the content of an AlgorithmIdentifier. */
export function readSignatureScheme(algorithm: Buffer): Scheme {
  const { id, parameters } = readAlgorithm(new DerReader(algorithm, 'signature algorithm'));
  if (id === ed25519 && parameters.length === 0) return { kind: 'ed25519', hash: null };
  if (id !== rsaPss) return schemes.get(id) ?? unknown;
  try {
    return readPss(new DerReader(parameters, 'parameters').enter());
  } catch {
    return unknown;
  }
}

/** RFC 4055, 3.1: `{ [0] hash, [1] { mask function, hash }, [2] salt length?, [3] trailer? }`. */
function readPss(fields: DerReader): Scheme {
  const field = (number: number): DerReader => fields.enter(contextTag(number, true));
  const hashOf = (from: DerReader): string => {
    const { id, parameters } = readAlgorithm(from.enter());
    from.require(parameters.length === 0 || parameters.equals(derNull));
    return id;
  };
  const hash = hashOf(field(0));
  const mask = field(1).enter();
  const name = pssHashes.get(hash);
  fields.require(mask.objectId() === maskFunction && hashOf(mask) === hash);
  const saltBytes = fields.has(contextTag(2, true)) ? field(2).smallInteger() : 20;
  fields.require(fields.isEmpty || field(3).smallInteger() === 1);
  return name === undefined || saltBytes < 0 ? unknown : { kind: 'rsa', hash: name, saltBytes };
}

/** Throws for a damaged key. A key of an unknown kind is `other`, and can verify nothing. */
export function readPublicKey({ whole: info, content }: DerValue): PublicKey {
  const fields = new DerReader(content, 'public key');
  const { id, parameters } = readAlgorithm(fields.enter());
  const { bytes, unused } = fields.bits();
  fields.require(unused === 0);
  switch (id) {
    case '1.2.840.113549.1.1.1': {
      const numbers = new DerReader(bytes, 'RSA public key').enter();
      const [modulus, exponent] = [numbers.integer(), numbers.smallInteger()];
      numbers.require(parameters.equals(derNull) && modulus > 0n && exponent > 0);
      return { kind: 'rsa', info, modulus, exponent };
    }
    case '1.2.840.10045.2.1': {
      if (parameters[0] !== derTag.objectId) throw new Error('x509: invalid ECDSA parameters');
      const curve = curves.get(new DerReader(parameters, 'public key').objectId());
      if (curve === undefined) throw new Error('x509: unsupported elliptic curve');
      fields.require(isUncompressedPoint(bytes, curve));
      return { kind: 'ecdsa', info, curve };
    }
    case ed25519:
    case '1.3.101.110':
      fields.require(parameters.length === 0 && bytes.length === 32);
      return { kind: id === ed25519 ? 'ed25519' : 'other', info };
    default:
      return { kind: 'other', info };
  }
}

function isUncompressedPoint(bytes: Buffer, curve: string): boolean {
  try {
    return bytes[0] === 4 && ECDH.convertKey(bytes, curve).length > 0;
  } catch {
    return false;
  }
}

/** The size of an RSA key, and 0 for any other. */
export function rsaBits(key: PublicKey): number {
  return key.kind === 'rsa' ? key.modulus.toString(2).length : 0;
}

/** Returns Go's error for an RSA key that it neither signs nor verifies with. */
export function rsaProblem(key: PublicKey): string | undefined {
  if (key.kind !== 'rsa') return undefined;
  if (rsaBits(key) < rsaBitsMin) return `crypto/rsa: ${rsaBits(key)}-bit keys are insecure`;
  const { modulus, exponent } = key;
  const isSound = modulus % 2n === 1n && exponent % 2 === 1 && exponent > 1 && exponent < 2 ** 31;
  return isSound ? undefined : 'crypto/rsa: invalid public modulus or exponent';
}

const failures = {
  rsa: 'crypto/rsa: verification error',
  ecdsa: 'x509: ECDSA verification failure',
  ed25519: 'x509: Ed25519 verification failure',
};

/** Loading a key takes longer than verifying with it, and an authority's key is used often. */
const loaded = new WeakMap<PublicKey, KeyObject>();

/** Returns Go's error unless the key has made the signature. */
export function signatureProblem(signed: Signed, key: PublicKey): string | undefined {
  const { scheme, signature } = signed;
  if (scheme.kind === 'unknown' || scheme.kind === 'insecure') {
    const why = scheme.kind === 'unknown' ? undefined : `insecure algorithm ${scheme.name}`;
    return `x509: cannot verify signature: ${why ?? 'algorithm unimplemented'}`;
  }
  const failure = failures[scheme.kind];
  if (scheme.kind !== key.kind || signature.unused !== 0) return failure;
  const weakness = rsaProblem(key);
  if (weakness !== undefined) return weakness;
  // OpenSSL also takes an RSA-PSS signature whose leading zeros are missing.
  if (key.kind === 'rsa' && signature.bytes.length !== Math.ceil(rsaBits(key) / 8)) return failure;
  try {
    const object =
      loaded.get(key) ?? createPublicKey({ key: key.info, format: 'der', type: 'spki' });
    loaded.set(key, object);
    const saltLength = scheme.kind === 'rsa' ? scheme.saltBytes : undefined;
    const pss = saltLength !== undefined && {
      padding: constants.RSA_PKCS1_PSS_PADDING,
      saltLength,
    };
    const isSigned = verify(scheme.hash, signed.bytes, { key: object, ...pss }, signature.bytes);
    return isSigned ? undefined : failure;
  } catch {
    return failure;
  }
}
