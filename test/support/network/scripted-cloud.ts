/** An HTTPS server in the test's own process, which answers by a script or asks an emulator. */
import './loopback-only.ts';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { type IncomingHttpHeaders, type IncomingMessage, request } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { after } from 'node:test';
import { cloudFlags } from '../../../src/backup/cloud/clouds.ts';
import type { Store } from '../../../src/backup/destination/store.ts';
import { locationOf } from '../../../src/backup/work/location.ts';
import { FlagValues } from '../../../src/command-line/flag-values.ts';
import type { Call } from '../../../src/command-support/session/command.ts';
import { CertificateAuthority } from './certificates.ts';
import { cloudVariables } from './cloud-variables.ts';

export type Texts = Readonly<Record<string, string>>;

/** The SDKs read the variables of the process itself. */
export function setSdkVariables(more: Texts = {}): void {
  const theirs = /^(AWS|AZURE|GOOGLE|GCE|GCLOUD|STORAGE_EMULATOR)_|_PROXY$/i;
  for (const name of Object.keys(process.env)) if (theirs.test(name)) delete process.env[name];
  Object.assign(process.env, cloudVariables, more);
}
setSdkVariables();

/** Outside Google's own domain a key signs its tokens itself, so no token service is asked. */
export function serviceAccountKey(): string {
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  return JSON.stringify({
    type: 'service_account',
    client_email: 'saver@cloud.test',
    universe_domain: 'cloud.test',
    private_key: privateKey.export({ type: 'pkcs8', format: 'pem' }),
  });
}

/** Opens a store as a command does. */
export async function storeOf(place: string, given: Texts, environment: Texts): Promise<Store> {
  const flags = new FlagValues(cloudFlags);
  for (const flag of cloudFlags) if (flag.name in given) flags.set(flag, given[flag.name] ?? '');
  const session = { environment } as Call['session'];
  return (await locationOf({ args: [place], behindDashes: undefined, flags, session })).store;
}

export type Asked = {
  readonly method: string;
  /** The path and the query. */
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
};
export type Answer = {
  readonly status: number;
  readonly headers?: IncomingHttpHeaders;
  readonly body?: string | Buffer;
  /** The connection breaks after this many bytes of the body. */
  readonly breaksAt?: number;
};
export type Script = (asked: Asked) => Promise<Answer | 'no answer'> | Answer | 'no answer';

export const certificateFolder = mkdtempSync(join(tmpdir(), 'scripted-cloud-'));
after(() => rmSync(certificateFolder, { recursive: true }));
const authority = new CertificateAuthority(certificateFolder);
const certificate = authority.issue('cloud', 'cloud', ['127.0.0.1', 'cloud.test']);
export const caFile = authority.file;

export class ScriptedCloud implements Disposable {
  readonly asked: Asked[] = [];
  script: Script;
  origin = '';
  readonly #server = createServer({
    cert: readFileSync(certificate.cert),
    key: readFileSync(certificate.key),
  });

  static async start(script: Script): Promise<ScriptedCloud> {
    const cloud = new ScriptedCloud(script);
    await once(cloud.#server.listen(0, '127.0.0.1'), 'listening');
    cloud.origin = `https://127.0.0.1:${(cloud.#server.address() as AddressInfo).port}`;
    return cloud;
  }

  private constructor(script: Script) {
    this.script = script;
    this.#server.on('request', (incoming, response) => {
      const serve = async (): Promise<void> => {
        const { method = '', url = '', headers } = incoming;
        const asked = { method, url, headers, body: await buffer(incoming) };
        this.asked.push(asked);
        const answer = await this.script(asked);
        if (answer === 'no answer') return void response.destroy();
        const bytes = Buffer.from(answer.body ?? '');
        const { 'transfer-encoding': _, ...given } = answer.headers ?? {};
        response.writeHead(answer.status, { 'content-length': `${bytes.length}`, ...given });
        if (answer.breaksAt === undefined) response.end(bytes);
        else response.write(bytes.subarray(0, answer.breaksAt), () => incoming.socket.end());
      };
      serve().catch(() => response.destroy());
    });
  }

  [Symbol.dispose](): void {
    this.#server.close().closeAllConnections();
  }
}

/** Passes a request on to an emulator. */
export async function forward(port: number, { method, url, headers, body }: Asked) {
  const onward = request({
    host: '127.0.0.1',
    port,
    method,
    path: url,
    agent: false,
    headers: { ...headers, 'x-forwarded-proto': 'https' },
  });
  const [answer] = (await once(onward.end(body), 'response')) as [IncomingMessage];
  return { status: answer.statusCode ?? 500, headers: answer.headers, body: await buffer(answer) };
}

export function json(value: unknown, status = 200, headers: Texts = {}): Answer {
  const body = JSON.stringify(value);
  return { status, headers: { 'content-type': 'application/json', ...headers }, body };
}

/** A store on Azure and one on Google, both served by `origin`. */
export function storesAt(origin: string, environment: Texts = {}): Promise<readonly Store[]> {
  const keys = { AZURE_STORAGE_KEY: 'a2V5', ETCD_TS_GCS_CREDENTIALS: serviceAccountKey() };
  const azure = { 'azure-account': 'etcd', 'azure-endpoint': `${origin}/etcd` };
  const gcs = { 'gcs-endpoint': origin, 'gcs-cacert': caFile };
  const all = { ...keys, ...environment };
  return Promise.all([
    storeOf('azblob://backups', { ...azure, 'azure-cacert': caFile }, all),
    storeOf('gs://backups', gcs, all),
  ]);
}

/** Answers the listings of `storesAt`. */
export function emptyBuckets({ url }: Asked): Answer {
  if (url.startsWith('/storage/')) return json({});
  const body = '<EnumerationResults><Blobs/></EnumerationResults>';
  return { status: 200, headers: { 'content-type': 'application/xml' }, body };
}
