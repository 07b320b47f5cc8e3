/** The operator process against a fake API server: flags, election, caches and writes. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import type { Lease } from '../../src/operator/kubernetes/leader-election.ts';
import { KubernetesError } from '../../src/operator/kubernetes-client/kubernetes-client.ts';
import { objectPath, resources } from '../../src/operator/kubernetes-client/resources.ts';
import { freePort } from '../support/network/ports.ts';
import { type ServedApi, serveApi } from '../support/operator/fake-api-http.ts';
import { FakeApiServer } from '../support/operator/fake-api-server.ts';
import { etcdTs } from '../support/processes/launcher.ts';
import { RunningCommand } from '../support/processes/running-command.ts';
import { until } from '../support/until.ts';

const skip = process.env['SERVER'] === 'etcd' ? 'a program of etcd-ts only' : false;
const cluster = { namespace: 'db', name: 'main' };
const claim = { ...cluster, name: 'data-main-0-0' };
const lease = { namespace: 'ops', name: 'etcd-ts-operator' };

test('a paused operator exits if another has taken its place', { skip }, async () => {
  const api = new FakeApiServer();
  api.store(resources.etcdCluster, { metadata: cluster, spec: { size: 1 } });
  await using served = await serveApi(api);
  await using first = await startOperator(served, '--leader-elect');
  await until('the member is made', () => hasMember(api));
  await using second = await startOperator(served, '--leader-elect');

  first.signal('SIGSTOP');
  release(api);
  await until('the second has the lease', () => leaseOf(api)?.spec?.holderIdentity !== '');
  api.label(resources.volumeClaim, claim, { 'etcd-ts.dev/cluster': undefined });
  await until('it puts a label back', () => {
    const found = api.objects.get(objectPath(resources.volumeClaim, claim));
    return found?.metadata?.labels?.['etcd-ts.dev/cluster'] === 'main';
  });

  first.signal('SIGCONT');
  assert.equal(await first.ended(), 1, first.output);
  assert.match(first.output, /lost the lease/);
  assert.equal(await second.stop(), 0, second.output);
  assert.equal(leaseOf(api)?.spec?.holderIdentity, '', 'the next one need not wait');
});

test('stalled watches and hanging or deleted namespaces block no cluster', {
  skip,
}, async () => {
  const api = new FakeApiServer();
  api.store(resources.etcdCluster, { metadata: cluster, spec: { size: 3 } });
  api.refuseList = (_resource, namespace) => {
    if (namespace === 'gone') throw new KubernetesError(403, 'Forbidden', 'no such namespace');
  };
  await using served = await serveApi(api, ({ isWatch, namespace }) => {
    return isWatch || namespace === 'hangs';
  });
  await using operator = await startOperator(served, '--watch-namespace=hangs,gone,db');
  await until('all members are made', () => hasMember(api, 'main-2'));
  assert.equal(await operator.stop(), 0, operator.output);
});

test('the largest object that an API server stores does not end the operator', {
  skip,
}, async () => {
  const api = new FakeApiServer();
  const huge = { namespace: 'other', name: 'huge' };
  const spec = {
    podTemplate: { spec: { tolerations: Array.from({ length: 500_000 }, () => ({})) } },
  };
  await using served = await serveApi(api);
  await using operator = await startOperator(served);
  for (const generation of [1, 2, 3]) {
    api.store(resources.etcdCluster, { metadata: { ...huge, generation }, spec });
    await until(
      'its status',
      () =>
        /heap/.test(operator.output) ||
        'status' in (api.objects.get(objectPath(resources.etcdCluster, huge)) ?? {}),
    );
    assert.doesNotMatch(operator.output, /heap/);
  }
  api.store(resources.etcdCluster, { metadata: cluster, spec: { size: 1 } });
  await until('the member is made', () => hasMember(api));
  assert.equal(await operator.stop(), 0, operator.output);
});

/** Resolves when its endpoints answer. */
async function startOperator(
  { kubeconfig }: ServedApi,
  ...flags: readonly string[]
): Promise<RunningCommand> {
  const folder = mkdtempSync(join(tmpdir(), 'etcd-ts-operator-'));
  const file = join(folder, 'kubeconfig');
  writeFileSync(file, kubeconfig);
  const address = `127.0.0.1:${await freePort()}`;
  const operator = new RunningCommand(
    etcdTs,
    [
      'operator',
      `--kubeconfig=${file}`,
      '--default-image=example.invalid/etcd-ts:1',
      `--metrics-address=${address}`,
      `--health-address=${address}`,
      ...flags,
    ],
    // The heap that a memory limit of 256 MiB gives it.
    { env: { NODE_OPTIONS: '--max-old-space-size=128 --max-semi-space-size=4' } },
  );
  await until('the operator answers', async () => (await fetch(`http://${address}/healthz`)).ok);
  rmSync(folder, { recursive: true });
  return operator;
}

function hasMember(api: FakeApiServer, name = 'main-0'): boolean {
  return api.objects.has(objectPath(resources.statefulSet, { ...cluster, name }));
}

function leaseOf(api: FakeApiServer): Lease | undefined {
  return api.objects.get(objectPath(resources.lease, lease));
}

/** Releases the lease so that the test need not wait for it to expire. */
function release(api: FakeApiServer): void {
  const held = leaseOf(api);
  const spec = { ...held?.spec, holderIdentity: '' };
  api.store(resources.lease, { ...held, spec });
}
