import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { V1NetworkPolicyEgressRule } from '@kubernetes/client-node';
import {
  clusterOf,
  inputOf,
  observedOf,
  podSettings,
  startMs,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { doing, formed, run, settled } from '../../../../test/support/operator/reconcile-rows.ts';
import { conditionIn } from '../../api/conditions.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { describeAction } from '../../core/action.ts';
import { readObject } from '../../core/apply-objects.ts';
import { reconcile } from '../../reconcile.ts';
import { clientService } from '../membership/services.ts';
import { networkPolicy } from './network-policy.ts';

const member = { 'main-0': {} };
const annotations = { 'external-dns.alpha.kubernetes.io/hostname': 'a.example., b.example' };
const service = { type: 'LoadBalancer', annotations };

test('the policies come before the first volume, and go with their field', () => {
  const cluster = clusterOf({ size: 1, networkPolicy: {} });
  const input = inputOf(cluster, observedOf(cluster, {}, { objects: settled(cluster, 1) }));
  const settings = { ...podSettings, operatorNamespace: 'system' };
  assert.equal(
    doing(reconcile({ ...input, settings })),
    'apply-object NetworkPolicy main, apply-object NetworkPolicy main.backups',
  );
  const without = clusterOf({ size: 1 }, formed);
  const policy = { ...readObject(networkPolicy(cluster, 'system')), uid: 'policy' };
  const objects = [
    ...settled(without, 1),
    policy,
    { ...policy, name: 'main.backups', uid: 'second' },
  ];
  assert.equal(
    doing(run(without, member, { objects })),
    'delete-network-policy policy, delete-network-policy second',
  );
});

test('empty lists of sources never open a port to everybody', () => {
  const cluster = clusterOf({ networkPolicy: { clients: [], metrics: [] } });
  const rules = networkPolicy(cluster, 'system').spec?.ingress as { from?: object[] }[];
  assert.deepEqual(
    rules.map(({ from }) => from?.length),
    [2, 1],
  );
});

/** Each rule's ports, and "anywhere" if it names no peer. */
function portsOf(rules: V1NetworkPolicyEgressRule[] | undefined): readonly string[] | undefined {
  return rules?.map(({ ports = [], ...peers }) => {
    const numbers = [...new Set(ports.map(({ port }) => port))].join();
    return Object.keys(peers).length > 0 ? numbers : `${numbers} anywhere`;
  });
}

const egressOf = (cluster: EtcdCluster, pods?: 'backups') =>
  portsOf(networkPolicy(cluster, 'system', pods).spec?.egress);

test("outgoing traffic is restricted only on request, and the stream's port is open either way", () => {
  const cluster = clusterOf({ networkPolicy: {} });
  for (const pods of ['members', 'backups'] as const)
    assert.deepEqual(networkPolicy(cluster, 'system', pods).spec?.policyTypes, ['Ingress']);
  assert.deepEqual(portsOf(networkPolicy(cluster, 'system', 'backups').spec?.ingress), ['2382']);
  const closed = clusterOf({ networkPolicy: { egress: {} } });
  assert.deepEqual(egressOf(closed), ['2379,2380,2381', '53,5353 anywhere']);
  assert.deepEqual(egressOf(closed, 'backups'), ['2379', '443 anywhere', '53,5353 anywhere']);
});

test("a manifest's egress rules replace the defaults, and an empty list allows nothing", () => {
  const objectStorage = [{ to: [{ podSelector: {} }], ports: [{ port: 9000 }] }];
  const cluster = clusterOf({ networkPolicy: { egress: { objectStorage, dns: [] } } });
  assert.deepEqual(egressOf(cluster, 'backups'), ['2379', '9000']);
  // Without its misspelt field, this rule would allow every address.
  assert.throws(
    () => clusterOf({ networkPolicy: { egress: { dns: [{ too: [] }] } } }),
    /too is not a field/,
  );
});

test('members reach the bucket only until a restore from it is done', () => {
  const isOpen = (spec: object, status: object = {}) =>
    egressOf(clusterOf({ ...spec, networkPolicy: { egress: {} } }, { status }))?.includes(
      '443 anywhere',
    );
  const source = { destination: { s3: { bucket: 'backups' } }, latest: true };
  const [bootstrap, restore] = [{ restore: source }, { ...source, replaces: 'c1' }];
  assert.ok(isOpen({ bootstrap }));
  assert.ok(!isOpen({ bootstrap }, formed.status));
  assert.ok(isOpen({ restore }, formed.status));
  assert.ok(!isOpen({ restore }, { clusterID: 'c2' }));
  assert.ok(
    !isOpen({ restore: { ...restore, destination: { pvc: { claimName: 'b' } } } }, formed.status),
  );
  // The EtcdBackup is deleted after the members have stopped.
  const restoring = { replaces: 'c1', source: clusterOf({ bootstrap }).spec.bootstrap?.restore };
  assert.ok(
    isOpen(
      { restore: { replaces: 'c1', backupRef: { name: 'gone' } } },
      { ...formed.status, restoring },
    ),
  );
});

test('only the server certificate covers the load balancer', () => {
  const cluster = clusterOf({
    size: 1,
    service,
    tls: { provider: 'cert-manager', providerCfg: { certManagerCfg: { issuerName: 'ca' } } },
  });
  const status = { loadBalancer: { ingress: [{ ip: '192.0.2.1' }, { hostname: 'lb.example' }] } };
  const objects = settled(cluster, 1).map((one) => ({
    ...one,
    content: { ...one.content, status },
  }));
  const { actions } = run(cluster, {}, { objects, tls: { secrets: [], managed: [] } });
  const covered = actions.flatMap((one) =>
    one.kind === 'apply-object'
      ? [
          JSON.stringify(one.object)
            .match(/"(\w+\.example|192[\d.]+)"/g)
            ?.join(' '),
        ]
      : [],
  );
  assert.deepEqual(covered, [
    undefined,
    '"a.example" "b.example" "lb.example" "192.0.2.1"',
    undefined,
  ]);
});

test('an annotation that a controller rewrites stays, and a changed type does not', () => {
  const cluster = clusterOf({ size: 1, service }, formed);
  const { metadata, spec } = clientService(cluster);
  const doingWith = (change: object) => {
    const objects = settled(cluster, 1).map((one) =>
      one.kind === 'Service' && one.name === 'main'
        ? { ...one, content: { ...one.content, ...change } }
        : one,
    );
    return doing(run(cluster, member, { objects }));
  };
  assert.equal(
    doingWith({ metadata: Object.assign({}, metadata, { annotations: {} }) }),
    'nothing',
  );
  assert.equal(
    doingWith({ spec: Object.assign({}, spec, { type: 'ClusterIP' }) }),
    'apply-object Service main',
  );
});

test('a node port that is taken shows in the status', () => {
  const cluster = clusterOf({ size: 1, service: { type: 'NodePort', nodePort: 30_079 } }, formed);
  const objects = settled(clusterOf({ size: 1 }), 1);
  const [apply] = run(cluster, member, { objects }).actions;
  assert.ok(apply?.kind === 'apply-object');
  assert.match(JSON.stringify(apply.object), /"port":2379,.*"nodePort":30079/);
  const why = 'provided port is already allocated';
  const refusedWrites = [{ what: describeAction(apply), why, atMs: startMs }];
  const { status } = run(cluster, member, { objects, refusedWrites });
  const { reason, message } = conditionIn(status, 'Stalled') ?? {};
  assert.deepEqual([reason, message?.includes(why)], ['WriteRefused', true]);
});

test('a load balancer before an open cluster is a warning', () => {
  const warnings = (more: object) =>
    run(clusterOf({ size: 1, service, ...more }, formed), member).status.warnings;
  assert.match(warnings({}).join(), /may read and write all keys/);
  assert.deepEqual(warnings({ auth: { enabled: true } }), []);
});
