/** The lab's kube-apiserver on Go etcd, on free loopback ports: no node, no controllers, no root. */
import { execFileSync } from 'node:child_process';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { freePort } from '../network/ports.ts';
import { peerProgram, repositoryRoot } from '../processes/peers.ts';
import { RunningCommand } from '../processes/running-command.ts';
import { until } from '../until.ts';

export type Answer = { readonly code: number; readonly text: string };
export type LoneApiServer = AsyncDisposable & {
  readonly url: string;
  readonly caFile: string;
  /** An administrator's. */
  readonly token: string;
  /** The client URL of its etcd. */
  readonly storeUrl: string;
  send(method: string, path: string, body?: object): Promise<Answer>;
  /** Runs a script that has helm and a kubectl for this server, and returns its output. */
  shell(script: string): string;
};

export function labProgram(name: string): string {
  const script = '. test/e2e/lab/env.sh && printf %s "$BIN"';
  return join(execFileSync('bash', ['-c', script], { cwd: repositoryRoot }).toString(), name);
}

/** `flags` come last, so they override the usual ones. With `storeUrl` it starts no etcd. */
export async function startLoneApiServer(
  flags: readonly string[] = [],
  storeUrl?: string,
): Promise<LoneApiServer> {
  await using stack = new AsyncDisposableStack();
  const folder = mkdtempSync(join(tmpdir(), 'api-server-'));
  stack.defer(() => rmSync(folder, { recursive: true }));
  const [token, tokens, key] = [randomUUID(), join(folder, 'tokens'), join(folder, 'key')];
  writeFileSync(tokens, `${token},admin,admin,system:masters\n`);
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  writeFileSync(key, privateKey.export({ type: 'pkcs1', format: 'pem' }));
  const client = storeUrl ?? `http://127.0.0.1:${await freePort()}`;
  const peer = `http://127.0.0.1:${await freePort()}`;
  const port = await freePort();
  if (storeUrl === undefined)
    stack.use(
      new RunningCommand(peerProgram('etcd'), [
        `--data-dir=${folder}/etcd`,
        `--listen-peer-urls=${peer}`,
        '--unsafe-no-fsync',
        `--listen-client-urls=${client}`,
        `--advertise-client-urls=${client}`,
      ]),
    );
  const program = labProgram('kube-apiserver');
  const server = stack.use(
    new RunningCommand(program, [
      `--etcd-servers=${client}`,
      `--cert-dir=${folder}`,
      `--token-auth-file=${tokens}`,
      '--bind-address=127.0.0.1',
      '--advertise-address=127.0.0.1',
      `--secure-port=${port}`,
      '--endpoint-reconciler-type=none',
      '--service-cluster-ip-range=10.0.0.0/24',
      `--service-account-key-file=${key}`,
      `--service-account-signing-key-file=${key}`,
      '--service-account-issuer=https://kubernetes.default.svc',
      ...flags,
    ]),
  );
  const [url, caFile] = [`https://127.0.0.1:${port}`, join(folder, 'apiserver.crt')];
  const send: LoneApiServer['send'] = (method, path, body) =>
    new Promise((resolve, reject) => {
      const ca = readFileSync(caFile);
      const sent = body === undefined ? '' : JSON.stringify(body);
      const headers = {
        authorization: `Bearer ${token}`,
        'content-type': 'application/json',
        // Node.js announces no body of a DELETE by itself.
        'content-length': Buffer.byteLength(sent),
      };
      request({ host: '127.0.0.1', port, method, path, ca, headers }, (response) => {
        text(response).then((text) => resolve({ code: response.statusCode ?? 0, text }), reject);
      })
        .on('error', reject)
        .end(sent);
    });
  await until('the API server', async () => {
    const answer = await send('GET', '/api/v1/namespaces/default').catch(() => undefined);
    if (answer?.code !== 200) throw new Error(server.output.slice(-2_000));
    return true;
  });
  const shell = (commands: string): string => {
    const access = `--kubeconfig=/dev/null --cache-dir=${folder}/cache --server=${url} --certificate-authority=${caFile} --token=${token}`;
    const kubectl = `kubectl() { '${join(program, '../kubectl')}' ${access} "$@"; }`;
    const helm = `helm() { '${join(program, '../helm')}' "$@"; }`;
    return execFileSync('bash', ['-ec', `${kubectl}\n${helm}\n${commands}`]).toString();
  };
  const running = stack.move();
  return {
    url,
    caFile,
    token,
    storeUrl: client,
    send,
    shell,
    [Symbol.asyncDispose]: () => running.disposeAsync(),
  };
}
