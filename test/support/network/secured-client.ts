import { readFileSync } from 'node:fs';
import { credentials } from '@grpc/grpc-js';
import { EtcdClient } from '../etcd-client.ts';
import type { UpClientFiles } from '../processes/up-cluster.ts';

/** What etcd answers to a caller whom it does not know, or not any more; it has written nothing. */
const unknownCaller = /user name is empty|invalid auth token|permission denied|auth store/;

/** A client of a member under `etcd-ts up`, which logs in as root when it is asked who it is. */
export class SecuredClient extends EtcdClient {
  readonly #files: () => UpClientFiles | undefined;
  #login: Promise<unknown> | undefined;

  /** `files` is asked again at each login: authentication may come later than the client. */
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
      // One login for all who wait: each costs the member a slow hash.
      this.#login ??= this.login('root', readFileSync(passwordFile, 'utf8')).finally(() => {
        this.#login = undefined;
      });
      await this.#login;
      return await super.call(path, request, decode);
    }
  }
}
