import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { KubernetesObject } from '@kubernetes/client-node';
import { FormedCluster } from '../../../test/support/operator/formed-cluster.ts';
import { processInput } from '../../command-support/terminal/input.ts';
import { KubernetesError } from '../../operator/kubernetes-client/kubernetes-client.ts';
import { type Resource, resources } from '../../operator/kubernetes-client/resources.ts';
import type { StoredObject } from '../cluster.ts';
import type { DryRunResult, Kubernetes } from '../command.ts';
import { runPluginIn } from '../plugin.ts';

type Answers = Partial<DryRunResult> & {
  readonly refusedKind?: string;
  readonly isAllowed?: boolean;
};

test('kubectl etcd diff', async (t) => {
  await using formed = await FormedCluster.start({ size: 3, fastFailover: { enabled: false } });
  await formed.passUntil('a healthy cluster', () => formed.status?.phase === 'Healthy');
  const { server, clock } = formed;
  const stored = await server.get<StoredObject>(resources.etcdCluster, {
    namespace: 'db',
    name: 'main',
  });

  /** Resolves to the exit code and all output. The API server fails the test on any real write. */
  const diff = async (spec: object, answers: Answers = {}, line = '-f FILE'): Promise<string> => {
    const create = async (
      { kind }: Resource,
      _: KubernetesObject,
      __: unknown,
      options: object,
    ) => {
      if (kind === 'SelfSubjectAccessReview') return { status: { allowed: answers.isAllowed } };
      assert.deepEqual(options, { dryRun: 'All' });
      if (kind === answers.refusedKind) throw new KubernetesError(403, '', 'no \u001b[2Jway');
      return {};
    };
    const list: typeof server.list = (resource, ...rest) =>
      resource.isNamespaced
        ? server.list(resource, ...rest)
        : Promise.reject(new KubernetesError(403, '', 'forbidden'));
    const api = { get: server.get.bind(server), list, create };
    const json = JSON.stringify({ ...stored, spec: { ...stored?.spec, ...spec } });
    const kubernetes = {
      api,
      namespace: 'elsewhere',
      dryRun: async () => ({ json, ...answers }),
      forward: () => Promise.reject(new Error('no tunnel')),
    } as unknown as Kubernetes;
    const said: unknown[] = [];
    const write = (text: unknown) => void said.push(text);
    const output = {
      lines: (all: Iterable<unknown>) => void said.push(...all),
      raw: write,
      complaint: write,
    };
    const terminal = { output, input: processInput, clock, environment: {}, isInteractive: false };
    const code = await runPluginIn(terminal, async () => kubernetes, ['diff', ...line.split(' ')]);
    return `${code} ${said.join('\n')}`;
  };

  await t.test('exits with 0 and is silent if nothing changes', async () => {
    assert.equal(await diff({}), '0 ');
  });

  await t.test(
    'exits with 1, and does not claim to know clients that it could not ask for',
    async () => {
      const text = await diff({ size: 1 });
      assert.match(
        text,
        /^1 EtcdCluster db\/main changes in spec.size\n {2}Members {2}main-2 leaves\n/,
      );
      assert.match(
        text,
        /PVCs deleted: data-main-2-0, data-main-1-0\n {2}Cut off {2}not known for main-0/,
      );
      const { objects } = JSON.parse((await diff({ size: 1 }, {}, '-f FILE -o json')).slice(2));
      assert.deepEqual(objects[0].members[0], { name: 'main-2', action: 'leave' });
    },
  );

  await t.test('says that it cannot judge what a network policy does to clients', async () => {
    assert.match(
      await diff({ networkPolicy: {} }),
      /Check {4}diff cannot tell .* network policy\n/,
    );
    assert.doesNotMatch(await diff({ size: 5 }), /Check/);
  });

  await t.test('exits with 2 after any error', async () => {
    assert.match(await diff({}, { json: '', error: 'invalid' }), /^2 .*would fail: invalid/);
    for (const line of ['FILE', '-f', '-f FILE -o yaml', '-f FILE --wrong'])
      assert.match(await diff({}, {}, line), /^2 /, line);
  });

  await t.test("tells a refusal by admission from a lack of the user's own rights", async () => {
    const refusedKind = 'PersistentVolumeClaim';
    const refused = await diff({ size: 5 }, { refusedKind, isAllowed: true });
    assert.match(refused, /Refused {2}WriteRefused: creating the volume of main-3 is refused: no /);
    assert.ok(!refused.includes('\u001b'));
    const untried = await diff({ size: 5 }, { refusedKind, isAllowed: false });
    assert.match(untried, /main-4 joins.*you may not create persistentvolumeclaims/s);
  });

  await t.test('warns of a StorageClass that does not exist', async () => {
    const text = await diff({ size: 5, storageSpec: { storageClassName: 'missing' } });
    assert.match(text, /StorageClass missing does not exist/);
  });

  await t.test('shows no value of a Secret or an option', async () => {
    const secret = {
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { namespace: 'db', name: 'login' },
    };
    server.store(resources.secret, { ...secret, data: { password: 'OLD' } });
    const json = JSON.stringify({ items: [{ ...secret, data: { password: 'PLANTED' } }] });
    const text =
      (await diff({}, { json })) + (await diff({ etcdOptions: ['--host-whitelist=PLANTED'] }));
    assert.match(text, /^1 Secret db\/login changes in data.password\n.*main-0 restarts/s);
    assert.doesNotMatch(text, /PLANTED|OLD/);
  });
});
