/** Signed certificates of any shape, also those that no careful authority would issue. */
import { constants, createPublicKey, generateKeyPairSync, type KeyObject, sign } from 'node:crypto';
import { contextTag, der, derObjectId, derTag, derTime } from '../../../src/base/x509/der.ts';
import { ipBytes } from '../../../src/base/x509/ip-bytes.ts';
import { pemText } from '../../../src/base/x509/pem.ts';

export type Made = {
  readonly raw: Buffer;
  readonly subject: Buffer;
  readonly key: KeyObject;
};

export type Recipe = {
  /** A common name, or a whole name in DER. */
  readonly subject: string | Buffer;
  /** Without one the certificate signs itself. */
  readonly issuer?: Pick<Made, 'subject' | 'key'>;
  readonly key?: KeyObject;
  /** A public key in DER to show in place of that of `key`. */
  readonly publicKey?: Buffer;
  /** Null makes a certificate of version 1. */
  readonly extensions: readonly Buffer[] | null;
  /** Days from now. */
  readonly valid?: readonly [from: number, until: number];
  readonly serial?: Buffer;
  readonly hash?: 'sha1' | 'sha256' | 'sha384';
  /** Signs with RSA-PSS. */
  readonly saltBytes?: number;
};

export const sequence = (...parts: readonly Buffer[]): Buffer => der(derTag.sequence, ...parts);
export const integer = (value: number): Buffer => der(derTag.integer, Buffer.of(value));
const derTrue = der(derTag.boolean, Buffer.of(0xff));

export function ecKey(namedCurve = 'P-256'): KeyObject {
  return generateKeyPairSync('ec', { namedCurve }).privateKey;
}

export function nameOf(commonName: string, tag: number = derTag.utf8String): Buffer {
  const attribute = sequence(derObjectId('2.5.4.3'), der(tag, Buffer.from(commonName)));
  return sequence(der(derTag.set, attribute));
}

export function make(recipe: Recipe): Made {
  const { key = ecKey(), extensions, valid = [-1, 1], serial = Buffer.of(1) } = recipe;
  const subject = typeof recipe.subject === 'string' ? nameOf(recipe.subject) : recipe.subject;
  const { issuer = { subject, key }, hash = 'sha256', saltBytes } = recipe;
  const algorithm = algorithmOf(issuer.key, hash, saltBytes);
  const signed = sequence(
    ...(extensions === null ? [] : [der(contextTag(0, true), integer(2))]),
    der(derTag.integer, serial),
    algorithm,
    issuer.subject,
    sequence(...valid.map((days) => derTime(new Date(Date.now() + days * 86_400_000)))),
    subject,
    recipe.publicKey ?? createPublicKey(key).export({ type: 'spki', format: 'der' }),
    ...(extensions?.length ? [der(contextTag(3, true), sequence(...extensions))] : []),
  );
  const pss = saltBytes && { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength: saltBytes };
  const digest = issuer.key.asymmetricKeyType === 'ed25519' ? null : hash;
  const signature = sign(digest, signed, { key: issuer.key, ...pss });
  const raw = sequence(signed, algorithm, der(derTag.bitString, Buffer.of(0), signature));
  return { raw, subject, key };
}

function algorithmOf(key: KeyObject, hash: 'sha1' | 'sha256' | 'sha384', saltBytes?: number) {
  if (key.asymmetricKeyType === 'ed25519') return sequence(derObjectId('1.3.101.112'));
  if (key.asymmetricKeyType === 'ec') {
    const end = { sha1: '1', sha256: '3.2', sha384: '3.3' }[hash];
    return sequence(derObjectId(`1.2.840.10045.4.${end}`));
  }
  const pkcs1 = (end: number): Buffer => derObjectId(`1.2.840.113549.1.1.${end}`);
  if (saltBytes === undefined) {
    return sequence(pkcs1({ sha1: 5, sha256: 11, sha384: 12 }[hash]), der(derTag.null));
  }
  const sha256 = sequence(derObjectId('2.16.840.1.101.3.4.2.1'), der(derTag.null));
  const fields = [sha256, sequence(pkcs1(8), sha256), integer(saltBytes)];
  return sequence(pkcs1(10), sequence(...fields.map((one, at) => der(contextTag(at, true), one))));
}

export function pemOf(certificates: readonly Made[]): string {
  return certificates.map(({ raw }) => pemText('CERTIFICATE', raw)).join('');
}

export function keyPemOf({ key }: Made): string {
  return key.export({ type: 'pkcs8', format: 'pem' });
}

export function extension(id: string, content: Buffer, isCritical = false): Buffer {
  const critical = isCritical ? [derTrue] : [];
  return sequence(derObjectId(id), ...critical, der(derTag.octetString, content));
}

const usageIds = {
  server: '1.3.6.1.5.5.7.3.1',
  client: '1.3.6.1.5.5.7.3.2',
  mail: '1.3.6.1.5.5.7.3.4',
  any: '2.5.29.37.0',
};

/** `DNS:a`, `URI:a`, `email:a`, `dir:a`, `IP:address` or `IP:address/mask`. */
function generalName(text: string): Buffer {
  const [, kind = '', value = ''] = /^(\w+):(.*)$/s.exec(text) ?? [];
  if (kind === 'IP') return der(contextTag(7, false), ...value.split('/').map(ipBytes));
  if (kind === 'dir') return der(contextTag(4, true), nameOf(value));
  return der(contextTag({ email: 1, DNS: 2, URI: 6 }[kind] ?? 0, false), Buffer.from(value));
}

export const extensions = {
  authority: (pathLength?: number) =>
    extension(
      '2.5.29.19',
      sequence(derTrue, ...(pathLength === undefined ? [] : [integer(pathLength)])),
      true,
    ),
  noAuthority: () => extension('2.5.29.19', sequence(), true),
  /** The first byte of the bits: 0x80 signs handshakes, 0x20 encrypts keys, 0x04 certificates. */
  keyUsage: (bits: number) => extension('2.5.29.15', der(derTag.bitString, Buffer.of(0, bits))),
  usages: (...names: readonly (keyof typeof usageIds)[]) =>
    extension('2.5.29.37', sequence(...names.map((name) => derObjectId(usageIds[name])))),
  names: (...names: readonly string[]) =>
    extension('2.5.29.17', sequence(...names.map(generalName))),
  keyId: (id: number) => extension('2.5.29.14', der(derTag.octetString, Buffer.of(id))),
  issuerKeyId: (id: number) =>
    extension('2.5.29.35', sequence(der(contextTag(0, false), Buffer.of(id)))),
  constraints: (permitted: readonly string[], excluded: readonly string[], isCritical = true) => {
    const side = (names: readonly string[], at: number): Buffer[] =>
      names.length === 0
        ? []
        : [der(contextTag(at, true), ...names.map((name) => sequence(generalName(name))))];
    return extension('2.5.29.30', sequence(...[permitted, excluded].flatMap(side)), isCritical);
  },
  policies: (...ids: readonly string[]) =>
    extension('2.5.29.32', sequence(...ids.map((id) => sequence(derObjectId(id))))),
  mapping: (from: string, to: string) =>
    extension('2.5.29.33', sequence(sequence(derObjectId(from), derObjectId(to)))),
  /** Field 0 requires a policy after so many certificates; field 1 forbids mappings. */
  policyConstraint: (field: number, after: number) =>
    extension('2.5.29.36', sequence(der(contextTag(field, false), Buffer.of(after))), true),
  inhibitAnyPolicy: (after: number) => extension('2.5.29.54', integer(after), true),
};
