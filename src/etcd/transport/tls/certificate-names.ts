import { isIP } from 'node:net';
import { contextTag, type DerValue, derObjectId, derTag, readDer } from '../../../base/x509/der.ts';
import { ipBytes, ipText } from '../../../base/x509/ip-bytes.ts';

/** A certificate's names as Go's library parses them, which etcd's rules depend on. */
export type CertificateNames = {
  /** The subject's last CN (directories write `CN=Users, CN=John`), or empty. */
  readonly commonName: string;
  readonly dnsNames: readonly string[];
  /** Four bytes or sixteen. */
  readonly addresses: readonly Buffer[];
};

/*
 * RFC 5280, 4.1 and 4.2.1.6:
 *
 *   Certificate    = { TBSCertificate, algorithm, signature }
 *   TBSCertificate = { [0] version?, serial, algorithm, issuer, validity, subject, publicKey, …,
 *                      [3] { extensions }? }
 *   Name           = { set of { type, value }… }
 *   Extension      = { id, critical?, octet string }
 *   SubjectAltName = { [2] DNS name | [7] address | … }
 */
const commonNameType = objectId('2.5.4.3');
const subjectAltName = objectId('2.5.29.17');
const version = contextTag(0, true);
const extensions = contextTag(3, true);
const dnsName = contextTag(2, false);
const ipAddress = contextTag(7, false);
const subjectPosition = 4;

/**
 * Parses the names from DER, because in a text rendering one name can look like two. Throws if the
 * subject has a value that Go cannot parse either; etcd refuses such a certificate.
 */
export function readCertificateNames(certificate: Buffer): CertificateNames {
  const [whole] = readDer(certificate);
  const [toBeSigned] = readDer(within(whole, derTag.sequence));
  const all = readDer(within(toBeSigned, derTag.sequence));
  const fields = all[0]?.tag === version ? all.slice(1) : all;
  const found = fields.find(({ tag }) => tag === extensions);
  return {
    commonName: lastCommonName(within(fields[subjectPosition], derTag.sequence)),
    ...(found === undefined ? { dnsNames: [], addresses: [] } : readAltNames(found)),
  };
}

function lastCommonName(subject: Buffer): string {
  let commonName = '';
  for (const group of readDer(subject)) {
    for (const attribute of readDer(within(group, derTag.set))) {
      const [type, value] = readDer(within(attribute, derTag.sequence));
      const text = textOf(value);
      if (within(type, derTag.objectId).equals(commonNameType)) commonName = text;
    }
  }
  return commonName;
}

function readAltNames(found: DerValue): Pick<CertificateNames, 'dnsNames' | 'addresses'> {
  const dnsNames: string[] = [];
  const addresses: Buffer[] = [];
  const [list] = readDer(found.content);
  for (const extension of readDer(within(list, derTag.sequence))) {
    const parts = readDer(within(extension, derTag.sequence));
    if (!within(parts[0], derTag.objectId).equals(subjectAltName)) continue;
    const [names] = readDer(within(parts.at(-1), derTag.octetString));
    for (const { tag, content } of readDer(within(names, derTag.sequence))) {
      if (tag === dnsName) dnsNames.push(textOf({ tag: derTag.ia5String, content }));
      if (tag !== ipAddress) continue;
      if (content.length !== 4 && content.length !== 16)
        throw malformed('an address is no address');
      addresses.push(content);
    }
  }
  return { dnsNames, addresses };
}

const notPrintable = /[^A-Za-z0-9 '()*+,\-./:=?&]/;
const beyondBasicPlane = /[\ud800-\udfff\ufdd0-\ufdef\ufffe\uffff]/;

function textOf(value: DerValue | undefined): string {
  const { tag, content } = value ?? { tag: 0, content: Buffer.alloc(0) };
  const latin1 = content.toString('latin1');
  const checked = (isRight: boolean, text: string): string => {
    if (!isRight) throw malformed(`a text of type ${tag} has other characters`);
    return text;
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
      throw malformed(`a text of type ${tag}`);
  }
}

/** Whether the certificate is for this host; the subject does not count, as in Go. */
export function isCertificateFor(names: CertificateNames, host: string): boolean {
  const bare = /^\[.+\]$/.test(host) ? host.slice(1, -1) : host;
  if (isIP(bare) !== 0) {
    const wanted = ipText(ipBytes(bare));
    return names.addresses.some((address) => ipText(address) === wanted);
  }
  const name = host.toLowerCase();
  const isName = hostName.test(name);
  return names.dnsNames.some((pattern) => {
    const known = pattern.toLowerCase();
    if (isName && namePattern.test(known)) return matches(known, name.replace(/\.$/, ''));
    return known === name && known !== '' && known !== '.';
  });
}

const label = '[a-z0-9_][a-z0-9_-]*';
const hostName = new RegExp(`^${label}(\\.${label})*\\.?$`);
const namePattern = new RegExp(`^(\\*\\.)?${label}(\\.${label})*$`);

/** A wildcard is valid only as the entire first label. */
function matches(pattern: string, name: string): boolean {
  if (!pattern.startsWith('*.')) return pattern === name;
  const dot = name.indexOf('.');
  return dot > 0 && name.slice(dot) === pattern.slice(1);
}

function objectId(text: string): Buffer {
  return within(readDer(derObjectId(text))[0], derTag.objectId);
}

function within(value: DerValue | undefined, tag: number): Buffer {
  if (value?.tag !== tag) throw malformed('it is not built as one');
  return value.content;
}

function malformed(reason: string): Error {
  return new Error(`tls: failed to parse certificate: ${reason}`);
}
