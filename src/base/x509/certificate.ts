import { contextTag, DerReader, type DerValue, derTag } from './der.ts';
import { type Extensions, readExtensions } from './extensions.ts';
import { type PublicKey, readPublicKey, readSignatureScheme, type Signed } from './signature.ts';

/** A certificate as Go's crypto/x509 reads it. */
export type Certificate = Extensions & {
  readonly raw: Buffer;
  readonly signed: Signed;
  readonly version: number;
  readonly serial: bigint;
  /** The two names in DER. */
  readonly issuer: Buffer;
  readonly subject: Buffer;
  /** The subject's last CN (directories write `CN=Users, CN=John`), or empty. */
  readonly commonName: string;
  readonly organization: string | undefined;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  readonly key: PublicKey;
};

/*
 * RFC 5280, 4.1:
 *
 *   Certificate    = { TBSCertificate, algorithm, signature }
 *   TBSCertificate = { [0] version?, serial, algorithm, issuer, validity, subject, public key,
 *                      [1] issuer id?, [2] subject id?, [3] { extensions }? }
 *   Name           = { set of { type, value }… }
 */
const versionTag = contextTag(0, true);
const extensionsTag = contextTag(3, true);
const commonNameType = '2.5.4.3';
const organizationType = '2.5.4.10';

/** Throws if Go cannot parse the certificate either; etcd refuses such a certificate. */
export function parseCertificate(raw: Buffer): Certificate {
  const input = new DerReader(raw, 'certificate');
  const parts = input.enter();
  if (!input.isEmpty) throw new Error('x509: trailing data');
  const toBeSigned = parts.next(derTag.sequence);
  const fields = new DerReader(toBeSigned.content, 'tbs certificate');
  const version = fields.has(versionTag) ? fields.enter(versionTag).smallInteger() + 1 : 1;
  if (version < 1 || version > 3) throw new Error('x509: invalid version');
  // Some authorities issue negative numbers. Revocation lists are read without a sign too.
  const serial = BigInt(`0x0${fields.next(derTag.integer).content.toString('hex')}`);
  const algorithm = fields.next(derTag.sequence).content;
  if (!algorithm.equals(parts.next(derTag.sequence).content)) {
    throw new Error("x509: inner and outer signature algorithm identifiers don't match");
  }
  const issuer = readName(fields);
  const validity = fields.enter(derTag.sequence, 'validity');
  const subject = readName(fields);
  const key = readPublicKey(fields.next(derTag.sequence));
  for (const id of [contextTag(1, false), contextTag(2, false)]) {
    if (version > 1 && fields.has(id)) fields.next();
  }
  const hasExtensions = version === 3 && fields.has(extensionsTag);
  const signature = parts.bits();
  return {
    raw,
    signed: { bytes: toBeSigned.whole, scheme: readSignatureScheme(algorithm), signature },
    version,
    serial,
    issuer: issuer.whole,
    subject: subject.whole,
    commonName: subject.values.findLast(({ type }) => type === commonNameType)?.text ?? '',
    organization: subject.values.find(({ type }) => type === organizationType)?.text,
    notBeforeMs: validity.time(),
    notAfterMs: validity.time(),
    key,
    ...readExtensions(hasExtensions ? fields.enter(extensionsTag, 'extension').enter() : undefined),
  };
}

/** Equal for names that differ only in string types, ASCII case and spaces (RFC 5280, 7.1). */
export function nameKey(name: Buffer): string {
  const plain = (text: string): string =>
    text
      .trim()
      .replace(/\s+/g, ' ')
      .replace(/[A-Z]+/g, (letters) => letters.toLowerCase());
  const { values } = readName(new DerReader(name, 'name'));
  return JSON.stringify(values.map(({ type, text }) => [type, plain(text)]));
}

function readName(fields: DerReader) {
  const { whole, content } = fields.next(derTag.sequence);
  const groups = new DerReader(content, 'name').all((name) =>
    name.enter(derTag.set).all((group) => {
      const attribute = group.enter();
      return { type: attribute.objectId(), text: textOf(attribute.next()) };
    }),
  );
  return { whole, values: groups.flat() };
}

const notPrintable = /[^A-Za-z0-9 '()*+,\-./:=?&]/;
const beyondBasicPlane = /[\ud800-\udfff\ufdd0-\ufdef\ufffe\uffff]/;

function textOf({ tag, content }: DerValue): string {
  const latin1 = content.toString('latin1');
  const checked = (isRight: boolean, text: string): string => {
    if (isRight) return text;
    throw new Error(`x509: invalid RDNSequence: invalid attribute value of string type ${tag}`);
  };
  switch (tag) {
    case derTag.utf8String: {
      const text = content.toString('utf8');
      return checked(Buffer.from(text).equals(content), text);
    }
    case derTag.printableString:
      return checked(!notPrintable.test(latin1), latin1);
    case derTag.numericString:
      return checked(!/[^0-9 ]/.test(latin1), latin1);
    case derTag.ia5String:
      return checked(!/[\u0080-\u00ff]/.test(latin1), latin1);
    case derTag.t61String:
      return latin1;
    case derTag.bmpString: {
      if (content.length % 2 !== 0) return checked(false, '');
      const text = Buffer.from(content).swap16().toString('utf16le').replace(/\0$/, '');
      return checked(!beyondBasicPlane.test(text), text);
    }
    default:
      return checked(false, '');
  }
}
