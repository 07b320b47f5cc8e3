/**
 * Assertions for the API server behaviour that the operator relies on. They run against the fake
 * server and, in the end-to-end tests, against a real one.
 */
import assert from 'node:assert/strict';
import type { KubernetesObject } from '@kubernetes/client-node';
import { NO_VERSION } from '../../../src/operator/kubernetes/kubernetes-actions.ts';
import {
  hasStatus,
  type KubernetesClient,
} from '../../../src/operator/kubernetes-client/kubernetes-client.ts';
import { havingLabel, resources } from '../../../src/operator/kubernetes-client/resources.ts';

export type ContractServer = Pick<
  KubernetesClient,
  'create' | 'get' | 'list' | 'watch' | 'apply' | 'mergePatch' | 'jsonPatch' | 'delete'
>;

type Claim = (server: ContractServer, namespace: string) => Promise<void>;

const isConflict = (error: unknown): boolean => hasStatus(error, 409);
const isInvalid = (error: unknown): boolean => hasStatus(error, 422);

export const apiServerClaims: Readonly<Record<string, Claim>> = {
  'a watch by label says DELETED of an object that stops matching, and ADDED when it matches again':
    async (server, namespace) => {
      const name = { namespace, name: 'contract-labels' };
      const label = (value: string | null): Promise<KubernetesObject> =>
        server.mergePatch(resources.service, name, { metadata: { labels: { contract: value } } });
      const made = await server.create<KubernetesObject>(resources.service, {
        apiVersion: 'v1',
        kind: 'Service',
        metadata: { ...name, labels: { contract: 'yes' } },
        spec: { clusterIP: 'None', ports: [{ port: 1 }] },
      } as KubernetesObject);
      const { resourceVersion } = await server.list(
        resources.service,
        namespace,
        havingLabel('contract'),
      );
      const stop = new AbortController();
      const seen: string[] = [];
      const versions: number[] = [Number(resourceVersion)];
      const watching = (async () => {
        const { service } = resources;
        const events = server.watch(
          service,
          namespace,
          havingLabel('contract'),
          resourceVersion,
          stop.signal,
        );
        for await (const { type, object } of events) {
          if (type === 'ERROR' || type === 'BOOKMARK') continue;
          assert.equal(object.metadata?.uid, made.metadata?.uid);
          versions.push(Number(object.metadata?.resourceVersion));
          seen.push(type);
          if (seen.length === 2) return;
        }
      })();
      await label(null);
      await label('yes');
      await watching;
      stop.abort();
      assert.deepEqual(seen, ['DELETED', 'ADDED']);
      assert.deepEqual(
        versions,
        versions.toSorted((a, b) => a - b),
      );
      await server.delete(resources.service, name, { uid: made.metadata?.uid ?? '' });
    },

  'for the status of a custom resource the version counts and the UID does not': async (
    server,
    namespace,
  ) => {
    const name = { namespace, name: 'contract-status' };
    const annotations = { 'etcd-ts.dev/reconcile': 'disabled' };
    const made = await server.create<KubernetesObject & { spec: object }>(resources.etcdCluster, {
      apiVersion: resources.etcdCluster.apiVersion,
      kind: resources.etcdCluster.kind,
      metadata: { ...name, annotations },
      spec: { size: 1 },
    });
    const write = (metadata: object): Promise<KubernetesObject & { status?: { phase?: string } }> =>
      server.mergePatch(
        resources.etcdCluster,
        name,
        { metadata, status: { phase: 'Mine' } },
        'status',
      );
    const uid = '00000000-0000-4000-8000-000000000000';
    assert.equal((await write({ uid })).status?.phase, 'Mine');
    const old = { resourceVersion: made.metadata?.resourceVersion };
    await assert.rejects(write(old), isConflict);
    await server.delete(resources.etcdCluster, name, { uid: made.metadata?.uid ?? '' });
  },

  'a dry run stores nothing, and finds a name that is taken': async (server, namespace) => {
    const name = { namespace, name: 'contract-dry-run' };
    const secret = { apiVersion: 'v1', kind: 'Secret', metadata: name };
    const dryRun = () => server.create(resources.secret, secret, undefined, { dryRun: 'All' });
    await dryRun();
    assert.equal(await server.get(resources.secret, name), undefined);
    const made = await server.create<KubernetesObject>(resources.secret, secret);
    await assert.rejects(dryRun(), isConflict);
    await server.delete(resources.secret, name, { uid: made.metadata?.uid ?? '' });
  },

  'a version is a precondition of an apply, a JSON patch and a delete, but not of a creation':
    async (server, namespace) => {
      const { statefulSet } = resources;
      const name = { namespace, name: 'contract-version' };
      const labels = { contract: 'version' };
      const template = { metadata: { labels }, spec: { containers: [{ name: 'a', image: 'a' }] } };
      const spec = {
        replicas: 0,
        serviceName: 'none',
        selector: { matchLabels: labels },
        template,
      };
      const apply = (preconditions: object) =>
        server.apply(statefulSet, {
          apiVersion: 'apps/v1',
          kind: 'StatefulSet',
          metadata: { ...name, ...preconditions },
          spec,
        } as KubernetesObject);
      const made = await apply({ resourceVersion: NO_VERSION });
      await assert.rejects(apply({ resourceVersion: NO_VERSION }), isConflict);
      const { uid = '', resourceVersion } = made.metadata ?? {};
      await server.mergePatch(statefulSet, name, { metadata: { annotations: labels } });
      await assert.rejects(apply({ uid, resourceVersion }), isConflict);
      const patch = [{ op: 'replace', path: '/metadata/resourceVersion', value: resourceVersion }];
      await assert.rejects(server.jsonPatch(statefulSet, name, patch), isConflict);
      await assert.rejects(server.delete(statefulSet, name, { uid, resourceVersion }), isConflict);
      await server.delete(statefulSet, name, { uid });
      await assert.rejects(apply({ uid, resourceVersion }), isConflict);
    },

  'an apply creates a Secret only once, and with a UID never again': async (server, namespace) => {
    const name = { namespace, name: 'contract-secret' };
    const apply = (preconditions: object) =>
      server.apply<KubernetesObject>(resources.secret, {
        apiVersion: 'v1',
        kind: 'Secret',
        metadata: { ...name, ...preconditions },
      });
    const { uid = '', resourceVersion } =
      (await apply({ resourceVersion: NO_VERSION })).metadata ?? {};
    await assert.rejects(apply({ resourceVersion: NO_VERSION }), isConflict);
    await server.delete(resources.secret, name, { uid });
    await assert.rejects(apply({ uid, resourceVersion }), isConflict);
  },

  'a name is taken once; any other patch, and a delete, mean the object with their UID only':
    async (server, namespace) => {
      const name = { namespace, name: 'contract-uid' };
      const made = await server.create<KubernetesObject>(resources.service, {
        apiVersion: 'v1',
        kind: 'Service',
        metadata: name,
        spec: { clusterIP: 'None', ports: [{ port: 1 }] },
      } as KubernetesObject);
      const uid = '00000000-0000-4000-8000-000000000000';
      const again = { ...made, metadata: name };
      await assert.rejects(server.create(resources.service, again), isConflict);
      const patch = { metadata: { uid, labels: { contract: 'no' } } };
      await assert.rejects(server.mergePatch(resources.service, name, patch), isInvalid);
      await server.delete(resources.service, name, { uid });
      assert.equal((await server.get(resources.service, name))?.metadata?.uid, made.metadata?.uid);
      await server.delete(resources.service, name, { uid: made.metadata?.uid ?? '' });
      assert.equal(await server.get(resources.service, name), undefined);
    },
};
