/**
 * Checks that the chart grants exactly the rights that the operator uses. Every kind of call is
 * made to a recording server and compared with the chart's rendered rules.
 */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { KubeConfig, type KubernetesObject } from '@kubernetes/client-node';
import { clusterOf, planOf } from '../../test/support/operator/operator-fixtures.ts';
import { ownerRights } from '../../test/support/operator/owner-rights.ts';
import { until } from '../../test/support/until.ts';
import { permissionsOf } from '../../tools/chart-rights.ts';
import { systemClock } from '../base/clock.ts';
import { silentLog } from '../base/log.ts';
import type { EtcdClusterStatus, MemberStatus } from './api/etcd-cluster.ts';
import { accessFinalizer } from './api/users/declared-access.ts';
import { readEtcdRole } from './api/users/etcd-role.ts';
import { readEtcdUser } from './api/users/etcd-user.ts';
import { exempt } from './core/operations/gate.ts';
import { readGovernedResources } from './features/admission/io/read-policies.ts';
import { podRefusalOf } from './features/admission/io/read-refusals.ts';
import { BackupCaches } from './features/backup/io/backup-caches.ts';
import { BackupObjects } from './features/backup/io/backup-objects.ts';
import { reconcileBackup } from './features/backup/io/backup-reconciler.ts';
import { reconcileSchedule } from './features/backup/io/schedule-reconciler.ts';
import { disruptionBudget } from './features/membership/disruption-budget.ts';
import { clientService } from './features/membership/services.ts';
import { MonitoringWriter } from './features/monitoring/io/monitoring-writer.ts';
import { networkPolicy } from './features/network/network-policy.ts';
import { claimStrayVolumes } from './features/ownership/io/claim-stray-volumes.ts';
import { VolumeAffinities } from './features/placement/io/volume-affinities.ts';
import { readTlsObjects } from './features/tls/io/read-secrets.ts';
import { planCertificates } from './features/tls/plan-certificates.ts';
import { AccessObserver } from './features/users/io/access-observer.ts';
import { AccessReconciler, type ManagedCluster } from './features/users/io/access-reconciler.ts';
import { planAccess } from './features/users/plan-access.ts';
import { ClusterCaches } from './kubernetes/cluster-caches.ts';
import { KubernetesActions, type ObjectAction } from './kubernetes/kubernetes-actions.ts';
import { LeaderElection } from './kubernetes/leader-election.ts';
import { findMissing } from './kubernetes/live-objects.ts';
import { writeStatus } from './kubernetes/status-writer.ts';
import { EventRecorder } from './kubernetes-client/event-recorder.ts';
import { KubernetesClient } from './kubernetes-client/kubernetes-client.ts';
import { inNamespace } from './kubernetes-client/namespaced-client.ts';
import { resources } from './kubernetes-client/resources.ts';
import { memberVolumePlan } from './resources/claim.ts';
import { freshVolumeGate } from './resources/labels.ts';
import type { SecretPlan } from './resources/secret-plan.ts';

/** A set of `group/resource verb` strings. */
type Rights = Set<string>;

test('the chart asks for exactly the rights that the operator uses', async (t) => {
  const used = await rightsUsed(t);
  assert.deepEqual([...permissionsOf()].sort(), [...used].sort());
});

async function rightsUsed(t: TestContext): Promise<Rights> {
  const used: Rights = new Set();
  const client = await recordingClient(t, used);
  const abort = new AbortController();
  t.after(() => abort.abort());
  const clock = systemClock;
  const cluster = clusterOf({});
  const caches = new ClusterCaches({
    namespaces: [],
    client,
    clock,
    log: silentLog,
    onChange: () => {},
    onSynced: () => {},
  });
  caches.start(abort.signal);
  const backups = new BackupCaches({ namespaces: [], client, clock, log: silentLog }, () => {});
  backups.start(abort.signal);
  const watched = Object.values(resources).filter(
    ({ plural }) =>
      !/^(events|leases|secrets|certificates|deployments|persistentvolumes|configmaps|endpointslices|limitranges|resourcequotas|podmonitors|prometheusrules)$/.test(
        plural,
      ),
  );
  await until('a watch of everything', () =>
    watched.every(({ plural }) => [...used].some((right) => right.endsWith(`/${plural} watch`))),
  );
  const actions = new KubernetesActions(client, caches);
  const pod = {
    metadata: { namespace: 'db', name: 'main-0-0', uid: 'pod', resourceVersion: '1' },
    spec: { schedulingGates: [{ name: freshVolumeGate }] },
    status: { conditions: [{ type: 'Ready', status: 'True' }] },
  };
  caches.written(resources.pod, pod);
  await actions.execute(cluster, objectActions()['mark-unready']);
  caches.written(resources.pod, { ...pod, metadata: { ...pod.metadata, resourceVersion: '9' } });
  const outdated = { ...pod.metadata, name: 'main-1-0', uid: 'outdated' };
  caches.written(resources.pod, { metadata: outdated });
  await claimStrayVolumes({ client, cluster, image: '', nowMs: 0 }, []);
  await new VolumeAffinities(client, clock).read([{ spec: { volumeName: 'pv' } }]);
  for (const action of Object.values(objectActions())) await actions.execute(cluster, action);
  const budget = disruptionBudget(cluster, 3) as KubernetesObject;
  await actions.execute(cluster, { kind: 'apply-object', object: budget, hash: '' });
  await actions.execute(cluster, {
    kind: 'apply-object',
    object: networkPolicy(cluster, 'db'),
    hash: '',
  });
  const certManager = { issuerRef: { name: 'ca' } };
  const managed = clusterOf({ tls: { peer: { provider: 'cert-manager.io', certManager } } });
  await readTlsObjects(client, managed, true);
  const { requests } = planCertificates({
    cluster: managed,
    secrets: [],
    managed: [],
    clusterDomain: 'cluster.local',
    nowMs: 0,
  });
  for (const object of requests) {
    await actions.execute(managed, { kind: 'apply-object', object, hash: '' });
  }
  await writeStatus(client, cluster, {}, {} as EtcdClusterStatus);
  const members = [{ name: 'main-9' } as MemberStatus];
  await findMissing(clusterOf({}, { status: { members } }), caches.objectsOf(cluster), {
    client,
    cache: caches,
    mayAct: () => true,
    onRelabelled: async () => {},
  });
  const events = new EventRecorder(client, 'test', clock, silentLog);
  const note = { type: 'Normal', reason: 'Test', message: 'twice' } as const;
  for (let count = 0; count < 2; count += 1) await events.record(cluster, note);
  await podRefusalOf(client, {});
  await readGovernedResources(client, 'db');
  await keepUsers(client, events);
  await keepBackups(client, backups, events);
  await monitor(client);
  await lead(client, abort.signal);
  return used;

  /** One action of each kind, with deletions last. */
  function objectActions(): Record<ObjectAction['kind'], ObjectAction> {
    const memberName = 'main-0';
    const uid = 'uid';
    const of = { memberName, volumeId: uid, volumeName: 'data-main-0-0' };
    const service = clientService(cluster) as KubernetesObject;
    const secret: SecretPlan = {
      name: 'main-peer-tls',
      pair: { kind: 'none' },
      caBundle: '',
      changedMs: 0,
      recipe: '',
      record: { version: 0, trusted: [], withdrawn: [] },
    };
    const pod = { podName: 'main-0-0', podUid: 'pod' };
    return {
      'apply-object': { kind: 'apply-object', object: service, hash: '' },
      'write-secret': { kind: 'write-secret', secret },
      'ensure-volume': { kind: 'ensure-volume', volume: memberVolumePlan(cluster, memberName) },
      'ensure-member': { kind: 'ensure-member', member: planOf(cluster, memberName, [memberName]) },
      'grow-volume': { kind: 'grow-volume', ...of, sizeRequest: '9Gi' },
      'own-volume': { kind: 'own-volume', ...of, isOwned: true },
      'modify-volume': { kind: 'modify-volume', ...of, attributesClassName: 'gold' },
      'label-volume': { kind: 'label-volume', ...of },
      'mark-volume': { kind: 'mark-volume', ...of, hasPeerTls: true },
      'adopt-volume': { kind: 'adopt-volume', ...of },
      'settle-member': { kind: 'settle-member', memberName, workloadName: memberName, uid },
      'run-member': { kind: 'run-member', memberName, workloadName: memberName, uid },
      'record-volume': {
        kind: 'record-volume',
        memberName,
        workloadName: memberName,
        uid,
        volumeId: 'x',
      },
      'start-instance': { kind: 'start-instance', memberName, ...pod },
      'refresh-instance': { kind: 'refresh-instance', memberName, atMs: 1, ...pod },
      'mark-unready': { kind: 'mark-unready', memberName, ...pod },
      'retain-volume': { kind: 'retain-volume', ...of },
      'set-volume-aside': { kind: 'set-volume-aside', ...of, clusterId: 'c1' },
      'take-volume-back': { kind: 'take-volume-back', ...of },
      'delete-network-policy': { kind: 'delete-network-policy', name: 'main', uid },
      'delete-instance': {
        kind: 'delete-instance',
        permit: exempt('Removed', { uid }),
        memberName,
        podName: 'main-1-0',
        podUid: 'outdated',
      },
      'delete-volume': { kind: 'delete-volume', ...of },
      'delete-member': {
        kind: 'delete-member',
        permit: exempt('Removed', { uid }),
        memberName,
        workloadName: memberName,
        uid,
      },
    };
  }
}

/** One object of each kind that stays and one that goes, and Secrets to read and to make. */
async function keepUsers(client: KubernetesClient, events: EventRecorder): Promise<void> {
  const objects = [undefined, 'now'].map((deletionTimestamp, at) => ({
    metadata: {
      namespace: 'db',
      name: `x-${at}`,
      finalizers: [accessFinalizer],
      deletionTimestamp,
    },
    spec: { clusterRef: 'main' },
  })) as unknown as KubernetesObject[];
  const declared = { roles: objects.map(readEtcdRole), users: objects.map(readEtcdUser) };
  const clock = systemClock;
  const assertMayAct = () => {};
  const reconciler = new AccessReconciler({ client, clock, events, assertMayAct });
  await reconciler.release(declared);
  const cluster = clusterOf({ auth: { enabled: true } });
  const access = new AccessObserver(client, clock);
  await access.readSecrets(cluster, declared);
  const change = planAccess(cluster, access.observed(cluster, declared)).change;
  assert.ok(change?.do === 'make-secret');
  await reconciler.execute({ cluster, access } as ManagedCluster, change);
}

/** A schedule whose CronJob has made a Job, one whose EtcdBackup was deleted, and old ones. */
async function keepBackups(
  client: KubernetesClient,
  caches: BackupCaches,
  events: EventRecorder,
): Promise<void> {
  const endpoints = { client: 'http://main:2379', members: [] };
  const cluster = clusterOf({}, { status: { clusterID: 'a', endpoints } });
  const edge = {
    objects: new BackupObjects(inNamespace(client, 'db'), caches, () => {}),
    clock: systemClock,
    events,
    clusterOf: () => cluster,
    imageOf: () => 'image',
  };
  const template = { destination: { pvc: { claimName: 'x' } } };
  const spec = { clusterRef: 'main', schedule: '* * * * *', immediate: true, template };
  const schedule = { metadata: { namespace: 'db', name: 'often', uid: 'uid' }, spec };
  const streamed = { ...schedule, spec: { ...spec, continuous: {} } };
  caches.of(resources.etcdBackupSchedule)?.put(streamed);
  await reconcileSchedule(edge, 'often');
  const owner = { kind: 'CronJob', apiVersion: 'batch/v1', name: 'often', uid: 'uid' };
  for (const [name, isRecorded] of [
    ['often-1', 'false'],
    ['often-2', 'true'],
  ] as const) {
    const annotations = {
      'etcd-ts.dev/recorded': isRecorded,
      'etcd-ts.dev/backup-template': JSON.stringify(template),
    };
    const metadata = { namespace: 'db', name, uid: name, annotations, ownerReferences: [owner] };
    caches.of(resources.job)?.put({ metadata });
  }
  for (let at = 0; at < 9; at += 1) {
    const labels = { 'etcd-ts.dev/backup-schedule': 'often' };
    const metadata = { namespace: 'db', name: `old-${at}`, uid: `old-${at}`, labels };
    const backup = { metadata, status: { phase: 'Failed' } };
    caches.of(resources.etcdBackup)?.put(backup);
  }
  caches.of(resources.etcdBackupSchedule)?.put({
    ...schedule,
    metadata: { ...schedule.metadata, resourceVersion: '9' },
  });
  await reconcileSchedule(edge, 'often');
  await reconcileBackup(edge, 'often-first');
}

/** Switches monitoring on and off. */
async function monitor(client: KubernetesClient): Promise<void> {
  const options = { client, clock: systemClock, operatorNamespace: 'system', mayAct: () => true };
  for (const enabled of [true, false]) {
    const cluster = clusterOf(
      { monitoring: { enabled } },
      { status: { monitoring: { objects: [] } } },
    );
    await new Promise<void>((onChange) =>
      new MonitoringWriter({ ...options, onChange }).follow(cluster),
    );
  }
}

/** Takes a lease that is not there yet, renews it and gives it back. */
async function lead(client: KubernetesClient, signal: AbortSignal): Promise<void> {
  const lease = { namespace: 'db', name: 'operator' };
  const times = { leaseMs: 60_000, renewDeadlineMs: 50_000, retryMs: 1 };
  const options = { lease, identity: 'me', ...times };
  const election = new LeaderElection(options, client, systemClock, silentLog);
  await election.acquire(signal);
  await election.release();
}

/** A client of an initially empty server that records the rights used and echoes writes. */
async function recordingClient(t: TestContext, used: Rights): Promise<KubernetesClient> {
  const stored = new Map<string, KubernetesObject>();
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      const sent = body === '' ? undefined : (JSON.parse(body) as KubernetesObject);
      const path = (request.url ?? '').split('?')[0] ?? '';
      const call = rightOf(request, path);
      used.add(call.right);
      // Server-side apply needs `create` for a missing object.
      const isNew = !stored.has(path);
      if (request.headers['content-type']?.includes('apply') === true && isNew) {
        used.add(call.right.replace(/ patch$/, ' create'));
      }
      response.writeHead(call.verb === 'get' && isNew ? 404 : 200);
      if (call.verb === 'watch') {
        response.flushHeaders();
        return;
      }
      if (call.verb === 'list') return response.end('{"metadata":{"resourceVersion":"1"}}');
      if (call.verb === 'delete') return response.end('{"kind":"Status"}');
      const before = stored.get(path);
      const metadata = { uid: 'uid', resourceVersion: '2', ...sent?.metadata };
      const answer = call.verb === 'get' ? (before ?? {}) : { ...before, ...sent, metadata };
      if (sent?.metadata?.ownerReferences !== undefined) {
        // A backup tool may have restored whatever is patched or applied, without its owners.
        const restored = call.verb === 'create' ? undefined : {};
        const [resource = ''] = call.right.split(' ');
        for (const right of ownerRights(resource, restored, sent)) used.add(right);
      }
      if (call.verb !== 'get') {
        stored.set(call.verb === 'create' ? `${path}/${metadata.name}` : path, answer);
      }
      return response.end(JSON.stringify(answer));
    });
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const kubeConfig = new KubeConfig();
  kubeConfig.loadFromClusterAndUser(
    { name: 'c', server: `http://127.0.0.1:${port}`, skipTLSVerify: true },
    { name: 'u' },
  );
  const client = new KubernetesClient(kubeConfig);
  t.after(() => {
    client.close();
    server.closeAllConnections();
    server.close();
  });
  return client;
}

/** The right that the API server would check for this request. */
function rightOf(request: IncomingMessage, path: string): { verb: string; right: string } {
  const found =
    /^\/(?:api|apis\/(?<group>[^/]+))\/[^/]+\/(?:namespaces\/[^/]+\/)?(?<resource>[^/]+)(?:\/(?<name>[^/]+)(?<sub>\/[^/]+)?)?$/.exec(
      path,
    )?.groups ?? {};
  const { group = '', resource = '', name, sub = '' } = found;
  const reads = request.url?.includes('watch=true') === true ? 'watch' : 'list';
  const verbs: Record<string, string> = {
    GET: name === undefined ? reads : 'get',
    POST: 'create',
    PUT: 'update',
    PATCH: 'patch',
    DELETE: 'delete',
  };
  const verb = verbs[request.method ?? ''] ?? '';
  return { verb, right: `${group}/${resource}${sub} ${verb}` };
}
