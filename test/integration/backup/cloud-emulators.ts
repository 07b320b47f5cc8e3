/** An emulator of each cloud on loopback, behind a front that has TLS and injects faults. */
import { spawn } from 'node:child_process';
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import {
  ContainerClient,
  ContainerSASPermissions,
  StorageSharedKeyCredential,
} from '@azure/storage-blob';
import { cloudVariables } from '../../support/network/cloud-variables.ts';
import { freePort } from '../../support/network/ports.ts';
import {
  type Asked,
  caFile,
  serviceAccountKey,
  type Texts,
} from '../../support/network/scripted-cloud.ts';
import { repositoryRoot } from '../../support/processes/peers.ts';
import type { DbWorld } from '../../support/storage/db-fixture.ts';
import { until } from '../../support/until.ts';
import { bucket, isListening, missingS3, S3Server } from './s3-server.ts';

const azurite = join(repositoryRoot, '.cache/azurite/node_modules/azurite/dist/src/blob/main.js');
const fakeGcs = join(repositoryRoot, '.cache/fake-gcs/fake-gcs-server');
const loopbackOnly = `--import=${repositoryRoot}/test/support/network/loopback-only.ts`;

/** All the variables of a command, besides its keys. */
export const commandVariables = { ...cloudVariables, NODE_OPTIONS: loopbackOnly };

export type Emulated = {
  readonly port: number;
  /** The credentials, and others that the emulator refuses, if it checks them. */
  readonly keys: Texts;
  readonly wrongKeys?: Texts;
};

export type Emulator = {
  readonly name: string;
  readonly scheme: string;
  /** For node:test's `skip`. */
  readonly missing: string | false;
  /** Starts it with an empty bucket. */
  start(t: TestContext, world: DbWorld): Promise<Emulated>;
  flags(origin: string): Texts;
  /** Whether the request makes an object appear. */
  readonly isFinal: (asked: Asked) => boolean;
  readonly isDownload: (asked: Asked) => boolean;
  /** The query that limits a page of a listing, where no signature covers it. */
  readonly smallPages?: string;
};

const s3: Emulator = {
  name: 'S3',
  scheme: 's3',
  missing: missingS3(),
  start: async (t, world) => ({ port: (await S3Server.start(t, world)).port, keys: {} }),
  flags: (origin) => ({ 's3-endpoint': origin, 's3-cacert': caFile }),
  isFinal: ({ method, url }) => method === (url.includes('uploadId=') ? 'POST' : 'PUT'),
  isDownload: ({ url }) => url.includes('x-id=GetObject'),
};

const [account, accountKey] = ['etcd', btoa('the key of a test')];

async function startAzurite(t: TestContext, world: DbWorld) {
  const port = await freePort();
  const args = [azurite, '--blobHost=127.0.0.1', `--blobPort=${port}`, '--inMemoryPersistence'];
  // The SDK may be newer than the emulator.
  args.push('--disableTelemetry', '--silent', '--skipApiVersionCheck');
  const env = { ...commandVariables, AZURITE_ACCOUNTS: `${account}:${accountKey}` };
  await serve(t, port, spawn(process.execPath, args, { cwd: world.folder, env }));
  const credential = new StorageSharedKeyCredential(account, accountKey);
  const container = new ContainerClient(
    `http://127.0.0.1:${port}/${account}/${bucket}`,
    credential,
  );
  await container.create();
  return { port, container };
}

export const azure: Emulator = {
  name: 'Azure',
  scheme: 'azblob',
  missing: existsSync(azurite) ? false : 'needs Azurite: run ".ci/run --long backup"',
  async start(t, world) {
    const { port } = await startAzurite(t, world);
    const wrongKeys = { AZURE_STORAGE_KEY: btoa('another') };
    return { port, keys: { AZURE_STORAGE_KEY: accountKey }, wrongKeys };
  },
  flags: (origin) => ({
    'azure-account': account,
    'azure-endpoint': `${origin}/${account}`,
    'azure-cacert': caFile,
  }),
  isFinal: ({ method, url }) => method === 'PUT' && !url.includes('blockid='),
  isDownload: ({ method, url }) => method === 'GET' && !url.includes('comp=list'),
};

/** The token has the least rights that the manual names. */
export const azureWithSas: Emulator = {
  ...azure,
  name: 'Azure with a SAS token',
  async start(t, world) {
    const { port, container } = await startAzurite(t, world);
    const expiresOn = new Date(Date.now() + 24 * 3600_000);
    const keysFor = async (rights: string): Promise<Texts> => {
      const permissions = ContainerSASPermissions.parse(rights);
      const url = await container.generateSasUrl({ permissions, expiresOn });
      return { AZURE_STORAGE_SAS_TOKEN: new URL(url).search };
    };
    return { port, keys: await keysFor('rwdl'), wrongKeys: await keysFor('l') };
  },
  smallPages: 'maxresults=2',
};

const gcs: Emulator = {
  name: 'Cloud Storage',
  scheme: 'gs',
  missing: existsSync(fakeGcs) ? false : 'needs fake-gcs-server: run ".ci/run --long backup"',
  async start(t, world) {
    const port = await freePort();
    mkdirSync(world.path(`gcs/${bucket}`), { recursive: true });
    const args = ['-scheme=http', '-host=127.0.0.1', `-port=${port}`, '-backend=memory'];
    args.push(`-data=${world.path('gcs')}`, '-log-level=error');
    await serve(t, port, spawn(fakeGcs, args, { env: cloudVariables }));
    return { port, keys: { ETCD_TS_GCS_CREDENTIALS: serviceAccountKey() } };
  },
  flags: (origin) => ({ 'gcs-endpoint': origin, 'gcs-cacert': caFile }),
  isFinal: ({ headers }) => /\/\d+$/.test(headers['content-range'] ?? ''),
  isDownload: ({ url }) => url.includes('alt=media'),
  smallPages: 'maxResults=2',
};

export const emulators = [s3, azure, gcs];

async function serve(t: TestContext, port: number, child: ReturnType<typeof spawn>): Promise<void> {
  let said = '';
  child.stdout?.resume();
  child.stderr?.on('data', (chunk: Buffer) => (said += chunk.toString()));
  const kill = (): boolean => child.kill('SIGKILL');
  process.on('exit', kill);
  t.after(() => {
    process.off('exit', kill);
    kill();
  });
  await until('the emulator listens or ends', async () => {
    return child.exitCode !== null || (await isListening(port));
  });
  if (child.exitCode !== null) throw new Error(`the emulator ended: ${said}`);
}
