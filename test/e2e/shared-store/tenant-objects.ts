/** What the unruly tenant does through its API server. */
import assert from 'node:assert/strict';
import type { V1Pod, V1PodStatus } from '@kubernetes/client-node';
import type { Answer, LoneApiServer } from '../../support/operator/lone-api-server.ts';
import { until } from '../../support/until.ts';
import { deployment } from '../lone-control-plane.ts';

type Api = Pick<LoneApiServer, 'send'>;
type Listed = { items: { metadata: { name: string; uid: string } }[] };

/** A ConfigMap may have 1 MiB. */
export const largeBytes = 900_000;
export const shop = '/api/v1/namespaces/shop';
export const flood = '/api/v1/namespaces/flood';
const slowly = { pauseMs: 200 };

/** Resolves to the answer's body, which must have that status. */
export async function expect<T>(status: number, sent: Promise<Answer>): Promise<T> {
  const { code, text } = await sent;
  assert.equal(code, status, text.slice(0, 1_000));
  return JSON.parse(text) as T;
}

/** A namespace with a ConfigMap, a Deployment and its two pods, and a pod on a node. */
export async function openShop(api: Api): Promise<void> {
  await makeNamespace(api, 'shop');
  const prices = { metadata: { name: 'prices' }, data: { tea: '3' } };
  await expect(201, api.send('POST', `${shop}/configmaps`, prices));
  await until(
    'a service account',
    () => expect(200, api.send('GET', `${shop}/serviceaccounts/default`)),
    slowly,
  );
  const spec = { nodeName: 'node', containers: [{ name: 'till', image: 'none' }] };
  await expect(201, api.send('POST', `${shop}/pods`, { metadata: { name: 'till' }, spec }));
  const deployments = '/apis/apps/v1/namespaces/shop/deployments';
  await expect(201, api.send('POST', deployments, deployment('web', 2)));
  await until('three pods', async () => (await uidsOf(api, `${shop}/pods`)).length === 3, slowly);
}

/** The UIDs tell objects that came back from those that a controller has made again. */
export async function contentsOfShop(api: Api): Promise<readonly string[]> {
  const lists = [`${shop}/configmaps`, `${shop}/pods`, '/apis/apps/v1/namespaces/shop/replicasets'];
  return (await Promise.all(lists.map((path) => uidsOf(api, path)))).flat();
}

/** `status` is one that a real kubelet has written. */
export async function closeShop(api: Api, status: V1PodStatus | undefined): Promise<void> {
  // A pod on a node only gets a deletionTimestamp. Its kubelet deletes it once it has stored the
  // pod's status, which may be the first.
  const pod = await expect<V1Pod>(200, api.send('DELETE', `${shop}/pods/till`));
  const { conditions, containerStatuses, hostIP, hostIPs, podIP, podIPs } = status ?? assert.fail();
  const reported = { ...pod.status, conditions, containerStatuses, hostIP, hostIPs, podIP, podIPs };
  await expect(200, api.send('PUT', `${shop}/pods/till/status`, { ...pod, status: reported }));
  await expect(200, api.send('DELETE', `${shop}/pods/till`, { gracePeriodSeconds: 0 }));
  await expect(200, api.send('DELETE', shop));
  await until('the namespace is gone', () => expect(404, api.send('GET', shop)), slowly);
}

export async function makeNamespace(api: Api, name: string): Promise<void> {
  await expect(201, api.send('POST', '/api/v1/namespaces', { metadata: { name } }));
}

export function createLarge(api: Api, name: string): Promise<Answer> {
  return api.send('POST', `${flood}/configmaps`, large(name, 0));
}

/** Another `version` gives other data of the same size. */
export function rewriteLarge(api: Api, name: string, version: number): Promise<Answer> {
  return api.send('PUT', `${flood}/configmaps/${name}`, large(name, version));
}

/** Writes large objects until one is refused. It fails once twice `bytes` were accepted. */
export async function writeUntilRefused(bytes: number, write: (count: number) => Promise<Answer>) {
  for (let count = 0; count * largeBytes < 2 * bytes; count += 1) {
    const { code, text } = await write(count);
    if (code >= 300) return { accepted: count, refusal: (JSON.parse(text) as Error).message };
  }
  return assert.fail(`${2 * bytes} bytes were written, and nothing was refused`);
}

function large(name: string, version: number): object {
  return { metadata: { name }, data: { value: `${version}`.padEnd(largeBytes, '.') } };
}

async function uidsOf(api: Api, path: string): Promise<readonly string[]> {
  const { items } = await expect<Listed>(200, api.send('GET', path));
  return items.map(({ metadata }) => `${metadata.name} ${metadata.uid}`);
}
