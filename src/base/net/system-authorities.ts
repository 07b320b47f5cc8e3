import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { nodeTls } from '../system/node-http.ts';
import { type Certificate, parseCertificate } from '../x509/certificate.ts';
import { certificatesIn } from '../x509/pem.ts';
import type { Anchors } from '../x509/verify.ts';

/** Where Linux distributions keep their CAs. Go reads the first file and every directory. */
const usualPlaces = {
  files: [
    '/etc/ssl/certs/ca-certificates.crt',
    '/etc/pki/tls/certs/ca-bundle.crt',
    '/etc/ssl/ca-bundle.pem',
    '/etc/pki/tls/cacert.pem',
    '/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem',
    '/etc/ssl/cert.pem',
  ],
  directories: ['/etc/ssl/certs', '/etc/pki/tls/certs'],
};

let ofThisProcess: Anchors | undefined;

/** The CAs that are trusted if no CA file is given. As in Go, they are read once. */
export function systemAuthorities(furtherFile?: string): Anchors {
  const further = lazily(certificatesAt(furtherFile));
  return (subject) => {
    ofThisProcess ??= findAuthorities(process.env);
    return [...ofThisProcess(subject), ...further(subject)];
  };
}

/**
 * `SSL_CERT_FILE` replaces the usual files, and `SSL_CERT_DIR` the usual directories. If neither is
 * set and the system has no CAs, as in our image, Node's own list is used. `NODE_EXTRA_CA_CERTS`
 * adds to all of these.
 */
export function findAuthorities(env: NodeJS.ProcessEnv, places = usualPlaces): Anchors {
  const { SSL_CERT_FILE: file, SSL_CERT_DIR: directories, NODE_EXTRA_CA_CERTS: extra } = env;
  const bundle = file || places.files.find((path) => existsSync(path));
  const singles = (directories ? directories.split(':') : places.directories).flatMap(filesIn);
  const found = [...certificatesAt(bundle), ...singles.flatMap(certificatesIn)];
  const needsNodes = !file && !directories && (found.length === 0 || process.platform !== 'linux');
  return lazily([...found, ...(needsNodes ? knownToNode() : []), ...certificatesAt(extra)]);
}

function certificatesAt(path: string | undefined): readonly Buffer[] {
  return path ? orNothing(() => certificatesIn(readFileSync(path))) : [];
}

/** Outside Linux, Node can also read the operating system's store. */
function knownToNode(): readonly Buffer[] {
  const tls = nodeTls();
  const canAsk = process.platform !== 'linux' && 'getCACertificates' in tls;
  const all = [...tls.rootCertificates, ...(canAsk ? tls.getCACertificates('system') : [])];
  return certificatesIn(Buffer.from(all.join('\n')));
}

/** Parses only the certificates that are asked for, and skips those that Go cannot parse. */
function lazily(all: readonly Buffer[]): Anchors {
  const distinct = [...new Map(all.map((raw) => [raw.toString('latin1'), raw])).values()];
  const parsed = new Map<Buffer, readonly Certificate[]>();
  const parse = (raw: Buffer): readonly Certificate[] => {
    const found = parsed.get(raw) ?? orNothing(() => [parseCertificate(raw)]);
    parsed.set(raw, found);
    return found;
  };
  return (subject) =>
    distinct
      .filter((raw) => raw.includes(subject))
      .flatMap(parse)
      .filter((one) => one.subject.equals(subject));
}

function filesIn(directory: string): readonly Buffer[] {
  const paths = orNothing(() => readdirSync(directory)).map((name) => join(directory, name));
  return paths.flatMap((path) =>
    orNothing(() => (statSync(path).isFile() ? [readFileSync(path)] : [])),
  );
}

function orNothing<T>(find: () => readonly T[]): readonly T[] {
  try {
    return find();
  } catch {
    return [];
  }
}
