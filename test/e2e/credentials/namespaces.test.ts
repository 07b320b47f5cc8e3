/**
 * Two applications in namespaces of their own, which deny all traffic by default, follow
 * docs/guides/other-namespaces.md. An author in a third namespace gets nothing out of the operator.
 */
import assert from 'node:assert/strict';
import type { V1Secret } from '@kubernetes/client-node';
import { conditionIn } from '../../../src/operator/api/conditions.ts';
import { readEtcdUser } from '../../../src/operator/api/users/etcd-user.ts';
import { resources } from '../../../src/operator/kubernetes-client/resources.ts';
import { Application, missingApplication, patientMembers } from '../application.ts';
import {
  api,
  applyManifest,
  command,
  installOperator,
  kubectl,
  makeNamespace,
  until,
} from '../kubernetes.ts';
import { story } from '../story.ts';
import { longPatienceMs, TestedCluster } from '../tested-cluster.ts';

const cluster = new TestedCluster('e2e-db');
const stranger = new TestedCluster('e2e-stranger');
const shopCopy = { namespace: 'e2e-shop', name: 'etcd' };
const blogCopy = { namespace: 'e2e-blog', name: 'etcd' };
/** It logs in with a certificate. */
const shop = Object.assign(new Application(cluster), { podPrefix: 'shop', copy: shopCopy });
/** It logs in with a generated password. */
const blog = Object.assign(new Application(cluster), { podPrefix: 'blog', copy: blogCopy });
const users = {
  shop: { roles: ['app'], secretCopies: [shopCopy] },
  blog: {
    roles: ['app'],
    secretCopies: [blogCopy],
    passwordSecretRef: { name: 'blog-login', generate: true },
  },
};
const step = story();
const skip = missingApplication;

async function dataOf(at: { readonly namespace: string; readonly name: string }) {
  return (await api.get<V1Secret>(resources.secret, at))?.data;
}

/** Waits until the user's `Ready` has that reason, and resolves to its status. */
function statusWith({ namespace }: TestedCluster, name: string, reason: string) {
  const ask = async () => {
    const { status } = readEtcdUser((await api.get(resources.etcdUser, { namespace, name })) ?? {});
    if (conditionIn(status, 'Ready')?.reason === reason) return status;
    throw new Error(JSON.stringify(status));
  };
  return until(`${name} has the reason ${reason}`, ask, longPatienceMs);
}

function denyAllButEtcd(namespace: string): Promise<void> {
  const to = [
    { namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': cluster.namespace } } },
  ];
  const dns = ['UDP', 'TCP'].map((protocol) => ({ port: 53, protocol }));
  const egress = [{ ports: dns }, { to, ports: [{ port: 2379 }] }];
  return applyManifest({
    apiVersion: 'networking.k8s.io/v1',
    kind: 'NetworkPolicy',
    metadata: { namespace, name: 'deny' },
    spec: { podSelector: {}, policyTypes: ['Ingress', 'Egress'], egress },
  });
}

step(
  'the commands in the status give the consent, and admit both namespaces',
  async () => {
    await installOperator();
    for (const { namespace } of [cluster, stranger, shopCopy, blogCopy])
      await makeNamespace(namespace);
    for (const { namespace } of [shopCopy, blogCopy]) await denyAllButEtcd(namespace);
    await shop.install();
    for (const [name, spec] of Object.entries(users)) await cluster.declare('EtcdUser', name, spec);
    const security = { tls: { client: { clientCertAuth: true } }, auth: { enabled: true } };
    await cluster.apply({ size: 3, ...security, networkPolicy: {}, ...patientMembers });
    await cluster.settled(3);
    for (const name of Object.keys(users)) {
      const status = await statusWith(cluster, name, 'ConsentMissing');
      const [, consent = ''] = status.secretCopies?.[0]?.message?.split('To give it: ') ?? [];
      await command('sh', '-c', consent);
      await statusWith(cluster, name, 'AsDeclared');
    }
    const { warningDetails } = await cluster.statusWith('a warning for both', ({ warnings }) =>
      warnings.some((text) => text.includes('e2e-blog, e2e-shop')),
    );
    const warning = warningDetails?.find(({ reason }) => reason === 'NamespaceNotAdmitted');
    await command('sh', '-c', warning?.remedies?.[0]?.command ?? 'false');
    await cluster.statusWith('no warning', ({ warnings }) => warnings.length === 0);
    await Promise.all([shop.rollOut('shop'), blog.rollOut('blog')]);
  },
  skip,
);

step(
  'both applications ride out a renewal, and a restart of every member after it',
  async () => {
    const renewed = ['main-server-tls', 'main-client-tls', 'main-shop-certificate'];
    const before = await Promise.all([shopCopy, blogCopy].map(dataOf));
    await kubectl('delete', 'secret', '-n', cluster.namespace, ...renewed);
    await cluster.patch({ storageSpec: { retentionPolicy: { whenDeleted: 'Delete' } } });
    for (const [at, copy] of [shopCopy, blogCopy].entries()) {
      const isNew = async () => (await dataOf(copy))?.['tls.crt'] !== before[at]?.['tls.crt'];
      await until('a new certificate in the copy', isNew, longPatienceMs);
    }
    await cluster.patch({ etcdOptions: [...patientMembers.etcdOptions, '--snapshot-count=9000'] });
    await cluster.settled(3);
    const unharmed = { failedCalls: [], locksLost: 0, watchEnds: [], eventsOutOfStep: 0 };
    for (const { journal } of [shop, blog]) {
      await journal.works();
      assert.deepEqual(journal.harm(), unharmed);
    }
  },
  skip,
);

step(
  'an author in a third namespace can neither write, overwrite nor detect a Secret',
  async () => {
    const before = await dataOf(shopCopy);
    const targets = [
      shopCopy,
      { namespace: shopCopy.namespace, name: 'missing' },
      { namespace: cluster.namespace, name: 'main-root' },
      { namespace: 'e2e-nowhere', name: 'etcd' },
    ];
    // Its cluster and its user have the same names as those that have the consent.
    await stranger.apply({ size: 1 });
    await stranger.declare('EtcdUser', 'shop', { secretCopies: targets });
    const { secretCopies = [] } = await statusWith(stranger, 'shop', 'ConsentMissing');
    assert.deepEqual(
      secretCopies.map(({ state }) => state),
      targets.map(() => 'ConsentMissing'),
    );
    await kubectl('delete', 'etcduser', '-n', stranger.namespace, 'shop');
    await stranger.delete();
    const [copy, missing, root] = await Promise.all(targets.map(dataOf));
    assert.deepEqual([copy, missing], [before, undefined]);
    assert.deepEqual(Object.keys(root ?? {}), ['password', 'username']);
  },
  skip,
);

for (const [name, application, copy] of [
  ['shop', shop, shopCopy],
  ['blog', blog, blogCopy],
] as const) {
  step(
    `${name} is removed and created again, and its old credentials fail`,
    async () => {
      const old = { ...copy, name: 'old' };
      const data = await dataOf(copy);
      await applyManifest({ apiVersion: 'v1', kind: 'Secret', metadata: old, data });
      // This pod keeps the old credentials, and its connection.
      application.copy = old;
      await application.rollOut(name);
      const kept = application.journal;
      await kubectl('delete', 'etcduser', '-n', cluster.namespace, name);
      assert.equal(await dataOf(copy), undefined);
      const removedMs = Date.now();
      await until('the end of its password', async () => {
        const login = { namespace: cluster.namespace, name: `${name}-login` };
        return (await dataOf(login)) === undefined;
      });
      await cluster.declare('EtcdUser', name, users[name]);
      await statusWith(cluster, name, 'AsDeclared');
      await kept.shows(['failed'], Date.now());
      application.copy = copy;
      await application.rollOut(name);
      const successes = [...kept.timesOf('wrote', removedMs), ...kept.timesOf('event', removedMs)];
      assert.deepEqual(successes, []);
    },
    skip,
  );
}

step(
  'a copy goes with its consent',
  async () => {
    await kubectl('delete', 'configmap', '-n', shopCopy.namespace, 'etcd-ts-secrets');
    await statusWith(cluster, 'shop', 'ConsentMissing');
    assert.equal(await dataOf(shopCopy), undefined);
    const all = [cluster, stranger, shopCopy, blogCopy].map(({ namespace }) => namespace);
    await kubectl('delete', 'namespace', '--wait=false', ...all);
  },
  skip,
);
