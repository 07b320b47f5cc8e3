/** What may have happened to a cluster before the mistake. Each leaves it Ready, with leftovers. */
import assert from 'node:assert/strict';
import type { Source } from '../../../../src/operator/api/cluster/takeover.ts';
import { replaceAnnotation } from '../../../../src/operator/core/operations/remedy.ts';
import { annotationKeys, labelKeys } from '../../../../src/operator/resources/labels.ts';
import { kubectl, overwrite, restore } from './administrator.ts';
import type { Installation } from './installation.ts';
import { namespace } from './kubernetes.ts';
import { objectsOf, settle } from './production.ts';

export type Past = (installation: Installation) => Promise<void>;

export const pasts: Readonly<Record<string, Past>> = {
  // Later a member is replaced, so the last volume of that name is one from before the restore.
  async 'a restore in place'(installation) {
    const { api, world } = installation;
    api.data.isDeliberate = true;
    await kubectl(installation, 'kubectl etcd restore -n db main --backup main-first');
    await until(installation, () => installation.status?.restored !== undefined);
    const id = world.members.find(({ name }) => name === 'main-1')?.id;
    const request = `${replaceAnnotation}=${id?.toString(16)}`;
    await kubectl(installation, `kubectl annotate etcdcluster main ${request}`);
    await until(installation, () => !world.members.some((member) => member.id === id));
    for (let minute = 0; minute < 20; minute += 2) await installation.step(120_000);
  },

  'a replaced member': (installation) => damage(installation, 1),

  async 'another storage class'(installation) {
    const { world } = installation;
    const before = world.members.map(({ id }) => id);
    changeManifest(installation, { storageSpec: { storageClassName: 'fast' } });
    await until(installation, () => !world.members.some(({ id }) => before.includes(id)));
  },

  async 'a quorum recovery'(installation) {
    await damage(installation, 2);
    assert.equal(installation.world.recoveries.size, 1);
  },

  'a takeover': addFinishedTakeover,

  // The claims were pruned too, and the cluster started empty before its backup was restored.
  async 'a recreation by GitOps'(installation) {
    const { api } = installation;
    const [manifest = {}] = installation.manifests;
    api.data.isDeliberate = true;
    for (const object of objectsOf(api))
      if (/^(Etcd|PersistentVolumeClaim)/.test(object.kind ?? '')) api.terminate(object);
    for (let step = 0; step < 8; step += 1) await installation.step(2_000);
    restore(api, manifest);
    const { uid } = api.find('EtcdCluster', 'main')?.metadata ?? {};
    await kubectl(
      installation,
      `kubectl annotate etcdcluster main ${annotationKeys.ignoreVolumes}=${uid}`,
    );
    await settle(installation, []);
    assert.equal(installation.world.clusterId, 0xc3n);
  },

  async 'a drill with the same prefix'({ api }) {
    api.data.addDrill();
  },
};

async function until(installation: Installation, isDone: () => boolean): Promise<void> {
  for (let step = 0; !isDone(); step += 1) {
    assert.ok(step < 150, 'the event does not end');
    await installation.step();
  }
  await settle(installation, []);
}

/** The claims of these members are retained when they are replaced. */
async function damage(installation: Installation, count: number): Promise<void> {
  const { api, world } = installation;
  for (const { name } of world.members.slice(0, count)) world.damage(name);
  await settle(installation, []);
  const claims = api.all('PersistentVolumeClaim').map(({ metadata }) => metadata?.labels ?? {});
  const kept = claims.filter((labels) => labels[labelKeys.retained] && !labels[labelKeys.replaced]);
  assert.equal(kept.length, count);
}

function changeManifest(installation: Installation, fields: Record<string, object>): void {
  const [cluster = {}, ...others] = installation.manifests;
  const spec: Record<string, object> = { ...cluster.spec };
  for (const [key, value] of Object.entries(fields)) spec[key] = { ...spec[key], ...value };
  installation.manifests = [{ ...cluster, spec }, ...others];
  overwrite(installation.api, { ...cluster, spec });
}

/**
 * This model has no foreign members, so it is given what a finished takeover leaves: the field in
 * the manifest, the record in the status, and the old Service and claims.
 */
async function addFinishedTakeover(installation: Installation): Promise<void> {
  const { api } = installation;
  const selector = { app: 'old' };
  const service = { name: 'old', annotations: {}, spec: { selector, ports: [{ port: 2379 }] } };
  const source: Source = {
    name: 'old',
    uid: 'old',
    chart: 'plain',
    container: 'etcd',
    selector,
    updateStrategy: {},
    headless: 'old',
    services: [service],
    raftIndex: 1,
    dataDir: '/data',
    options: [],
    pod: {},
    volume: { size: '1Gi' },
    tls: {},
    copies: {},
    members: [0, 1, 2].map((at) => ({ id: `a${at}`, peerUrl: `http://old-${at}.old.db.svc:2380` })),
  };
  restore(api, { kind: 'Service', metadata: { name: 'old' }, spec: service.spec });
  for (const at of source.members.keys()) {
    const metadata = { namespace, name: `data-old-${at}`, labels: selector };
    restore(api, { kind: 'PersistentVolumeClaim', metadata, spec: {} });
  }
  const adopt = { statefulSetRef: { name: 'old' }, confirm: 'c1', finish: true };
  changeManifest(installation, { bootstrap: { adopt } });
  const cluster = api.find('EtcdCluster', 'main');
  const lists = { found: [], carriedOver: [], dropped: [], steps: [], obstacles: [], whatNext: [] };
  const since = new Date(installation.world.clock.wallMs()).toISOString();
  const takeover = { phase: 'Finished', since, clusterID: 'c1', ...lists, source };
  api.put({ ...cluster, status: { ...cluster?.status, takeover } });
  await settle(installation, []);
  assert.equal(installation.status?.takeover?.phase, 'Finished');
}
