import { readFileSync, statSync } from 'node:fs';
import type { Log } from '../../../base/log.ts';
import { TlsContext } from '../../../base/net/tls-context.ts';
import type { TlsSettings } from '../../config/tls-settings.ts';

/** Selects the certificate: a member may present a different one when it dials other servers. */
export type CertificateAudience = 'clients' | 'servers';

/**
 * The certificate, key and authorities currently on disk. As in etcd, the files are checked at
 * every handshake, so a renewed certificate needs no restart. Unlike in etcd, authorities are
 * reloaded too, and the last good files stay in use while a renewal is half written.
 */
export class CertificateFiles {
  readonly #settings: TlsSettings;
  readonly #log: Log;
  readonly #isServer: boolean;
  readonly #certFile: string;
  readonly #keyFile: string;
  #stamp: string;
  #context: TlsContext;

  /** Throws when a file is missing or does not fit the others. */
  constructor(settings: TlsSettings, shownTo: CertificateAudience, log: Log) {
    this.#settings = settings;
    this.#log = log;
    this.#isServer = shownTo === 'clients';
    const hasOwn = shownTo === 'servers' && settings.clientCertFile !== '';
    this.#certFile = hasOwn ? settings.clientCertFile : settings.certFile;
    this.#keyFile = hasOwn ? settings.clientKeyFile : settings.keyFile;
    this.#stamp = this.#currentStamp();
    this.#context = this.#read();
  }

  /** Returns the current context. If the files have changed, it reloads them into a new object. */
  context(): TlsContext {
    const stamp = this.#currentStamp();
    if (stamp === this.#stamp) return this.#context;
    this.#stamp = stamp;
    try {
      this.#context = this.#read();
      this.#log.info('certificate files have changed and were reloaded', this.#names());
    } catch (error) {
      this.#log.warn('failed to read certificate files, keeping the previous ones', {
        ...this.#names(),
        error,
      });
    }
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

  #read(): TlsContext {
    const { trustedCaFile, cipherSuites, minVersion, maxVersion } = this.#settings;
    const [certificate, key, authorities] = [this.#certFile, this.#keyFile, trustedCaFile].map(
      (path) => (path === '' ? undefined : readPart(path)),
    );
    try {
      const files = { certificate, key, authorities, isServer: this.#isServer };
      return new TlsContext({ ...files, cipherSuites, minVersion, maxVersion });
    } catch (cause) {
      throw new Error(`cannot use ${this.#paths().join(', ')}`, { cause });
    }
  }

  #paths(): readonly string[] {
    const { trustedCaFile } = this.#settings;
    return [this.#certFile, this.#keyFile, trustedCaFile].filter((path) => path !== '');
  }

  /** The stamp changes whenever a file does, including when a symlink is redirected. */
  #currentStamp(): string {
    return this.#paths().map(stampOf).join(' ');
  }
}

function readPart(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    throw new Error(`open ${path}: ${code === 'ENOENT' ? 'no such file or directory' : message}`);
  }
}

function stampOf(path: string): string {
  try {
    const stat = statSync(path, { bigint: true });
    return `${stat.ino}.${stat.size}.${stat.mtimeNs}`;
  } catch {
    return 'unreadable'; // Reading it then logs why.
  }
}
