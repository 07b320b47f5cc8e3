import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterOf, planOf } from '../../../test/support/operator/operator-fixtures.ts';
import { readRestored } from '../core/observed/restore.ts';
import { founderHash, usesRestoreIdentity } from './founder-restore.ts';
import { memberStatefulSet, steadyStatePatch } from './member-stateful-set.ts';

const destination = { pvc: { claimName: 'backups' }, prefix: 'main' };
const source = {
  destination,
  name: 'b',
  history: '0a1b2c3d',
  identitySecretRef: { name: 'keys' },
  serviceAccountName: 'saver',
  podMetadata: { labels: { team: 'db' } },
  resources: { limits: { memory: '2Gi' } },
};
const cluster = clusterOf({ size: 3, auth: { enabled: true }, bootstrap: { restore: source } });
const restore = cluster.spec.bootstrap?.restore;
const founder = memberStatefulSet(cluster, { ...planOf(cluster, 'main-0', ['main-0']), restore });
const pod = founder.spec?.template.spec;

test('a founder restores before it starts, and never founds an empty cluster', () => {
  const [init] = pod?.initContainers ?? [];
  assert.equal(init?.args?.[0], '/backups/main/b.snapshot');
  // The state is reread at each pod start, so a settled member restores nothing.
  assert.ok(init.args.includes('--initial-cluster-state=$(INITIAL_CLUSTER_STATE)'));
  assert.ok(pod?.containers[0]?.args?.includes('--initial-cluster-state=existing'));
});

test('a founder restores as it is told to, and only its restore gets key and password', () => {
  const [init] = pod?.initContainers ?? [];
  assert.deepEqual(
    [pod?.serviceAccountName, founder.spec?.template.metadata?.labels?.['team'], init?.resources],
    ['saver', 'db', source.resources],
  );
  assert.ok(init?.args?.includes('--history=0a1b2c3d'));
  const secrets = [init, ...(pod?.containers ?? [])].map((one) =>
    (one?.env ?? []).flatMap(({ valueFrom }) => valueFrom?.secretKeyRef?.name ?? []),
  );
  assert.deepEqual(secrets, [['keys', 'main-root'], []]);
});

test('declared names reach the restore as they are, and Kubernetes expands nothing in them', () => {
  const plan = { ...planOf(cluster, 'main-0', ['main-0']), restore, declaredNames: '["$(HOME)"]' };
  const [init] = memberStatefulSet(cluster, plan).spec?.template.spec?.initContainers ?? [];
  const variable = init?.env?.find(({ name }) => name === 'ETCD_TS_RESTORE_DECLARED');
  assert.equal(variable?.value, '["$$(HOME)"]');
});

test("a founder borrows Azure's label for an identity, and is restarted without it", () => {
  const azure = { account: 'etcd', container: 'backups' };
  const fromAzure = clusterOf({ bootstrap: { restore: { destination: { azure } } } });
  const restore = fromAzure.spec.bootstrap?.restore;
  const plan = { ...planOf(fromAzure, 'main-0', ['main-0']), restore };
  const labels = memberStatefulSet(fromAzure, plan).spec?.template.metadata?.labels;
  assert.equal(labels?.['azure.workload.identity/use'], 'true');
  assert.ok(usesRestoreIdentity(founderHash('hash', restore)));
});

test('a founder that settles forgets the backup, its volume and its Secret', () => {
  const before = structuredClone(founder);
  const target = before as unknown as Record<string, unknown>;
  before.metadata = { ...before.metadata, uid: 'uid' };
  for (const operation of steadyStatePatch(before) as readonly Operation[])
    apply(target, operation);
  const spec = before.spec?.template.spec;
  assert.deepEqual(spec?.initContainers, []);
  assert.doesNotMatch(JSON.stringify(spec), /saver/);
  assert.deepEqual(
    spec?.volumes?.map(({ name }) => name),
    ['data', 'etcd-ts-quotas'],
  );
  const annotation = 'etcd-ts.dev/initial-cluster-state';
  assert.equal(before.spec?.template.metadata?.annotations?.[annotation], 'existing');
});

type Operation = { readonly op: string; readonly path: string; readonly value?: unknown };

/** Implements the subset of JSON patch that is used here. */
function apply(root: Record<string, unknown>, { op, path, value }: Operation): void {
  const keys = path
    .slice(1)
    .split('/')
    .map((key) => key.replaceAll('~1', '/'));
  const last = keys.pop() ?? '';
  const parent = keys.reduce<unknown>((at, key) => (at as Record<string, unknown>)[key], root);
  const fields = parent as Record<string, unknown>;
  if (op === 'test') assert.deepEqual(fields[last], value, path);
  else if (op === 'replace') fields[last] = value;
  else if (Array.isArray(parent)) parent.splice(Number(last), 1);
  else delete fields[last];
}

test('a malformed result of a restore counts as missing', () => {
  for (const text of ['{"clusterId":"xyz"}', '{"clusterId":{}}', '{"keys":"many"}', 'null'])
    assert.deepEqual(readRestored(text), { clusterID: '' });
});
