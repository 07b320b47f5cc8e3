import { constants, createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import type {
  ConnectionOptions,
  DetailedPeerCertificate,
  SecureContext,
  SecureContextOptions,
  SecureVersion,
  TLSSocket,
} from 'node:tls';
import { systemClock } from '../clock.ts';
import { nodeTls } from '../system/node-http.ts';
import { messageOf } from '../text/error-text.ts';
import { type Certificate, parseCertificate } from '../x509/certificate.ts';
import { isCertificateFor } from '../x509/host-names.ts';
import { certificatesIn, pemText, readPem } from '../x509/pem.ts';
import { rsaBits, rsaProblem } from '../x509/signature.ts';
import { type Anchors, anchorsOf, trustedAnchor, trustProblem } from '../x509/verify.ts';
import { systemAuthorities } from './system-authorities.ts';

export type TlsContextOptions = {
  /** The contents of PEM files. The certificate and its key come together or not at all. */
  readonly certificate?: Uint8Array | undefined;
  readonly key?: Uint8Array | undefined;
  /** Without these, the system's authorities are trusted. */
  readonly authorities?: Uint8Array | undefined;
  /** The path of further authorities. They are used only together with the system's authorities. */
  readonly furtherCaFile?: string | undefined;
  /** The allowed cipher suites, by OpenSSL's names. */
  readonly cipherSuites?: readonly string[];
  readonly minVersion?: SecureVersion;
  readonly maxVersion?: SecureVersion;
  readonly isServer?: boolean;
};

/** What the server's certificate must match. */
export type ExpectedServer = {
  readonly host: string;
  /** Whether any certificate will do. */
  readonly isUnchecked?: boolean;
  /** A further check of a trusted certificate. Returns the reason for a refusal. */
  readonly problemOf?: (certificate: Certificate) => string | undefined;
  /**
   * If this is set, a certificate without a DNS name may match the host by its common name. The
   * function is called whenever that happens.
   */
  readonly onCommonName?: () => void;
};

/** The peer's certificate, and the chain that it sent. */
export type PeerCertificates = readonly [own: Certificate, ...others: Certificate[]];

/** Go's defaults. The post-quantum key exchanges need OpenSSL 3.5, which Node.js 22.13 lacks. */
const hasPostQuantum = !/^(?:[012]|3\.[0-4])\./.test(process.versions.openssl);
const keyExchanges = [
  ...(hasPostQuantum ? ['X25519MLKEM768', 'SecP256r1MLKEM768', 'SecP384r1MLKEM1024'] : []),
  'X25519',
  'P-256',
  'P-384',
  'P-521',
].join(':');
const usualSuites = ['ECDHE+AESGCM', 'ECDHE+CHACHA20', 'ECDHE+AES+SHA1'];
const handshakeSignatures = [
  'rsa_pss_rsae_sha256',
  'ecdsa_secp256r1_sha256',
  'ed25519',
  'rsa_pss_rsae_sha384',
  'rsa_pss_rsae_sha512',
  'rsa_pkcs1_sha256',
  'rsa_pkcs1_sha384',
  'rsa_pkcs1_sha512',
  'ecdsa_secp384r1_sha384',
  'ecdsa_secp521r1_sha512',
].join(':');
const rsaBitsMax = 8192;

type Purpose = { readonly usage: 'client' | 'server'; readonly host?: string };

/**
 * The chain with which the other side of each connection was accepted. It is kept in DER, because
 * parsed certificates take much more memory.
 */
const accepted = new WeakMap<TLSSocket, { chain: readonly Buffer[]; usage: Purpose['usage'] }>();

/**
 * The TLS settings of one end of a connection, client or server. The etcd server, its peers, ctl,
 * the operator and discovery all use this class. OpenSSL runs the handshake, in which the other end
 * proves that it has the key of its certificate. OpenSSL's verdict on that certificate is ignored,
 * and `verify.ts` decides instead, by Go's rules.
 */
export class TlsContext {
  /** For `tls.createServer`, which makes its own context. */
  readonly options: SecureContextOptions;
  readonly #context: SecureContext;
  readonly #anchors: Anchors;

  /** Throws if a file is unusable or does not fit the others. */
  constructor(given: TlsContextOptions) {
    const { certificate, key, authorities, cipherSuites = usualSuites } = given;
    const trusted = authorities && readAuthorities(authorities);
    this.#anchors = trusted ? anchorsOf(trusted) : systemAuthorities(given.furtherCaFile);
    // OpenSSL's own names for the suites of TLS 1.3 begin with TLS_.
    const needsTls13 = cipherSuites.every((name) => name.startsWith('TLS_'));
    if (needsTls13 && given.maxVersion === 'TLSv1.2') {
      refuse('tls: none of the cipher suites can be offered with TLS 1.2');
    }
    this.options = {
      ...((certificate ?? key) && readPair(given)),
      // OpenSSL does not verify with these CAs. It lists their names to clients, and completes our
      // own chain from them.
      ca: trusted?.map(({ raw }) => pemText('CERTIFICATE', raw)) ?? [],
      minVersion: needsTls13 ? 'TLSv1.3' : (given.minVersion ?? 'TLSv1.2'),
      maxVersion: given.maxVersion ?? 'TLSv1.3',
      // The allowed algorithms are all listed here, so OpenSSL's security levels could only refuse
      // what Go accepts.
      ciphers: [...cipherSuites, ...(needsTls13 ? usualSuites : []), '@SECLEVEL=0'].join(':'),
      ecdhCurve: keyExchanges,
      sigalgs: handshakeSignatures,
      // A resumed session does not prove possession of a key, and a renegotiation could replace a
      // certificate after it was checked.
      secureOptions: constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION,
    };
    this.#context = nodeTls().createSecureContext(this.options);
  }

  /** Checks the client's certificate after the handshake. Throws the reason for a refusal. */
  verifyClient(socket: TLSSocket): { shown: PeerCertificates; anchor: Certificate } {
    const shown = shownBy('client', socket);
    return { shown, anchor: this.#requireTrust(socket, shown, { usage: 'client' }) };
  }

  /**
   * Dials a server. What is written to the socket is sent only if the server passes; otherwise the
   * socket is destroyed with the reason, before later listeners get `secureConnect`.
   */
  connect(to: ConnectionOptions, expected: ExpectedServer): TLSSocket {
    const { host, isUnchecked, problemOf, onCommonName } = expected;
    const socket = nodeTls().connect({
      ...to,
      // SNI allows host names but not IP addresses (RFC 6066, section 3).
      servername: isIP(host) === 0 ? host.replace(/\.$/, '') : '',
      secureContext: this.#context,
      rejectUnauthorized: false,
      checkServerIdentity: () => undefined,
    });
    // Node.js calls this to describe the chain for `checkServerIdentity`. Version 26.10 crashes
    // there on a curve without a NIST name.
    socket.getPeerCertificate = () => ({}) as DetailedPeerCertificate;
    return socket.once('secureConnect', () => {
      try {
        const [own, ...others] = shownBy('server', socket);
        if (isUnchecked === true) return;
        // As a DNS name, the common name is subject to the authorities' name constraints.
        const named = { ...own, dnsNames: [own.commonName] };
        const lacksNames = own.dnsNames.length === 0 && isIP(host) === 0;
        const isLegacy = onCommonName && lacksNames && isCertificateFor(named, host);
        this.#requireTrust(socket, [isLegacy ? named : own, ...others], { usage: 'server', host });
        refuse(problemOf?.(own));
        if (isLegacy) onCommonName();
      } catch (error) {
        socket.destroy(error as Error);
      }
    });
  }

  /**
   * Whether this context's CAs trust a connection that was accepted before the CAs were reloaded.
   * Expiry is ignored.
   */
  stillTrusts(socket: TLSSocket): boolean {
    const { chain = [], usage } = accepted.get(socket) ?? {};
    const [own, ...others] = chain.map((raw) => parseCertificate(raw));
    if (own === undefined || usage === undefined) return true;
    return trustProblem(own, others, { usage, anchors: this.#anchors }) === undefined;
  }

  #requireTrust(socket: TLSSocket, shown: PeerCertificates, as: Purpose): Certificate {
    const [own, ...others] = shown;
    const demands = { ...as, anchors: this.#anchors, nowMs: systemClock.wallMs() };
    const anchor = trustedAnchor(own, others, demands);
    if (typeof anchor === 'string') throw new Error(`tls: failed to verify certificate: ${anchor}`);
    accepted.set(socket, { chain: shown.map(({ raw }) => raw), usage: as.usage });
    return anchor;
  }
}

function refuse(problem: string | undefined): void {
  if (problem !== undefined) throw new Error(problem);
}

/**
 * Call this only once per socket, because Node.js 22 forgets the certificates that it has returned.
 */
function shownBy(side: 'client' | 'server', socket: TLSSocket): PeerCertificates {
  if (socket.isSessionReused()) throw new Error('tls: sessions cannot be resumed');
  const shown: Certificate[] = [];
  for (let at = socket.getPeerX509Certificate(); at !== undefined; at = at.issuerCertificate) {
    shown.push(parsed(at.raw, `tls: failed to parse ${side} certificate`));
  }
  const [own, ...others] = shown;
  if (own === undefined) throw new Error(`tls: ${side} didn't provide a certificate`);
  if (shown.some(({ key }) => rsaBits(key) > rsaBitsMax)) {
    refuse(`tls: ${side} sent certificate containing RSA key larger than ${rsaBitsMax} bits`);
  }
  refuse(keyProblem(own));
  return [own, ...others];
}

/** Why a handshake cannot be signed with this certificate's key. */
function keyProblem({ key }: Certificate): string | undefined {
  const isUnsupported = key.kind === 'other' || (key.kind === 'ecdsa' && key.curve === 'secp224r1');
  if (!isUnsupported) return rsaProblem(key);
  return 'tls: unsupported public key: use RSA, Ed25519, or ECDSA with P-256, P-384 or P-521';
}

function parsed(raw: Buffer, failure: string): Certificate {
  try {
    return parseCertificate(raw);
  } catch (error) {
    throw new Error(`${failure}: ${messageOf(error)}`);
  }
}

function readAuthorities(file: Uint8Array): readonly Certificate[] {
  return readPem(file)
    .filter(({ label }) => label.endsWith('CERTIFICATE'))
    .map(({ bytes }, at) => parsed(bytes, `certificate ${at + 1} of the CA file`));
}

function readPair(given: TlsContextOptions) {
  const { certificate = Buffer.of(), key: keyFile = Buffer.of(), isServer, maxVersion } = given;
  const chain = certificatesIn(certificate);
  const [own] = chain;
  if (own === undefined) throw new Error('tls: failed to find any PEM data in certificate input');
  const block = readPem(keyFile).find(({ label }) => /(^| )PRIVATE KEY$/.test(label));
  if (block === undefined) throw new Error('tls: failed to find any PEM data in key input');
  const leaf = parseCertificate(own);
  refuse(keyProblem(leaf));
  // Go would accept this certificate. But with TLS 1.2 OpenSSL insists on the key usage, and every
  // handshake would fail.
  if (isServer && maxVersion === 'TLSv1.2' && leaf.key.kind !== 'rsa' && !leaf.maySignHandshakes) {
    refuse('tls: the key usage lacks digitalSignature: add it, or allow TLS 1.3');
  }
  const key = readKey(block.bytes);
  if (!new X509Certificate(own).checkPrivateKey(key)) {
    throw new Error('tls: private key does not match public key');
  }
  return {
    cert: chain.map((raw) => pemText('CERTIFICATE', raw)).join(''),
    key: key.export({ type: 'pkcs8', format: 'pem' }),
  };
}

/** Tries each format in turn. As in Go, the label of the PEM block does not decide the format. */
function readKey(key: Buffer): KeyObject {
  for (const type of ['pkcs8', 'pkcs1', 'sec1'] as const) {
    try {
      return createPrivateKey({ key, format: 'der', type });
    } catch {
      // The next format may fit.
    }
  }
  throw new Error('tls: failed to parse private key');
}
