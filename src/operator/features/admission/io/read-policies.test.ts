import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FakeApiServer } from '../../../../../test/support/operator/fake-api-server.ts';
import { KubernetesError } from '../../../kubernetes-client/kubernetes-client.ts';
import { resources } from '../../../kubernetes-client/resources.ts';
import { readGovernedResources } from './read-policies.ts';

test('a LimitRange governs the resources that it names, and a quota for a QoS class all', async () => {
  const byQos = { matchExpressions: [{ scopeName: 'NotBestEffort', operator: 'Exists' }] };
  for (const [kind, spec, expected] of [
    ['limitRange', { limits: [{ type: 'Container', default: { memory: '128Mi' } }] }, ['memory']],
    ['limitRange', { limits: [{ type: 'Pod', max: { cpu: '1' } }] }, ['cpu']],
    ['resourceQuota', { hard: { pods: '9' } }, []],
    ['resourceQuota', { scopes: ['NotBestEffort'] }, ['cpu', 'memory']],
    ['resourceQuota', { scopeSelector: byQos }, ['cpu', 'memory']],
  ] as const) {
    const api = new FakeApiServer();
    api.store(resources[kind], { metadata: { namespace: 'db', name: 'policy' }, spec });
    assert.deepEqual(await readGovernedResources(api, 'db'), expected);
    assert.deepEqual(await readGovernedResources(api, 'other'), []);
  }
});

test('policies that may not be read are unknown, and any other failure is an error', async () => {
  const failing = (code: number) => ({
    list: () => Promise.reject(new KubernetesError(code, '', `answer ${code}`)),
  });
  assert.equal(await readGovernedResources(failing(403), 'db'), undefined);
  await assert.rejects(readGovernedResources(failing(503), 'db'), /answer 503/);
});
