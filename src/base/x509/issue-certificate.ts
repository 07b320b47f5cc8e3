import {
  createHash,
  createPrivateKey,
  generateKeyPairSync,
  type KeyObject,
  sign,
} from 'node:crypto';
import { isIP } from 'node:net';
import { parseCertificate } from './certificate.ts';
import { contextTag, DerReader, der, derInteger, derObjectId, derTag, derTime } from './der.ts';
import { ipBytes } from './ip-bytes.ts';
import { certificatesIn, pemText } from './pem.ts';

/*
 * RFC 5280, 4.1:
 *
 *   Certificate    = { TBSCertificate, algorithm, signature }
 *   TBSCertificate = { [0] version, serial, algorithm, issuer, { notBefore, notAfter }, subject,
 *                      public key, [3] { extension… } }
 *   extension      = { object id, critical?, octet string of the extension's own DER }
 */
const oid = {
  commonName: '2.5.4.3',
  organizationName: '2.5.4.10',
  subjectKeyIdentifier: '2.5.29.14',
  keyUsage: '2.5.29.15',
  subjectAltName: '2.5.29.17',
  basicConstraints: '2.5.29.19',
  authorityKeyIdentifier: '2.5.29.35',
  extendedKeyUsage: '2.5.29.37',
  serverAuth: '1.3.6.1.5.5.7.3.1',
  clientAuth: '1.3.6.1.5.5.7.3.2',
};
const derTrue = der(derTag.boolean, Buffer.of(0xff));
const sanDnsName = 2;
const sanIpAddress = 7;

/** The subject of a certificate. */
export type CertificateName = { readonly organization?: string; readonly commonName?: string };

export type CertificateOptions = {
  readonly subject: CertificateName;
  /** Names and addresses that the certificate is for. */
  readonly hosts: readonly string[];
  readonly notBefore: Date;
  readonly notAfter: Date;
  readonly serial: Uint8Array;
  /** Also allows client authentication; members use one certificate in both roles. */
  readonly forClients: boolean;
  /** Whether the certificate may sign others. */
  readonly isAuthority?: boolean;
  /** The signing CA. Without one the certificate is self-signed. */
  readonly issuer?: CertificatePair;
};

export type CertificatePair = { readonly certPem: string; readonly keyPem: string };

/** The signature algorithm's object id and digest for each key type. */
const signatures: Readonly<Record<string, readonly [id: string, digest: string | null]>> = {
  ec: ['1.2.840.10045.4.3.2', 'sha256'],
  rsa: ['1.2.840.113549.1.1.11', 'sha256'],
  ed25519: ['1.3.101.112', null],
};

/** Issues a certificate with a new ECDSA key. Throws if the issuer's key type is unsupported. */
export function issueCertificate(options: CertificateOptions): CertificatePair {
  const { publicKey, privateKey } = generateKeyPairSync('ec', {
    namedCurve: 'P-256',
    publicKeyEncoding: { type: 'spki', format: 'der' },
    privateKeyEncoding: { type: 'sec1', format: 'pem' },
  });
  const signer = createPrivateKey(options.issuer?.keyPem ?? privateKey);
  const { algorithm, digest } = signatureOf(signer);
  const issuer = options.issuer && readIssuer(options.issuer.certPem);
  const toBeSigned = der(
    derTag.sequence,
    der(contextTag(0, true), derInteger(Buffer.of(2))),
    derInteger(options.serial),
    algorithm,
    issuer?.subject ?? nameOf(options.subject),
    der(derTag.sequence, derTime(options.notBefore), derTime(options.notAfter)),
    nameOf(options.subject),
    publicKey,
    der(contextTag(3, true), der(derTag.sequence, ...extensions(options), ...keyIds())),
  );
  const signature = sign(digest, toBeSigned, signer);
  const certificate = der(derTag.sequence, toBeSigned, algorithm, bitString(signature));
  return { certPem: pemText('CERTIFICATE', certificate), keyPem: privateKey };

  /** Key identifiers distinguish CAs with the same name; strict clients require them. */
  function keyIds(): Buffer[] {
    const own = der(derTag.octetString, keyIdOf(publicKey));
    const found =
      options.isAuthority === true ? [extension(oid.subjectKeyIdentifier, false, own)] : [];
    if (issuer?.keyId === undefined) return found;
    const id = der(derTag.sequence, der(contextTag(0, false), issuer.keyId));
    return [...found, extension(oid.authorityKeyIdentifier, false, id)];
  }
}

function readIssuer(certPem: string) {
  return parseCertificate(certificatesIn(Buffer.from(certPem))[0] ?? Buffer.alloc(0));
}

/** The standard key identifier (RFC 5280, 4.2.1.2): a digest of the public key's bits. */
function keyIdOf(publicKey: Buffer): Buffer {
  const fields = new DerReader(publicKey, 'public key').enter();
  fields.next();
  return createHash('sha1').update(fields.bits().bytes).digest();
}

function signatureOf(key: KeyObject): {
  readonly algorithm: Buffer;
  readonly digest: string | null;
} {
  const kind = key.asymmetricKeyType ?? '';
  const [id, digest] = signatures[kind] ?? [];
  if (id === undefined || digest === undefined)
    throw new Error(`a key of kind ${kind} cannot sign`);
  const parameters = kind === 'rsa' ? [der(derTag.null)] : [];
  return { algorithm: der(derTag.sequence, derObjectId(id), ...parameters), digest };
}

function extensions({ hosts, forClients, isAuthority }: CertificateOptions): Buffer[] {
  if (isAuthority === true) {
    const signsCertificates = Buffer.of(2, 0b0000_0100);
    return [
      extension(oid.keyUsage, true, der(derTag.bitString, signsCertificates)),
      extension(oid.basicConstraints, true, der(derTag.sequence, derTrue)),
    ];
  }
  const names = hosts.length === 0 ? [] : [der(derTag.sequence, ...hosts.map(altName))];
  const usages = forClients ? [oid.serverAuth, oid.clientAuth] : [oid.serverAuth];
  const digitalSignatureAndKeyEncipherment = Buffer.of(5, 0b1010_0000);
  return [
    extension(oid.keyUsage, true, der(derTag.bitString, digitalSignatureAndKeyEncipherment)),
    extension(oid.extendedKeyUsage, false, der(derTag.sequence, ...usages.map(derObjectId))),
    extension(oid.basicConstraints, true, der(derTag.sequence)),
    ...names.map((content) => extension(oid.subjectAltName, false, content)),
  ];
}

function extension(id: string, isCritical: boolean, content: Buffer): Buffer {
  const critical = isCritical ? [derTrue] : [];
  return der(derTag.sequence, derObjectId(id), ...critical, der(derTag.octetString, content));
}

function altName(host: string): Buffer {
  if (isIP(host) !== 0) return der(contextTag(sanIpAddress, false), ipBytes(host));
  return der(contextTag(sanDnsName, false), Buffer.from(host, 'latin1'));
}

function nameOf({ organization, commonName }: CertificateName): Buffer {
  const attribute = (id: string, text: string | undefined): Buffer[] => {
    if (text === undefined) return [];
    const value = der(derTag.utf8String, Buffer.from(text, 'utf8'));
    return [der(derTag.set, der(derTag.sequence, derObjectId(id), value))];
  };
  return der(
    derTag.sequence,
    ...attribute(oid.organizationName, organization),
    ...attribute(oid.commonName, commonName),
  );
}

/** A whole number of bytes: no unused bits at the end. */
function bitString(bytes: Uint8Array): Buffer {
  return der(derTag.bitString, Buffer.of(0), bytes);
}
