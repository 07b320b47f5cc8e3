/**
 * Runs a real S3 server in a pod. The binary is uploaded to the pod, because a registry may not be
 * reachable. The pod also mounts the backup volume for inspection.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { V1Pod } from '@kubernetes/client-node';
import { resources } from '../../src/operator/kubernetes-client/resources.ts';
import { repositoryRoot } from '../support/processes/peers.ts';
import { api, applyManifest, image, kubectl, until } from './kubernetes.ts';

const program = join(repositoryRoot, '.cache/versitygw/versitygw');

/** For node:test's `skip`. */
export const missingS3Program = existsSync(program)
  ? false
  : 'needs an S3 server: test/integration/backup/versitygw/build.sh (needs Go)';

export const s3Keys = { AWS_ACCESS_KEY_ID: 'test-id', AWS_SECRET_ACCESS_KEY: 'test-secret' };
export const s3Bucket = 'backups';
export const s3Endpoint = 'http://s3:7070';

const serverFlags = [
  '--access',
  s3Keys.AWS_ACCESS_KEY_ID,
  '--secret',
  s3Keys.AWS_SECRET_ACCESS_KEY,
  '--port',
  '127.0.0.1:7071',
  'posix',
  '--sidecar',
  '/s3/meta',
  '/s3/data',
];

/**
 * Receives the program over HTTP and then runs it behind a relay. While /s3/fail exists, the second
 * part of an upload kills the server, which stays down until the file is removed. While /s3/hold
 * exists, new connections get no answer.
 */
const receiver = `
const { createServer } = require('node:http');
const { spawn } = require('node:child_process');
const fs = require('node:fs');
for (const one of ['data/${s3Bucket}', 'meta']) fs.mkdirSync('/s3/' + one, { recursive: true });
const server = createServer((request, response) => {
  if (request.method !== 'PUT') return response.end('waits for a program');
  const file = fs.createWriteStream('/s3/server', { mode: 0o755 });
  request.pipe(file).on('close', () => response.end('thanks', () => {
    server.close(serve);
    server.closeAllConnections();
  }));
});
function serve() {
  const net = require('node:net');
  let child;
  setInterval(() => {
    if (child !== undefined || fs.existsSync('/s3/fail')) return;
    child = spawn('/s3/server', ${JSON.stringify(serverFlags)}, { stdio: 'inherit' });
    child.on('exit', () => (child = undefined));
  }, 100);
  net.createServer(function relay(client) {
    client.on('error', () => {});
    if (fs.existsSync('/s3/hold')) return setTimeout(relay, 100, client);
    const upstream = net.connect(7071, '127.0.0.1');
    client.on('data', (chunk) => {
      if (chunk.includes('partNumber=2') && fs.existsSync('/s3/fail')) child?.kill('SIGKILL');
    });
    client.on('error', () => upstream.destroy());
    upstream.on('error', () => client.destroy());
    client.pipe(upstream).pipe(client);
  }).listen(7070);
}
server.listen(7070);
process.on('SIGTERM', () => process.exit(0));
`;

export async function startS3(namespace: string, claimName: string): Promise<void> {
  const labels = { app: 's3' };
  await applyManifest({
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { namespace, name: 's3' },
    spec: { selector: labels, ports: [{ port: 7070 }] },
  });
  const securityContext = {
    allowPrivilegeEscalation: false,
    readOnlyRootFilesystem: true,
    capabilities: { drop: ['ALL'] },
  };
  await applyManifest({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { namespace, name: 's3', labels },
    spec: {
      securityContext: {
        runAsNonRoot: true,
        runAsUser: 65_532,
        fsGroup: 65_532,
        seccompProfile: { type: 'RuntimeDefault' },
      },
      terminationGracePeriodSeconds: 1,
      containers: [
        {
          name: 's3',
          image,
          command: ['node', '-e', receiver],
          securityContext,
          volumeMounts: [
            { name: 's3', mountPath: '/s3' },
            { name: 'claim', mountPath: '/claim', readOnly: true },
          ],
        },
      ],
      volumes: [
        { name: 's3', emptyDir: {} },
        { name: 'claim', persistentVolumeClaim: { claimName } },
      ],
    },
  });
  const address = await until('the pod for S3 runs', async () => {
    const pod = await api.get<V1Pod>(resources.pod, { namespace, name: 's3' });
    return pod?.status?.phase === 'Running' && pod.status.podIP;
  });
  const url = `http://${address}:7070/`;
  await until('it takes the program', async () => (await fetch(url)).ok);
  const body = readFileSync(program);
  assertOk(await fetch(url, { method: 'PUT', body }));
  // A running server rejects anonymous requests.
  await until('the S3 server answers', async () => (await fetch(url)).status === 403);
}

function assertOk(response: Response): void {
  if (!response.ok) throw new Error(`the pod for S3 answers ${response.status}`);
}

/** Lists a folder in the S3 pod; the backup volume is mounted at /claim. */
export async function filesIn(namespace: string, folder: string): Promise<readonly string[]> {
  const list = `require('node:fs').readdirSync(${JSON.stringify(folder)}).join(' ')`;
  const text = await inS3Pod(namespace, `console.log(${list})`);
  return text.split(/\s+/).filter((name) => name !== '');
}

export async function fileOf(namespace: string, path: string): Promise<Buffer> {
  const read = `require('node:fs').readFileSync(${JSON.stringify(path)}).toString('base64')`;
  return Buffer.from(await inS3Pod(namespace, `console.log(${read})`), 'base64');
}

export async function failNextUpload(namespace: string): Promise<void> {
  await inS3Pod(namespace, "require('node:fs').writeFileSync('/s3/fail', '')");
}

/** No backup can end while `work` runs. */
export async function withS3Held(namespace: string, work: () => Promise<void>): Promise<void> {
  await inS3Pod(namespace, "require('node:fs').writeFileSync('/s3/hold', '')");
  await work();
  await inS3Pod(namespace, "require('node:fs').rmSync('/s3/hold')");
}

export async function restartS3(namespace: string): Promise<void> {
  await inS3Pod(namespace, "require('node:fs').rmSync('/s3/fail')");
}

/** Counts the multipart uploads that have a first part and were neither completed nor aborted. */
export async function unfinishedUploads(namespace: string): Promise<number> {
  const parts = `/s3/data/${s3Bucket}/.sgwtmp/multipart/*/*/1`;
  return Number(
    await inS3Pod(namespace, `console.log(require('node:fs').globSync('${parts}').length)`),
  );
}

function inS3Pod(namespace: string, script: string): Promise<string> {
  return kubectl('exec', '-n', namespace, 's3', '--', 'node', '-e', script);
}
