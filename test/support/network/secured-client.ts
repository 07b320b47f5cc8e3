import { readFileSync } from 'node:fs';
import { credentials } from '@grpc/grpc-js';
import { EtcdClient } from '../etcd-client.ts';
import type { UpClientFiles } from '../processes/up-cluster.ts';

/** etcd's errors for a missing or expired identity. Such a request has written nothing. */
const unknownCaller = /user name is empty|invalid auth token|permission denied|auth store/;

/**
 * A client for a member under `etcd-ts up` that logs in as root when authentication is required.
 */
export class SecuredClient extends EtcdClient {
  readonly #files: () => UpClientFiles | undefined;
  #login: Promise<unknown> | undefined;

  /** `files` is called at each login, because authentication may be enabled later. */
  constructor(url: string, timeoutMs: number, files: () => UpClientFiles | undefined) {
    const { cacert, cert, key } = files() ?? {};
    const read = (path = ''): Buffer | null => (path === '' ? null : readFileSync(path));
    const isSecured = url.startsWith('https:');
    const security = isSecured
      ? credentials.createSsl(read(cacert), read(key), read(cert))
      : credentials.createInsecure();
    super(new URL(url).host, timeoutMs, security);
    this.#files = files;
  }

  override async call<T>(
    path: string,
    request: Uint8Array,
    decode: (bytes: Uint8Array) => T,
  ): Promise<T> {
    try {
      return await super.call(path, request, decode);
    } catch (error) {
      const passwordFile = this.#files()?.passwordFile;
      const isUnknown = unknownCaller.test(String(error)) && !path.endsWith('/Authenticate');
      if (!isUnknown || passwordFile === undefined) throw error;
      // Concurrent calls share one login, because each login costs the member a slow hash.
      this.#login ??= this.login('root', readFileSync(passwordFile, 'utf8')).finally(() => {
        this.#login = undefined;
      });
      await this.#login;
      return await super.call(path, request, decode);
    }
  }
}
