/** The real controller on a fake API server. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { KubernetesObject, V1NetworkPolicy } from '@kubernetes/client-node';
import { ManualClock, turns } from '../../../../../test/support/manual-clock.ts';
import { FakeApiServer } from '../../../../../test/support/operator/fake-api-server.ts';
import {
  admittedBy,
  foreignPolicies,
  inPod,
} from '../../../../../test/support/operator/network-policies.ts';
import { silentLog } from '../../../../base/log.ts';
import { apiVersion, clusterKind } from '../../../api/etcd-cluster.ts';
import { Controller } from '../../../kubernetes/controller.ts';
import { EventRecorder } from '../../../kubernetes-client/event-recorder.ts';
import { KubernetesError } from '../../../kubernetes-client/kubernetes-client.ts';
import { resources } from '../../../kubernetes-client/resources.ts';
import { OperatorMetrics } from '../../../metrics.ts';

const { networkPolicy } = resources;

/** Runs the operator until the cluster has its workload. */
async function begin(t: TestContext, server: FakeApiServer, cacheBytesMax?: number) {
  const metadata = { namespace: 'db', name: 'main', uid: 'uid-main', generation: 1 };
  const manifest = { apiVersion, kind: clusterKind, metadata, spec: { size: 1 } };
  server.store(resources.etcdCluster, manifest as KubernetesObject);
  const clock = new ManualClock();
  const controller = new Controller({
    client: server,
    namespaces: [],
    settings: inPod,
    clock,
    log: silentLog,
    cacheBytesMax,
    metrics: new OperatorMetrics({ queueDepth: () => 0, isLeading: () => true }),
    events: new EventRecorder(server, 'test', clock, silentLog),
    mayAct: () => true,
  });
  const stop = new AbortController();
  const running = controller.run(stop.signal);
  t.after(() => {
    stop.abort();
    return running;
  });
  const pass = async (steps: number, ms: number): Promise<void> => {
    for (let step = 0; step < steps; step += 1) {
      clock.advance(ms);
      await turns(6);
    }
  };
  await pass(60, 50);
  assert.ok(server.writes.includes('apply StatefulSet main-0'), server.writes.join());
  return pass;
}

function admitted({ objects }: FakeApiServer): readonly string[] {
  const policies = [...objects.values()].filter(({ kind }) => kind === 'NetworkPolicy');
  return admittedBy(policies as V1NetworkPolicy[], 2379);
}

test('a foreign policy wakes the cluster when it comes and when it goes', async (t) => {
  const server = new FakeApiServer();
  const pass = await begin(t, server);
  assert.equal(admitted(server).at(-1), 'neighbour');
  server.store(networkPolicy, foreignPolicies.deny);
  await pass(10, 1);
  assert.deepEqual(admitted(server), ['member', 'operator', 'backup']);
  server.remove(networkPolicy, { namespace: 'db', name: 'deny' });
  await pass(60, 1);
  assert.equal(admitted(server).at(-1), 'neighbour');
});

test('a new cluster asks the API server while the cache of policies is not filled', async (t) => {
  const server = new FakeApiServer();
  server.refuseList = (resource, namespace) => {
    if (resource === networkPolicy && namespace === '') throw new KubernetesError(503, '', 'busy');
  };
  await begin(t, server);
  const [first] = server.writes.filter((write) => /NetworkPolicy|StatefulSet/.test(write));
  assert.equal(first, 'apply NetworkPolicy main.default');
});

test('a cluster starts without the right to list policies, or to create them', async (t) => {
  const forbidden = new KubernetesError(403, 'Forbidden', 'no such right');
  const [blind, bound] = [new FakeApiServer(), new FakeApiServer()];
  blind.refuseList = (resource) => {
    if (resource === networkPolicy) throw forbidden;
  };
  bound.refuse = (write) => {
    if (write.includes('NetworkPolicy')) throw forbidden;
  };
  for (const server of [blind, bound]) {
    await begin(t, server);
    assert.ok(server.notes.some(({ reason }) => reason === 'DefaultPolicyMissing'));
  }
});

test('a cluster starts beside more policies than the cache holds, and widens none', async (t) => {
  const server = new FakeApiServer();
  for (let at = 0; at < 300; at += 1) {
    const metadata = { namespace: 'db', name: `deny-${at}` };
    server.store(networkPolicy, { ...foreignPolicies.deny, metadata });
  }
  await begin(t, server, 400_000);
  assert.deepEqual(admitted(server), []);
});
