/** The API server in memory behind HTTPS, for a whole operator process. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { KubernetesObject } from '@kubernetes/client-node';
import { KubernetesError } from '../../../src/operator/kubernetes-client/kubernetes-client.ts';
import { type Resource, resources } from '../../../src/operator/kubernetes-client/resources.ts';
import { CertificateAuthority } from '../network/certificates.ts';
import type { FakeApiServer, JsonPatch } from './fake-api-server.ts';

type Asked = {
  readonly resource: Resource;
  readonly namespace: string;
  readonly name: string;
  readonly subresource: string;
  readonly isWatch: boolean;
  readonly selector: string;
  readonly since: string;
};

export type ServedApi = AsyncDisposable & {
  /** The content of a kubeconfig file for this server, as JSON. */
  readonly kubeconfig: string;
};

/** Calls for which `isSilent` holds are accepted and never answered. */
export async function serveApi(
  api: FakeApiServer,
  isSilent: (asked: Asked) => boolean = () => false,
): Promise<ServedApi> {
  const folder = mkdtempSync(join(tmpdir(), 'etcd-ts-fake-api-'));
  const ca = new CertificateAuthority(folder);
  const files = ca.issue('api', 'kube-apiserver', ['127.0.0.1']);
  const tls = { cert: readFileSync(files.cert), key: readFileSync(files.key) };
  const trust = readFileSync(ca.file).toString('base64');
  rmSync(folder, { recursive: true, force: true });
  const server = createServer(tls, (request, response) => {
    const asked = maybeAsked(request.url ?? '');
    if (asked !== undefined && isSilent(asked)) return;
    void answer(api, asked, request, response);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  const cluster = { server: `https://127.0.0.1:${port}`, 'certificate-authority-data': trust };
  const kubeconfig = JSON.stringify({
    apiVersion: 'v1',
    kind: 'Config',
    'current-context': 'fake',
    clusters: [{ name: 'fake', cluster }],
    users: [{ name: 'fake', user: {} }],
    contexts: [{ name: 'fake', context: { cluster: 'fake', user: 'fake', namespace: 'ops' } }],
  });
  return {
    kubeconfig,
    async [Symbol.asyncDispose]() {
      const closed = new Promise((resolve) => server.close(resolve));
      server.closeAllConnections();
      await closed;
    },
  };
}

async function answer(
  api: FakeApiServer,
  asked: Asked | undefined,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const send = (status: number, body: object): void => {
    response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
  };
  try {
    if (asked === undefined) return send(404, { kind: 'Status', reason: 'NotFound' });
    if (asked.isWatch) return await watch(api, asked, response);
    let text = '';
    for await (const chunk of request) text += String(chunk);
    const body = text === '' ? {} : (JSON.parse(text) as KubernetesObject);
    const type = request.headers['content-type'] ?? '';
    const found = await carryOut(api, asked, `${request.method} ${type}`, body);
    if (found === undefined) send(404, { kind: 'Status', reason: 'NotFound' });
    else send(200, found);
  } catch (error) {
    const status = error instanceof KubernetesError ? error.status : 500;
    send(status, { kind: 'Status', message: String(error) });
  }
}

async function carryOut(
  api: FakeApiServer,
  { resource, namespace, name, subresource, selector }: Asked,
  verb: string,
  body: KubernetesObject,
): Promise<object | undefined> {
  const at = { namespace, name };
  if (verb.startsWith('GET') && name === '') {
    const { items, resourceVersion } = await api.list(resource, namespace, selector);
    return { items, metadata: { resourceVersion } };
  }
  if (verb.startsWith('GET')) return await api.get(resource, at);
  if (verb.startsWith('POST')) return await api.create(resource, body);
  if (verb.startsWith('PUT')) return await api.mergePatch(resource, at, body);
  if (verb.includes('apply-patch')) return await api.apply(resource, body);
  if (verb.includes('merge-patch')) return await api.mergePatch(resource, at, body, subresource);
  if (verb.includes('json-patch')) return await api.jsonPatch(resource, at, body as JsonPatch);
  const { preconditions } = body as { preconditions?: { uid: string } };
  return (await api.delete(resource, at, { uid: '', ...preconditions })) ?? { kind: 'Status' };
}

async function watch(
  api: FakeApiServer,
  { resource, namespace, selector, since }: Asked,
  response: ServerResponse,
): Promise<void> {
  const stop = new AbortController();
  response.on('close', () => stop.abort());
  response.writeHead(200, { 'content-type': 'application/json' }).flushHeaders();
  const events = api.watch(resource, namespace, selector, since, stop.signal);
  for await (const event of events) response.write(`${JSON.stringify(event)}\n`);
}

/** `/apis/GROUP/VERSION/[namespaces/NAME/]PLURAL[/NAME[/SUBRESOURCE]]` */
function maybeAsked(target: string): Asked | undefined {
  const url = new URL(target, 'http://localhost');
  const words = url.pathname.split('/').slice(1);
  words.splice(0, words[0] === 'api' ? 2 : 3);
  const namespace = words[0] === 'namespaces' ? (words.splice(0, 2)[1] ?? '') : '';
  const [plural, name = '', subresource = ''] = words;
  const resource = Object.values(resources).find((one) => one.plural === plural);
  if (resource === undefined) return undefined;
  const isWatch = url.searchParams.get('watch') === 'true';
  const selector = url.searchParams.get('labelSelector') ?? '';
  const since = url.searchParams.get('resourceVersion') ?? '';
  return { resource, namespace, name, subresource, isWatch, selector, since };
}
