import { readFileSync, statSync } from 'node:fs';
import type { SecureContext, SecureContextOptions } from 'node:tls';
import { plainPem } from '../../../base/decode-text.ts';
import type { Log } from '../../../base/log.ts';
import { nodeTls } from '../../../base/node-http.ts';
import type { TlsSettings } from '../../config/tls-settings.ts';

/** Go's key exchange groups, the post-quantum ones first. */
const keyExchanges = 'X25519MLKEM768:SecP256r1MLKEM768:SecP384r1MLKEM1024:X25519:P-256:P-384:P-521';

/** Selects the certificate: a member may present a different one when it dials other servers. */
export type ShownTo = 'clients' | 'servers';

/**
 * The certificate, key and authorities currently on disk. As in etcd, the files are checked at
 * every handshake, so a renewed certificate needs no restart. Unlike in etcd, authorities are
 * reloaded too, and the last good files stay in use while a renewal is half written.
 */
export class CertificateFiles {
  readonly #settings: TlsSettings;
  readonly #log: Log;
  readonly #certFile: string;
  readonly #keyFile: string;
  #stamp: string;
  #options: SecureContextOptions;
  #context: SecureContext;

  /** Throws when a file is missing or does not fit the others. */
  constructor(settings: TlsSettings, shownTo: ShownTo, log: Log) {
    this.#settings = settings;
    this.#log = log;
    const hasOwn = shownTo === 'servers' && settings.clientCertFile !== '';
    this.#certFile = hasOwn ? settings.clientCertFile : settings.certFile;
    this.#keyFile = hasOwn ? settings.clientKeyFile : settings.keyFile;
    this.#stamp = this.#currentStamp();
    this.#options = this.#read();
    this.#context = nodeTls().createSecureContext(this.#options);
  }

  get options(): SecureContextOptions {
    return this.#options;
  }

  /** Reloads changed files and returns whether there were any. */
  refresh(): boolean {
    const stamp = this.#currentStamp();
    if (stamp === this.#stamp) return false;
    this.#stamp = stamp;
    try {
      const options = this.#read();
      this.#context = nodeTls().createSecureContext(options);
      this.#options = options;
      this.#log.info('certificate files have changed and were read anew', this.#names());
      return true;
    } catch (error) {
      this.#log.warn('failed to read certificate files, the ones read before stay in use', {
        ...this.#names(),
        error,
      });
      return false;
    }
  }

  context(): SecureContext {
    this.refresh();
    return this.#context;
  }

  #names() {
    const { trustedCaFile } = this.#settings;
    return {
      'cert-file': this.#certFile,
      'key-file': this.#keyFile,
      'trusted-ca-file': trustedCaFile,
    };
  }

  #read(): SecureContextOptions {
    const { trustedCaFile, cipherSuites, minVersion, maxVersion } = this.#settings;
    const options: SecureContextOptions = {
      minVersion,
      maxVersion,
      ciphers: cipherSuites.join(':'),
      ecdhCurve: keyExchanges,
    };
    if (this.#certFile !== '' || this.#keyFile !== '') {
      options.cert = readPart(this.#certFile);
      options.key = readPart(this.#keyFile);
    }
    if (trustedCaFile !== '') options.ca = readPart(trustedCaFile);
    return options;
  }

  /** The stamp changes whenever a file does, including when a symlink is redirected. */
  #currentStamp(): string {
    const { trustedCaFile } = this.#settings;
    const files = [this.#certFile, this.#keyFile, trustedCaFile].filter((path) => path !== '');
    return files.map(stampOf).join(' ');
  }
}

function readPart(path: string): Buffer {
  try {
    return plainPem(readFileSync(path));
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    throw new Error(`open ${path}: ${code === 'ENOENT' ? 'no such file or directory' : message}`);
  }
}

function stampOf(path: string): string {
  const stat = statSync(path, { throwIfNoEntry: false, bigint: true });
  return stat === undefined ? 'missing' : `${stat.ino}.${stat.size}.${stat.mtimeNs}`;
}
