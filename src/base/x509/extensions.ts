import { contextTag, DerReader, derTag } from './der.ts';
import {
  type AltNames,
  type NameConstraints,
  readAltNames,
  readNameConstraints,
} from './name-constraints.ts';

/** What a certificate's extensions say (RFC 5280, 4.2). An absent one leaves its field out. */
export type Extensions = AltNames & {
  /** The extension with the alternative names, in DER. */
  readonly altNames?: Buffer;
  readonly basicConstraints?: { readonly isAuthority: boolean; readonly pathLengthMax: number };
  /**
   * Whether the key usages allow signing certificates. True if the certificate has no key usages.
   */
  readonly maySign: boolean;
  /** Whether the key usages explicitly include the signing of certificates (keyCertSign). */
  readonly hasSigningUsage?: boolean;
  /** Like `maySign`, for signing handshakes. Go does not look at this. */
  readonly maySignHandshakes: boolean;
  /** The object ids of the extended key usages. Without any, every usage is allowed. */
  readonly usages: readonly string[];
  readonly keyId?: Buffer;
  readonly issuerKeyId?: Buffer;
  readonly nameConstraints?: NameConstraints;
  /** Policies are object ids in hex, because their numbers may have any size. */
  readonly policies: readonly string[];
  readonly policyMappings: readonly (readonly [issuers: string, subjects: string])[];
  /** How many more certificates may follow before each of these takes effect. */
  readonly requireExplicitPolicy?: number;
  readonly inhibitPolicyMapping?: number;
  readonly inhibitAnyPolicy?: number;
  /** Whether a critical extension is not understood, which makes the certificate invalid. */
  readonly hasUnhandled: boolean;
};

const none: Extensions = {
  dnsNames: [],
  addresses: [],
  emails: [],
  uris: [],
  maySign: true,
  maySignHandshakes: true,
  usages: [],
  policies: [],
  policyMappings: [],
  hasUnhandled: false,
};

/**
 * Parses one extension. It sets `hasUnhandled` if the extension has content that it does not
 * understand, which matters only if the extension is critical.
 */
type Reader = (value: DerReader, bytes: Buffer) => Partial<Extensions>;

const uriTag = contextTag(6, false);

const readers = new Map<string, readonly [name: string, read: Reader, neverCritical?: true]>([
  ['2.5.29.14', ['subject key identifier', readKeyId, true]],
  ['2.5.29.15', ['key usage', readKeyUsage]],
  ['2.5.29.17', ['subject alternative names', readNames]],
  ['2.5.29.19', ['basic constraints', readBasicConstraints]],
  ['2.5.29.30', ['name constraints', readNameConstraints]],
  ['2.5.29.31', ['CRL distribution points', checkDistributionPoints]],
  ['2.5.29.32', ['certificate policies', readPolicies]],
  ['2.5.29.33', ['policy mappings', readPolicyMappings]],
  ['2.5.29.35', ['authority key identifier', readIssuerKeyId, true]],
  ['2.5.29.36', ['policy constraints', readPolicyConstraints]],
  ['2.5.29.37', ['extended key usages', readUsages]],
  ['2.5.29.54', ['inhibit any policy', (value) => ({ inhibitAnyPolicy: value.smallInteger() })]],
  ['1.3.6.1.5.5.7.1.1', ['authority info access', checkInfoAccess, true]],
]);

/** Reads a list of `{ id, critical?, octet string }`. Throws where Go's parser fails. */
export function readExtensions(list: DerReader | undefined): Extensions {
  let found = none;
  const seen = new Set<string>();
  for (const extension of list?.all((from) => from.enter()) ?? []) {
    const id = extension.objectId();
    const isCritical = extension.has(derTag.boolean) && extension.boolean();
    const bytes = extension.next(derTag.octetString).content;
    if (seen.has(id)) {
      throw new Error(`x509: certificate contains duplicate extension with OID "${id}"`);
    }
    seen.add(id);
    const [name = '', read, neverCritical = false] = readers.get(id) ?? [];
    if (isCritical && neverCritical) throw new Error(`x509: ${name} incorrectly marked critical`);
    const said = read?.(new DerReader(bytes, name), bytes) ?? { hasUnhandled: true };
    const hasUnhandled = found.hasUnhandled || (isCritical && said.hasUnhandled === true);
    found = { ...found, ...said, hasUnhandled };
  }
  return found;
}

function readKeyId(value: DerReader): Partial<Extensions> {
  return { keyId: value.next(derTag.octetString).content };
}

function readIssuerKeyId(value: DerReader): Partial<Extensions> {
  const fields = value.enter();
  return fields.has(contextTag(0, false)) ? { issuerKeyId: fields.next().content } : {};
}

/** Nine bits are defined; the first is digitalSignature, the sixth keyCertSign. */
function readKeyUsage(value: DerReader): Partial<Extensions> {
  const [first = 0, second = 0] = value.bits().bytes;
  const hasSigningUsage = (first & 0b100) !== 0;
  const maySign = hasSigningUsage || (first === 0 && second < 0x80);
  return { maySign, hasSigningUsage, maySignHandshakes: first >= 0x80 };
}

function readUsages(value: DerReader): Partial<Extensions> {
  return { usages: value.enter().all((list) => list.objectId()) };
}

function readNames(value: DerReader, altNames: Buffer): Partial<Extensions> {
  const names = readAltNames(value.enter());
  const hasUnhandled = Object.values(names).every(({ length }) => length === 0);
  return { ...names, altNames, hasUnhandled };
}

function readBasicConstraints(value: DerReader): Partial<Extensions> {
  const fields = value.enter();
  const isAuthority = fields.has(derTag.boolean) && fields.boolean();
  const pathLengthMax = fields.has(derTag.integer) ? fields.smallInteger() : Infinity;
  fields.require(pathLengthMax >= 0);
  return { basicConstraints: { isAuthority, pathLengthMax } };
}

function readPolicy(from: DerReader): string {
  return from.next(derTag.objectId).content.toString('hex');
}

/**
 * Each number of an object id is a run of bytes that does not begin with 0x80, and ends with a byte
 * below 0x80.
 */
const objectIdInHex = /^(?:(?!80)(?:[89a-f].)*[0-7].)+$/;

function readPolicies(value: DerReader): Partial<Extensions> {
  const policies = value.enter().all((list) => readPolicy(list.enter()));
  value.require(new Set(policies).size === policies.length);
  value.require(policies.every((policy) => objectIdInHex.test(policy)));
  return { policies };
}

function readPolicyMappings(value: DerReader): Partial<Extensions> {
  const pairs = value.enter().all((list) => list.enter());
  return { policyMappings: pairs.map((pair) => [readPolicy(pair), readPolicy(pair)]) };
}

function readPolicyConstraints(value: DerReader): Partial<Extensions> {
  const fields = value.enter();
  const [explicit, mapping] = [contextTag(0, false), contextTag(1, false)];
  return {
    ...(fields.has(explicit) && { requireExplicitPolicy: fields.smallInteger(explicit) }),
    ...(fields.has(mapping) && { inhibitPolicyMapping: fields.smallInteger(mapping) }),
  };
}

/**
 * No revocation list is fetched from these places, but Go refuses a certificate in which they are
 * malformed.
 */
function checkDistributionPoints(value: DerReader): Partial<Extensions> {
  const first = contextTag(0, true);
  for (const point of value.enter().all((list) => list.enter())) {
    if (!point.has(first)) continue;
    const names = point.enter(first).enter(first);
    while (names.has(uriTag)) names.next();
  }
  return {};
}

function checkInfoAccess(value: DerReader): Partial<Extensions> {
  for (const access of value.enter().all((list) => list.enter())) {
    access.objectId();
    if (access.has(uriTag)) access.next();
  }
  return {};
}
